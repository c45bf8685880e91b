# frozen_string_literal: true

require "minitest/autorun"

# Runs in the application, while its server and the nodes run.
class JobsTest < Minitest::Test
  def rows(job)
    ActiveRecord::Base.connection.exec_query(<<~SQL, nil, [job.job_id]).to_a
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
    assert_equal([[job.provider_job_id, "counting", -1]],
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

  def test_refusal_has_its_code
    error = assert_raises(Waxwing::Error) { CountingJob.perform_later("x" * 300_000) }
    assert_equal "payload_too_large", error.code
  end

  def test_process_of_one_tenant_stays_in_it
    FileUtils.cp("config/cable.yml", "cable.saved")
    File.write("config/cable.yml", "development: { adapter: waxwing, namespace: acme }")
    printed = IO.popen(["bin/rails", "runner", "tenant.rb"], &:read)
    assert_equal %w[shop.acme 1 acme acme other_tenant], printed.split
  ensure
    FileUtils.mv("cable.saved", "config/cable.yml")
  end

  # The server lacks this class.
  class NewJob < ApplicationJob; end

  def test_nodes_retry_an_unknown_class
    job = NewJob.perform_later
    wait_until("a second attempt") { rows(job).first["attempt"] > 1 }
    refute_equal "failed", rows(job).first["status"]
  end

  def test_message_follows_its_transaction
    Run.transaction do
      Waxwing::Outbox.publish("room:1", "dropped")
      raise ActiveRecord::Rollback
    end
    Waxwing::Outbox.publish("room:1", "kept", Run.new(name: "a"))
    messages = []
    wait_until("it arrives") do
      (messages = Waxwing.client.history("room:1", since: 5.minutes).messages).any?
    end
    assert_equal([%w[kept a]], messages.map { [_1.event, _1.json["name"]] })
  end
end
