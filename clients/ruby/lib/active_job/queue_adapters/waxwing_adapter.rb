# frozen_string_literal: true

require "active_job"
require "waxwing"
require "waxwing/job_options"
require "waxwing/outbox"

module Waxwing
  # Enqueues Active Job's jobs in the transaction of ActiveRecord::Base, or after the commit of
  # another database. A worker takes them, or the nodes push them to Endpoint.
  class JobAdapter
    def enqueue(job) = enqueue_at(job, nil)

    def enqueue_at(job, timestamp)
      insert([[job, timestamp]], job.class.waxwing_after_commit)
    rescue ActiveRecord::ActiveRecordError => e
      raise unless job.waxwing_retry?

      raise Jobs::RetryLost, "the retry is not enqueued: #{e.message}"
    end

    # For ActiveJob.perform_all_later.
    def enqueue_all(jobs)
      jobs.group_by { _1.class.waxwing_after_commit }.each do |after_commit, part|
        insert(part.map { [_1, _1.scheduled_at&.to_f] }, after_commit)
        part.each { _1.try(:successfully_enqueued=, true) }
      end
      jobs.size
    end

    # Rails 7.2 would otherwise wait for the commit, and a crash could then lose the job.
    def enqueue_after_transaction_commit? = false

    # Whether a job should save its progress, and enqueue itself again. A job that was cancelled or
    # runs elsewhere must not do that, so it ends here.
    def stopping?(_job = nil)
      raise Stopped, "the job was cancelled, or has lost its ticket" if Waxwing.lost?

      Waxwing.stopping?
    end

    private

    # `after_commit` is the setting of the jobs' class, or nil if it has none.
    def insert(pairs, after_commit)
      rows = pairs.map { |job, time| [job, job.to_waxwing.merge(run_at: time && Time.at(time))] }
      rows.group_by { |_, row| row.delete(:namespace) }.each do |namespace, part|
        Outbox.enqueue_all(part.map(&:last), namespace:, after_commit:) do |ids|
          part.zip(ids) { |(job, _), id| job.provider_job_id = id }
        end
      end
    end
  end
end

module ActiveJob
  module QueueAdapters
    # The class that `config.active_job.queue_adapter = :waxwing` selects.
    class WaxwingAdapter < Waxwing::JobAdapter; end
  end
end

ActiveSupport.on_load(:active_job) { prepend Waxwing::JobOptions }
