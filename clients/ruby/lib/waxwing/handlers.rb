# frozen_string_literal: true

require_relative "app"
require_relative "tenant"
require_relative "trace"

module Waxwing
  # A call of a node, with the members that the manual's page "Handlers" lists. A member that the
  # call lacks is nil. `payload` is a JSON value, or a string of bytes.
  Call = Struct.new(:type, :id, :time, :namespace, :topic, :client, :epoch, :user, :info, :event,
                    :payload, :returns, :queue, :kind, :group, :attempt, :uid, :timeout, :state,
                    :version, :traceparent, keyword_init: true)

  # Checks the calls of nodes, and builds the answers.
  module Handlers
    # Older requests are refused, because they may be recorded copies.
    AGE_SECONDS_MAX = 300
    private_constant :AGE_SECONDS_MAX

    class << self
      # Checks the signature, and answers each call with the block's result. Returns the status and
      # the JSON body. `body` must be as it arrived. Without `secret`, that of WAXWING_APP applies.
      def respond(headers, body, secret: nil, &decide)
        fault = signature_fault(headers, body, secret)
        return [401, JSON.generate(error: fault)] if fault

        is_list = body.b.match?(/\A\s*\[/)
        answers = rows(body, is_list).map { answer(_1, &decide) || {} }
        [200, Codec.dump(is_list ? answers : answers.first)]
      end

      # Accepts a join or an event. The page receives `response`, and nodes carry out `effects`.
      def accept(*effects, **response) = { status: "ok", response:, effects: }

      # Refuses a join or an event. With `retry`, the page tries to join again.
      def refuse(reason, message = "", retry: false)
        { status: "error", response: { reason:, message: }, retry: }
      end

      # The effect that sends an event to all clients of the topic, or of another one.
      def publish(event, payload, topic: nil) = { type: "publish", event:, payload:, topic: }

      # The effect that sends an event to this page only.
      def push(event, payload) = { type: "push", event:, payload: }

      # The effect that lists the page as online in the topic.
      def track(meta) = { type: "track", payload: meta }

      # The effect that lets the page leave the topic.
      def close = { type: "close" }

      private

      def signature_fault(headers, body, secret)
        headers = headers.to_h { |name, value| [name.to_s.downcase, value.to_s.b] }
        id, time, given = %w[id timestamp signature].map { headers.fetch("webhook-#{_1}", "") }
        digest = OpenSSL::HMAC.digest("SHA256", key(secret), [id, time, body.b].join("."))
        if given.split.none? { OpenSSL.secure_compare(_1, "v1,#{[digest].pack('m0')}") }
          "the signature is wrong; the nodes and this application must have the same secret"
        elsif (Time.now.to_i - time.to_i).abs > AGE_SECONDS_MAX
          "the request is too old; check the clocks of the node and of this machine"
        end
      end

      def key(secret)
        secret ||= App.find!("the secret of the handler").handler_secret
        secret.strip.delete_prefix("whsec_").unpack1("m0").tap { raise ArgumentError if _1.empty? }
      rescue ArgumentError
        raise SettingError.new("secret", 'it is not valid; it begins with "whsec_", then base64')
      end

      # The calls of a list come from different pages, so one payload must not fail the others.
      def rows(body, is_list)
        is_list ? Codec.parse(body) : [Codec.parse(body)]
      rescue JSON::ParserError
        is_list ? Codec.objects_of(body.b).flat_map { rows(_1, false) } : [nil]
      end

      # A page chooses its tenant in the address, and Action Cable's classes can't check that.
      def foreign?(call, row)
        Tenant.only ? call.namespace != Tenant.only : call.type == "cable" && row["tenant"]
      end

      # Refuses a page, and lets a job wait for another attempt.
      def foreign(call)
        text = "this process serves only the tenant #{Tenant.only}"
        return refuse("other_tenant", text).merge(error: text) unless call.type == "cable"

        warn("waxwing: a socket of #{call.namespace} is refused; route its calls to processes " \
             "with that namespace in config/cable.yml")
        { status: "failed" }
      end

      # A call for Action Cable has members of its own, and its `data` is text.
      def payload(row)
        return row if row["type"] == "cable"

        row.key?("data") ? row["data"].unpack1("m") : row["payload"]
      end

      def answer(row)
        return refuse("bad_payload", "the payload has too many levels, or invalid text") unless row
        return if row["type"] == "probe"

        call = Call.new(**row.transform_keys(&:to_sym).slice(*Call.members))
        call.payload = payload(row)
        return foreign(call) if foreign?(call, row)

        result = Tenant.with(call.namespace) { Trace.with(call.traceparent) { yield call } }
        return result if result.is_a?(Hash)
        unless [nil, false, true].include?(result)
          raise TypeError, "the handler returns a #{result.class}; return true, accept or refuse"
        end
        return unless %w[join event].include?(call.type)

        # A lookup that finds nothing returns nil, so nil must not accept.
        result ? accept : refuse("refused", "the handler has returned #{result.inspect}")
      end
    end
  end
end
