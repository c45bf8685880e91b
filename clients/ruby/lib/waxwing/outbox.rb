# frozen_string_literal: true

require_relative "tenant"

module Waxwing
  # Messages and jobs that commit with the transaction of ActiveRecord::Base.
  module Outbox
    # The codes of errors by SQLSTATE.
    CODES = { "WX400" => "invalid", "WX403" => "forbidden", "WX413" => "payload_too_large",
              "3F000" => "no_schema", "42883" => "no_schema" }.freeze
    private_constant :CODES

    class << self
      # The nodes publish the message after the commit.
      def publish(topic, event, payload = {}, namespace: nil)
        call("publish", namespace, topic: Codec.identifier("topic", topic),
                                   event: Codec.identifier("event", event),
                                   payload: Codec.dump(payload))
        nil
      end

      # Returns the id of the job. The options are those of the manual's page "Jobs".
      def enqueue(queue, kind, payload = {}, group: nil, run_at: nil, priority: nil, key: nil,
                  once: nil, namespace: nil)
        names = { queue:, kind:, grp: group, key:, once: }.compact
        names = names.to_h { |name, value| [name, Codec.identifier(name, value)] }
        call("enqueue", namespace, **names, payload: Codec.dump(payload), priority:,
                                            run_at: run_at&.to_time&.iso8601(6))
      end

      private

      def call(function, namespace, **arguments)
        namespace = namespace.nil? ? Tenant.current : Tenant.check(namespace)
        arguments = arguments.merge(namespace:).compact
        return Waxwing.client.record(function, arguments) if Waxwing.client.is_a?(Fake)

        list = arguments.each_key.with_index(1).map { |name, at| "#{name} => $#{at}" }.join(", ")
        query("SELECT waxwing.#{function}(#{list})#{'::text' if function == 'publish'}", arguments)
      end

      def query(sql, arguments)
        ActiveRecord::Base.connection_pool.with_connection do |connection|
          check(connection)
          # Unlike select_value, this bypasses the query cache.
          connection.exec_query(sql, "Waxwing", arguments.values).rows.dig(0, 0)
        end
      rescue ActiveRecord::StatementInvalid => e
        raise refusal(e.cause.try(:result)) || e
      end

      def refusal(result)
        code = CODES[result&.error_field(PG::PG_DIAG_SQLSTATE)] or return
        if code == "no_schema"
          return Error.new("the application's database lacks the functions of Waxwing",
                           code:, hint: "run `waxwing dev --database URL` or `waxwing database " \
                                        "migrate`; in a test, use Waxwing::Fake")
        end
        Error.new(result.error_field(PG::PG_DIAG_MESSAGE_PRIMARY),
                  code:, hint: result.error_field(PG::PG_DIAG_MESSAGE_HINT).to_s)
      end

      def check(connection)
        return if connection.adapter_name.match?(/postg/i)

        raise Error.new("jobs and messages in a transaction need PostgreSQL",
                        code: "no_database", hint: "Active Record uses #{connection.adapter_name}")
      end
    end
  end
end
