# frozen_string_literal: true

require_relative "tenant"
require_relative "trace"
require_relative "transactions"

module Waxwing
  # Messages and jobs that commit with the transaction of ActiveRecord::Base, whatever the current
  # role and shard are. While another database has a transaction open, they wait for its commit.
  module Outbox
    # The codes of errors by SQLSTATE.
    CODES = { "WX400" => "invalid", "WX403" => "forbidden", "WX413" => "payload_too_large",
              "3F000" => "no_schema", "42883" => "no_schema", "42501" => "forbidden" }.freeze
    private_constant :CODES

    class << self
      # The nodes publish the message after the commit.
      def publish(topic, event, payload = {}, namespace: nil)
        message = { topic: Codec.identifier("topic", topic),
                    event: Codec.identifier("event", event), payload: Codec.dump(payload) }
        context = context(namespace)
        when_due(nil) { call("publish", message, **context) }
        nil
      end

      # Returns the id of the job, or nil if it waits for another database. The options are those of
      # the manual's page "Jobs".
      def enqueue(queue, kind, payload = {}, group: nil, group_limit: nil, run_at: nil,
                  priority: nil, key: nil, once: nil, namespace: nil)
        job = { queue:, kind:, payload:, group:, group_limit:, run_at:, priority:, key:, once: }
        enqueue_all([job], namespace:)&.first
      end

      # Enqueues hashes with :queue, :kind, :payload and the options of `enqueue`, in one statement.
      # Returns their ids, or nil if the jobs wait for a commit; the block receives the ids in both
      # cases. With `after_commit: true`, the jobs wait for all databases, and with false for none.
      def enqueue_all(jobs, namespace: nil, after_commit: nil, &inserted)
        rows = jobs.map { row(**_1) }
        context = context(namespace)
        when_due(after_commit) { insert(rows, **context).tap { inserted&.call(_1) } }
      end

      private

      def when_due(after_commit, &)
        after_commit == false || fake? ? yield : Transactions.after_commits(all: after_commit, &)
      end

      def row(queue:, kind:, payload: {}, group: nil, group_limit: nil, run_at: nil, priority: nil,
              key: nil, once: nil)
        names = { queue:, kind:, **{ group:, key:, once: }.compact }
        names = names.to_h { |name, value| [name, Codec.identifier(name, value)] }
        { **names, payload: Codec.dump(payload), group_limit:, priority:,
                   run_at: run_at&.to_time&.iso8601(6) }.compact
      end

      def context(namespace)
        namespace = namespace.nil? ? Tenant.current : Tenant.check(namespace)
        { namespace:, trace: Trace.parent }
      end

      # A single job needs no `enqueue_all`, which older schemas lack.
      def insert(rows, **context)
        if fake? || (rows.size <= 1 && rows.none? { _1[:group_limit] })
          return rows.map { call("enqueue", _1.transform_keys(group: :grp), **context) }
        end

        # The payload is already JSON.
        list = rows.map { %(#{JSON.generate(_1.except(:payload)).chop},"payload":#{_1[:payload]}}) }
        call("enqueue_all", { jobs: "[#{list.join(',')}]" }, **context).scan(/\d+/).map(&:to_i)
      end

      def fake? = Waxwing.client.is_a?(Fake)

      def call(function, arguments, namespace:, trace:)
        arguments = arguments.merge(namespace:).compact
        return Waxwing.client.record(function, arguments) if fake?

        list = arguments.each_key.with_index(1).map { |name, at| "#{name} => $#{at}" }.join(", ")
        sql = "SELECT waxwing.#{function}(#{list})#{'::text' unless function == 'enqueue'}"
        sql += " FROM set_config('waxwing.traceparent', $#{arguments.size + 1}, true)" if trace
        query(sql, [*arguments.values, *trace])
      end

      def query(sql, values)
        Transactions.pool.with_connection do |connection|
          check(connection)
          # Unlike select_value, this bypasses the query cache.
          log_warnings(connection) { connection.exec_query(sql, "Waxwing", values).rows.dig(0, 0) }
        end
      rescue ActiveRecord::StatementInvalid => e
        raise refusal(e.cause.try(:result)) || e
      end

      # Without a receiver, the warning that no node uses the database would miss the log.
      def log_warnings(connection)
        logger = ActiveRecord::Base.logger or return yield
        # Since Rails 7.1, the method turns off automatic reconnects for the rest of the request.
        raw = connection.instance_variable_get(:@raw_connection) || connection.raw_connection
        before = raw.set_notice_receiver do |notice|
          fields = [PG::PG_DIAG_MESSAGE_PRIMARY, PG::PG_DIAG_MESSAGE_HINT]
          logger.warn("waxwing: #{fields.filter_map { notice.error_field(_1) }.join('; ')}")
        end
        yield
      ensure
        raw.set_notice_receiver(&before) if raw && !raw.finished?
      end

      def refusal(result)
        code = CODES[result&.error_field(PG::PG_DIAG_SQLSTATE)] or return
        if code == "no_schema"
          return Error.new("the application's database lacks a function of Waxwing",
                           code:, hint: "run `waxwing dev --database URL` or `waxwing database " \
                                        "migrate`; in a test, use Waxwing::Fake")
        end
        hint = result.error_field(PG::PG_DIAG_MESSAGE_HINT)
        hint ||= "run `waxwing database migrate --grant ROLE`" if code == "forbidden"
        Error.new(result.error_field(PG::PG_DIAG_MESSAGE_PRIMARY), code:, hint: hint.to_s)
      end

      def check(connection)
        return if connection.adapter_name.match?(/postg/i)

        raise Error.new("jobs and messages in a transaction need PostgreSQL",
                        code: "no_database", hint: "Active Record uses #{connection.adapter_name}")
      end
    end
  end
end
