# frozen_string_literal: true

require_relative "queue_name"

module Waxwing
  # Adds job keys, idempotency keys, groups, tenants and limits of concurrency to ActiveJob::Base:
  #
  #   IndexJob.set(key: "post-3").perform_later(post)
  #
  # Other adapters ignore these options.
  module JobOptions
    NAMES = %i[key once group namespace].freeze
    LIMITS = 1..10_000
    GROUP_BYTES_MAX = 1024

    Limit = Struct.new(:to, :key, :group, :others) do
      def check
        unless to.is_a?(Integer) && LIMITS.cover?(to)
          raise ArgumentError, "limits_concurrency: `to` is #{to.inspect}; pass 1 to #{LIMITS.end}"
        end

        name, value = others.find { |other, it| [other, it.to_s] != [:on_conflict, "block"] }
        return self unless name

        raise ArgumentError, "limits_concurrency: Waxwing lacks `#{name}: #{value.inspect}`; " \
                             "remove it (`set(key:)` merges waiting jobs)"
      end
    end
    private_constant :NAMES, :LIMITS, :GROUP_BYTES_MAX, :Limit

    # The methods of a job's class.
    module ClassMethods
      # Runs at most `to` jobs with the same group and key at a time. `duration` is needless,
      # because a job holds its place exactly as long as it runs.
      def limits_concurrency(key:, **options)
        limit = Limit.new(options.fetch(:to, 1), key, options[:group],
                          options.except(:to, :group, :duration))
        # Solid Queue may serve this class. Our adapter then checks the options at each enqueue.
        defined?(super) ? super : limit.check
        self.waxwing_limit = limit
      end
    end

    # Keeps Rails' default from moving the insert behind the commit, where a crash loses the job.
    module AfterCommit
      def enqueue_after_transaction_commit
        waxwing_after_commit.nil? && queue_adapter.is_a?(JobAdapter) ? false : super
      end

      def enqueue_after_transaction_commit=(value)
        super
        return if equal?(::ActiveJob::Base)

        self.waxwing_after_commit = value == :default ? nil : ![false, nil, :never].include?(value)
      end
    end

    def self.prepended(base)
      base.class_attribute :waxwing_limit, :waxwing_after_commit, instance_accessor: false
      base.singleton_class.prepend(ClassMethods)
      return unless base.respond_to?(:enqueue_after_transaction_commit)

      base.singleton_class.prepend(AfterCommit)
    end

    # Rails 6.1 has no `set` that `enqueue` calls.
    def enqueue(options = {})
      waxwing_set(options)
      super
    end

    def set(options = {})
      waxwing_set(options)
      super
    end

    def deserialize(data)
      @waxwing_row = data["provider_job_id"]
      @waxwing_options = { group: data["waxwing_group"] }.compact
      @waxwing_limit_name = data["waxwing_limit"]
      super
    end

    # Both exceptions mean that the job runs again. With `discard_on Exception`, it would be done.
    def rescue_with_handler(error)
      error.is_a?(Stopped) || error.is_a?(Jobs::RetryLost) ? raise(error) : super
    end

    # The job as Outbox.enqueue_all takes it, with its namespace and without its time.
    def to_waxwing
      options = @waxwing_options || {}
      limit = waxwing_group(options[:group])
      own = { "waxwing_group" => options[:group], "waxwing_limit" => limit[:group] }.compact
      payload = serialize.merge("provider_job_id" => nil, **own)
      options = { once: waxwing_once }.merge(options) unless options[:key]
      { queue: QueueName.of(queue_name), kind: self.class.name, payload:, priority:, **options,
        **limit }
    end

    # Whether a stored job enqueues itself again, for a retry or to continue.
    def waxwing_retry? = !@waxwing_row.nil? && executions.to_i.positive?

    private

    def waxwing_set(options)
      @waxwing_options = (@waxwing_options || {}).merge(options.slice(*NAMES)).compact
    end

    # A row that runs twice, as after a lost answer, has only one successor.
    def waxwing_once
      "#{job_id}:#{@waxwing_row}:#{@waxwing_retries = @waxwing_retries.to_i + 1}" if waxwing_retry?
    end

    def waxwing_group(own)
      limit = self.class.waxwing_limit&.check or return {}
      raise ArgumentError, "#{self.class} has limits_concurrency, so it takes no `group`" if own

      # A retry after a DeserializationError can't compute its key.
      name = (@waxwing_limit_name if arguments_serialized?) || waxwing_limit_name(limit)
      name = Digest::SHA256.hexdigest(name) if name.bytesize > GROUP_BYTES_MAX
      { group: name, group_limit: limit.to }
    end

    def waxwing_limit_name(limit)
      deserialize_arguments_if_needed
      parts = [limit.group || self.class.name, limit.key].map do |it|
        it.is_a?(Proc) ? instance_exec(*arguments, &it) : it
      end
      # The text of a record has its address in memory.
      parts.flatten.compact.map do |it|
        it.respond_to?(:to_global_id) ? "#{it.class.name}/#{it.id}" : it
      end.join("/")
    end
  end
end
