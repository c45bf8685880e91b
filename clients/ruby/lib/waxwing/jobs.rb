# frozen_string_literal: true

require_relative "codec"

module Waxwing
  # Runs the jobs of a worker or of a request, and builds their answers.
  #
  # Invariant: nodes repeat a job of Active Job only if its run was interrupted, its class is
  # unknown, or its retry was not enqueued.
  module Jobs
    # The longest error text that the database keeps.
    ERROR_LENGTH_MAX = 2000

    # Active Job has decided on a retry, but could not enqueue it.
    class RetryLost < StandardError; end

    module_function

    def run_active_job(call)
      is_serialized = call.payload.is_a?(Hash) && call.payload["job_class"] == call.kind
      # During a deployment, the next attempt may reach a process that has the class.
      job_class = call.kind.safe_constantize if call.kind.match?(/\A(::)?[[:upper:]]/)
      unless job_class.is_a?(Class) && job_class < ::ActiveJob::Base
        return { status: "error", error: "#{call.kind} is no class of Active Job in this " \
                                         "process, and `routes.job` has no block for it" }
      end
      return answer("failed") { execute(call, call.payload) } if is_serialized

      answer("failed") { run_plain(call, build(job_class, call.payload)) }
    rescue StandardError, ScriptError => e
      failure("error", e)
    end

    def execute(call, data)
      ::ActiveJob::Base.execute(data.merge("provider_job_id" => call.id.delete_prefix("job_").to_i))
    end

    # Runs a job that only names its class, as a cron entry does.
    def run_plain(call, job)
      job.job_id = call.uid if call.uid
      # The row lacks the group that enforces the limit.
      return enqueue_limited(job) if job.class.try(:waxwing_limit)

      job.queue_name = call.queue
      execute(call, job.serialize)
    end

    def enqueue_limited(job)
      job.enqueue(once: job.job_id)
    rescue ActiveRecord::ActiveRecordError => e
      raise RetryLost, "the job is not enqueued with its limit: #{e.message}"
    end

    # A list has the arguments. An object, also at the end of a list, has the keyword arguments.
    def build(job_class, payload)
      *arguments, last = values = payload.is_a?(Array) ? payload : [payload].compact
      last.is_a?(Hash) ? job_class.new(*arguments, **last.symbolize_keys) : job_class.new(*values)
    end

    # The answer "done", or the one with this status if the block raises an exception.
    def answer(status)
      yield
      { status: "done" }
    rescue StandardError, ScriptError, SystemStackError => e
      failure(interrupted?(e) ? "error" : status, e)
    end

    def interrupted?(error)
      error.is_a?(RetryLost) || (defined?(::Puma::ThreadPool::ForceShutdown) &&
        error.is_a?(::Puma::ThreadPool::ForceShutdown))
    end

    def failure(status, error)
      ::Rails.error.report(error, handled: false) if defined?(::Rails.error)
      { status:, error: text("#{error.class}: #{text(error.message)}"),
        traceback: text(Array(error.backtrace).join("\n")) }
    end

    def text(value) = Codec.utf8(value).scrub[0, ERROR_LENGTH_MAX].tr("\0", "\uFFFD")
  end
  private_constant :Jobs
end
