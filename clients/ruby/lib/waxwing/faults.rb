# frozen_string_literal: true

require "net/http"
require "openssl"
require_relative "app"

# The errors of requests.
module Waxwing
  # A node has not carried out the request, so another node can.
  class Unreached < StandardError
    attr_reader :reason

    def initialize(reason)
      super(reason.message)
      @reason = reason
    end
  end

  # Explains why a request has failed, and what to do.
  module Faults
    OF_NETWORK = [IOError, SystemCallError, SocketError, Timeout::Error, OpenSSL::SSL::SSLError,
                  Net::HTTPBadResponse, Net::HTTPHeaderSyntaxError].freeze
    START = "start a cluster with `waxwing dev`, or check the addresses"
    PORT = "check the port: 7402 is for HTTP by default, 7400 for gRPC and 7403 for Redis clients"
    KEY = "pass a valid key: key:, key_file:, WAXWING_KEY or WAXWING_KEY_FILE; or set " \
          "WAXWING_APP to the value that `waxwing app env` or `waxwing dev` prints"
    ENDED = ["the connection ended before the answer",
             "the node may be restarting, so try again; if the error stays, write https:// for " \
             "a port with TLS, or #{PORT}"].freeze
    CUT = ["the answer is cut or malformed", ENDED.last].freeze
    NO_HTTP = ["the port does not speak plain HTTP", "write https://, or #{PORT}"].freeze
    # The reason and the next step, by OpenSSL's message.
    OF_TLS = {
      /hostname/ => ["the certificate is for another name",
                     "use a name that the certificate has; `waxwing certs show FILE` lists them"],
      /has expired/ => ["the certificate has expired",
                        "renew it: waxwing certs node NAME --replace"],
      /verify failed/ => ["the certificate is not trusted",
                          "check the address, and get the present WAXWING_APP with `waxwing app " \
                          "env`; or pass the authority as ca:"],
      /alert/ => ["the node refuses the TLS connection",
                  "if the nodes require client certificates, pass cert: and cert_key:"],
      /wrong version|record layer|packet length/ =>
        ["the port uses no TLS", "write http://, or check the port"]
    }.freeze
    # The alerts that end a handshake. Any other one can follow a request that a node has read.
    TLS_REFUSAL = /alert.*(certificate|unknown ca|handshake|access denied|decrypt error)/
    # A first line that is neither empty nor the start of an HTTP answer.
    OTHER_PROTOCOL = %r{\Awrong status line: "(?!HTTP/|")}
    # What haproxy, Envoy and Traefik answer with the status 503 if they have no node.
    NO_SERVER = /No server is available|no healthy upstream|no available server/

    module_function

    # The error of an answer. That of a proxy has no code, unless the proxy has no node.
    def refusal(address, response)
      retry_after = Float(response["retry-after"], exception: false)
      row = json(response.body.to_s)&.fetch("error", nil)
      if row.is_a?(Hash) && row["code"].is_a?(String)
        of_node(response.code == "401" ? row.merge("hint" => KEY) : row, retry_after)
      else
        code = response.code == "503" && response.body.to_s.b.match?(NO_SERVER) ? "no_node" : ""
        Error.new("#{address} answers with the status #{response.code}", code:, retry_after:)
      end
    end

    # The object of an answer, or nil.
    def json(body)
      Codec.parse(body).then { _1 if _1.is_a?(Hash) }
    rescue JSON::ParserError
      nil
    end

    def of_node(row, retry_after = nil)
      code = row["code"] == "unknown" ? "outcome_unknown" : row["code"].to_s
      Error.new(row["message"].to_s, code:, hint: row["hint"].to_s, retry_after:)
    end

    def unknown_outcome(text, hint)
      Error.new("#{text}; the message may or may not have been published",
                code: "outcome_unknown", hint:)
    end

    # Whether the other side has refused TLS, or does not speak HTTP. So nothing was published.
    def unprocessed?(error)
      error.is_a?(Net::HTTPBadResponse) && error.message.match?(OTHER_PROTOCOL) ||
        error.is_a?(OpenSSL::SSL::SSLError) && error.message.match?(TLS_REFUSAL)
    end

    # Whether a node or a proxy is missing or not ready, as during a restart.
    def temporary?(error)
      case error
      when Error, SystemCallError, SocketError then true
      else diagnose(error) == ENDED
      end
    end

    # The error if all addresses have failed. `failures` maps each one to its reason.
    def no_node(failures)
      answer = failures.values.find { _1.is_a?(Error) }
      lines = failures.map { |address, error| "  #{address}: #{diagnose(error).first}" }
      step = failures.values.map { diagnose(_1).last }.find { _1 != START } || START
      problem = answer ? "no Waxwing node accepts the request:" : "no Waxwing node answers:"
      NoNodeError.new([problem, *lines, step].join("\n"), code: answer ? answer.code : "no_node")
    end

    # The reason, and what to do.
    def diagnose(error)
      case error
      when Error then [error.message, "try again, or add the addresses of other nodes"]
      when OpenSSL::SSL::SSLError then OF_TLS.find do |it, _|
                                         error.message.match?(it)
                                       end&.last || ENDED
      when EOFError, Errno::ECONNRESET, Errno::EPIPE then ENDED
      when Net::HTTPBadResponse then unprocessed?(error) ? NO_HTTP : CUT
      when Errno::ECONNREFUSED then ["connection refused", START]
      when Net::ReadTimeout, Net::WriteTimeout
        ["no answer in time, although the port accepts connections", "the node may hang; #{PORT}"]
      when Timeout::Error then ["no answer in time", START]
      else [error.message, START]
      end
    end
  end
  private_constant :Faults, :Unreached
end
