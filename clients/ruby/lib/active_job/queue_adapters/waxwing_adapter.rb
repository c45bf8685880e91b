# frozen_string_literal: true

require "waxwing"

module Waxwing
  # Enqueues Active Job's jobs in the application's transaction. The nodes send them to Endpoint.
  class JobAdapter
    def enqueue(job) = enqueue_at(job, nil)

    def enqueue_at(job, timestamp)
      # A job that runs twice, as after a lost answer, enqueues only one retry.
      once = "#{job.job_id}:#{job.executions}" if job.provider_job_id && job.executions.positive?
      job.provider_job_id = Outbox.enqueue(job.queue_name, job.class.name, job.serialize,
                                           run_at: timestamp && Time.at(timestamp),
                                           priority: job.priority, once:)
    rescue ActiveRecord::ActiveRecordError => e
      raise unless once

      raise Jobs::RetryLost, "the retry is not enqueued: #{e.message}"
    end

    # Rails 7.2 would otherwise wait for the commit, and a crash could then lose the job.
    def enqueue_after_transaction_commit? = false

    # For the continuations of Rails 8.1.
    def stopping? = false
  end
end

module ActiveJob
  module QueueAdapters
    # The class that `config.active_job.queue_adapter = :waxwing` selects.
    class WaxwingAdapter < Waxwing::JobAdapter; end
  end
end
