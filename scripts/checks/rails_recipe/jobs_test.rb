# frozen_string_literal: true

require "minitest/autorun"

# Runs in the application, for the queue of the variable QUEUE: a pull queue or a pushed one.
class JobsTest < Minitest::Test
  def rows(job)
    Run.lease_connection.exec_query(<<~SQL, nil, [job.job_id]).to_a
      SELECT id, queue, priority, status, attempt FROM waxwing.jobs
      WHERE payload->>'job_id' = $1 ORDER BY id
    SQL
  end

  def wait_until(what)
    Timeout.timeout(60, Minitest::Assertion, "not in time: #{what}") { sleep 0.05 until yield }
  end

  # The status of each of the job's rows, after the last one has ended.
  def statuses(job)
    wait_until("the job ends") { rows(job).all? { %w[done failed].include?(_1["status"]) } }
    assert_equal [1], rows(job).pluck("attempt").uniq, "the nodes don't retry"
    rows(job).pluck("status")
  end

  def setup = runs.delete_all

  def runs = Run.where(name:).order(:id)

  def test_job_follows_its_transaction
    dropped = nil
    Run.transaction do
      dropped = CountingJob.perform_later(name)
      raise ActiveRecord::Rollback
    end
    kept = Run.transaction { CountingJob.perform_later(name) }
    assert_equal [%w[done], [], 1], [statuses(kept), rows(dropped), runs.size]
  end

  def test_options_reach_the_queue
    began = Time.current
    job = CountingJob.set(wait: 2.seconds, priority: -1).perform_later(name)
    assert_equal([[job.provider_job_id, CountingJob.queue_name, -1]],
                 rows(job).map { _1.values_at("id", "queue", "priority") })
    assert_equal %w[done], statuses(job)
    assert_operator runs.first.created_at, :>=, began + 2
  end

  def test_only_rails_retries_after_an_exception
    { ["IOError", 1] => %w[done done], ["IOError", 9] => %w[done done failed],
      ["KeyError", 9] => %w[done], ["RuntimeError", 9] => %w[failed],
      ["NotImplementedError", 9] => %w[failed] }.each do |(error, failures), expected|
      assert_equal expected, statuses(CountingJob.perform_later(name, error:, failures:)), error
      assert_equal expected.size, runs.delete_all, error
    end
  end

  def test_repeated_run_enqueues_one_retry
    job = CountingJob.new(name, error: "IOError", failures: 1)
    2.times { ActiveJob::Base.execute(job.serialize.merge("provider_job_id" => 1)) }
    assert_equal %w[done], statuses(job)
  end

  # The server and the worker lack this class.
  class NewJob < ApplicationJob; end

  def test_nodes_retry_an_unknown_class
    job = NewJob.set(queue: CountingJob.queue_name).perform_later
    wait_until("a second attempt") { rows(job).first["attempt"] > 1 }
    refute_equal "failed", rows(job).first["status"]
  end
end
