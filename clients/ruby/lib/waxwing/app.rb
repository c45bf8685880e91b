# frozen_string_literal: true

require "openssl"
require_relative "codec"

module Waxwing
  # The variable WAXWING_APP, which is all that a backend needs to know about its cluster.
  #
  # Invariant: no error and no `inspect` contains its secret.
  class App
    VARIABLE = "WAXWING_APP"
    COPY = "copy the complete value that `waxwing app env` or `waxwing dev` prints"

    HOST = /[\w.-]+|\[[\h:.]+\]/
    PORT = /[1-9]\d{0,3}|[1-5]\d{4}|6[0-4]\d{3}|65[0-4]\d{2}|655[0-2]\d|6553[0-5]/
    NODES = [/#{HOST}:#{PORT}(\+#{HOST}:#{PORT})*/, "addresses of the form host:port"].freeze
    URL = %r{https?://#{HOST}(:#{PORT})?(/[\w.~%/-]*)?}
    # The parts in their order, each with its form and a description.
    PARTS = {
      "app" => [/[a-z0-9-]{1,28}/, "a name with 1 to 28 of a-z, 0-9 and -"],
      "grpc" => NODES,
      "http" => NODES,
      "pages" => [/#{URL}(\+#{URL})*/, "addresses that begin with http:// or https://"],
      "ca" => [/[\w-]+(\+[\w-]+)*/, "certificates in base64url, or none"],
      "secret" => [/[\w-]{43}/, "43 characters of base64url"]
    }.freeze
    PUBLIC_PARTS = PARTS.merge("grpc" => [/none/, "none"],
                               "ca" => [/public/, "public, with grpc=none"]).freeze
    DOTENV_LINE = /^[ \t]*(?:export[ \t]+)?#{VARIABLE}[ \t]*=[ \t]*("[^"]*"|'[^']*'|[^#\n]*)/
    private_constant :HOST, :PORT, :NODES, :URL, :PARTS, :PUBLIC_PARTS, :DOTENV_LINE

    # The app of the argument or the variable, or of `.env` if nothing else is `configured`.
    def self.find(value = nil, configured: false)
      unless value
        value = ENV.fetch(VARIABLE, "").b.strip
        value = read_dotenv if value.empty? && !configured
      end
      new(value) unless value.empty?
    end

    # Like `find`, with an error that names what the variable is needed for.
    def self.find!(purpose)
      find or raise SettingError.new(VARIABLE, "it is not set, but has #{purpose}; #{COPY}")
    end

    def self.read_dotenv
      text = File.open(".env", "rb:BOM|UTF-8", &:read).scrub.encode(Encoding::UTF_8).tr("\r", "\n")
      value = text.scan(DOTENV_LINE).flatten.last.to_s
      value.match?(/[^\s"']/) ? value : ""
    rescue SystemCallError
      ""
    end
    private_class_method :read_dotenv

    # `authorities` is empty if the address is public, or if the nodes use no TLS.
    attr_reader :name, :grpc, :http, :pages, :authorities

    def initialize(value)
      parts = split(value)
      @public = parts["grpc"] == "none"
      (@public ? PUBLIC_PARTS : PARTS).each { |name, form| check(name, parts[name], *form) }
      @name = parts["app"]
      @grpc = @public ? [] : parts["grpc"].split("+")
      @http = parts["http"].split("+")
      @pages = parts["pages"].split("+").map { _1.sub(%r{/+\z}, "") }
      @authorities = %w[none public].include?(parts["ca"]) ? [] : certificates(parts["ca"])
      @secret = decode(parts["secret"])
    end

    # Whether `http` has a certificate that the system trusts.
    def public? = @public

    def key = "wx_app-#{name}_#{Codec.base64url(derive('key'))}"

    def token_secret = Codec.base64url(derive("token"))

    def handler_secret = "whsec_#{[derive('handler')].pack('m0')}"

    # The key with which Turbo signs the names of streams.
    def turbo_secret(namespace = nil)
      secret = derive("turbo").unpack1("H*")
      namespace ? OpenSSL::HMAC.hexdigest("SHA256", secret, "namespace #{namespace}") : secret
    end

    def inspect = "#<#{self.class} #{name}>"

    private

    def split(value)
      text = Codec.utf8(value).scrub.gsub(/[[:space:]\uFEFF]/, "")
      text = text.sub(/\A["']*(#{VARIABLE}=["']*)?/o, "").sub(/["']+\z/, "")
      text.split(",").each_with_object({}) do |part, parts|
        name, _, content = part.partition("=")
        refuse("the part #{name} occurs twice") if PARTS.key?(name) && parts.key?(name)
        parts[name] = content
      end
    end

    def check(name, content, form, description)
      refuse("the part #{name} is missing") unless content
      return if content.match?(/\A#{form}\z/) && (name != "ca" || content != "public" || @public)

      refuse("the part #{name} is cut or wrong: it must be #{description}")
    end

    def certificates(part)
      part.split("+").map { OpenSSL::X509::Certificate.new(decode(_1)) }
    rescue OpenSSL::X509::CertificateError
      refuse("the part ca is cut or wrong: it must be #{PARTS['ca'].last}")
    end

    def refuse(reason) = raise(SettingError.new(VARIABLE, "#{reason}; #{COPY}"), cause: nil)

    def decode(text) = text.tr("-_", "+/").unpack1("m")

    def derive(label) = OpenSSL::HMAC.digest("SHA256", @secret, "#{label}\x01")
  end
end
