# frozen_string_literal: true

require_relative "codec"

module Waxwing
  # Runs the jobs that nodes push, and builds their answers.
  #
  # Invariant: nodes repeat a job of Active Job only if its run was interrupted, its class is
  # unknown, or its retry was not enqueued.
  module Jobs
    # The longest error text that the database keeps.
    ERROR_LENGTH_MAX = 2000

    # Active Job has decided on a retry, but could not enqueue it.
    class RetryLost < StandardError; end

    module_function

    def active_job?(call)
      defined?(::ActiveJob) && call.payload.is_a?(Hash) && call.payload["job_class"] == call.kind
    end

    def run_active_job(call)
      # During a deployment, the next attempt may reach a process that has the class.
      return { status: "error", error: "the class is unknown" } unless call.kind.safe_constantize

      job = call.payload.merge("provider_job_id" => call.id.delete_prefix("job_").to_i)
      answer("failed") { ::ActiveJob::Base.execute(job) }
    rescue StandardError, ScriptError => e
      failure("error", e)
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
