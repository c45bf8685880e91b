# frozen_string_literal: true

require "waxwing/rails_worker"
require_relative "helper"

class AdapterTest < Minitest::Test
  include StoredJobs

  Account = Struct.new(:id) do
    include GlobalID::Identification
    def self.find(id) = id == "0" ? raise(KeyError) : new(id.to_i)
  end

  class Current < ActiveSupport::CurrentAttributes
    attribute :account
  end

  class LimitedTestJob < TestJob
    limits_concurrency to: 2, key: ->(account, *) { account }, duration: 5.minutes
    retry_on ActiveJob::DeserializationError
  end

  class SharedTestJob < TestJob
    limits_concurrency key: :all, group: "exports"
  end

  class HandlingTestJob < TestJob
    discard_on Exception
  end

  def test_continued_job_has_one_successor_for_each_row
    TestJob.action = proc do |part|
      self.arguments = [part + 1]
      self.executions = 1
      retry_job
    end
    TestJob.perform_later(1)
    3.times { rows.last.then { |row| 2.times { run_row(row) } } }
    assert_equal [1, 2, 3, 4], stored_arguments
  end

  def test_job_may_enqueue_itself_twice
    TestJob.action = proc { 2.times { enqueue } }
    TestJob.perform_later(1)
    2.times { run_row(rows.first) }
    assert_equal 3, rows.size
  end

  def test_stored_retry_can_be_enqueued_by_hand
    TestJob.action = proc { retry_job }
    TestJob.perform_later(1)
    run_row(rows.first)
    ActiveJob::Base.deserialize(rows.last["payload"]).enqueue
    assert_equal 3, rows.size
  end

  def test_job_in_a_request_inherits_nothing
    seen = []
    TestJob.action = proc do |account|
      seen << [Current.account, ActiveRecord::Base.connection.select_value("SELECT random()")]
      Current.account = account
    end
    %w[a b].each { TestJob.perform_later(_1) }
    Rails.application.executor.wrap { rows.each { run_row(_1) } }
    assert_equal [[nil, nil], 2], [seen.map(&:first), seen.uniq.size]
  end

  def test_key_replaces_and_once_ignores
    [{ key: "k" }, { once: "o" }].product([1, 2]) { TestJob.set(_1).perform_later(_2) }
    assert_equal [2, 1], stored_arguments
  end

  def test_retry_keeps_its_group_but_no_key
    TestJob.action = proc { retry_job }
    [{ key: "k" }, { once: "o" }].each { TestJob.set(group: 7, **_1).perform_later }
    rows.each { run_row(_1) }
    assert_equal %w[7 7 7 7], rows.pluck("grp")
  end

  def test_limit_becomes_a_group
    [Account.new(7), "x" * 2000].each { LimitedTestJob.perform_later(_1) }
    SharedTestJob.perform_later
    first, long, shared = rows.map { _1.values_at("grp", "group_limit") }
    assert_equal ["#{LimitedTestJob}/#{Account}/7", 2], first
    assert_equal [64, ["exports/all", 1]], [long.first.size, shared]
  end

  def test_retry_without_its_record_keeps_the_limit
    LimitedTestJob.perform_later(Account.new(0))
    assert_equal({ status: "done" }, run_row(rows.first))
    assert_equal [["#{LimitedTestJob}/#{Account}/0", 2]] * 2,
                 rows.map { _1.values_at("grp", "group_limit") }
  end

  def test_unsupported_limit_is_refused_by_name
    [{ on_conflict: :discard }, { to: 0 }, { per: 1 }].each do |options|
      error = assert_raises(ArgumentError) do
        Class.new(TestJob) { limits_concurrency(key: "k", **options) }
      end
      assert_includes error.message, "`#{options.keys.first}"
    end
    assert_raises(ArgumentError) { SharedTestJob.set(group: "a").perform_later }
  end

  def test_solid_queue_still_receives_its_limits
    base = Class.new do
      extend(Module.new { def limits_concurrency(**options) = (@solid = options) })
      prepend Waxwing::JobOptions
    end
    base.limits_concurrency(key: "k", on_conflict: :discard)
    assert_equal({ key: "k", on_conflict: :discard }, base.instance_variable_get(:@solid))
  end

  def test_only_lists_and_limits_need_enqueue_all
    assert_equal(%w[enqueue], functions { TestJob.set(key: "k", group: "g").perform_later })
    needs_rails "7.1"
    jobs = Array.new(1500) { TestJob.new(_1).set(wait: 1.day, priority: 3, once: "o#{_1}") }
    assert_equal(%w[enqueue_all], functions { ActiveJob.perform_all_later(jobs) })
    assert_equal(jobs.map { [_1.provider_job_id, "o#{_1.arguments.first}", 3, "scheduled"] },
                 rows.drop(1).map { _1.values_at("id", "once", "priority", "status") })
    assert_equal [*0...1500], stored_arguments.drop(1)
    assert jobs.all?(&:successfully_enqueued?)
  end

  def test_refused_queue_names_are_mapped
    names = ["a_b-1.c", "shop:mail", "_low", "почта", "отчёт", "x" * 65, "x" * 66]
    names.each { TestJob.set(queue: _1).perform_later }
    assert_equal %w[a_b-1.c shop.mail .low], rows.pluck("queue").first(3)
    assert_equal names.size, rows.pluck("queue").uniq.size
  end

  def test_cron_payload_becomes_arguments
    { {} => [[], {}], nil => [[], {}], 7 => [[7], {}], { "days" => 1 } => [[], { days: 1 }],
      [1, { "a" => { "b" => 2 } }] => [[1], { a: { "b" => 2 } }] }.each do |payload, expected|
      assert_equal "done", run_call(kind: TestJob.name, payload:)[:status]
      assert_equal expected, TestJob.runs.pop
    end
    %w[String Missing digest].each { assert_equal "error", run_call(kind: _1)[:status] }
  end

  def test_cron_job_obeys_its_limit
    2.times { run_call(kind: SharedTestJob.name, payload: {}) }
    assert_equal [[], ["exports/all"]], [TestJob.runs, rows.pluck("grp")]
  end

  def test_cancelled_job_does_not_continue
    adapter = TestJob.queue_adapter
    refute adapter.stopping?
    Waxwing.stub(:stopping?, true) do
      assert adapter.stopping? && adapter.stopping?(TestJob.new)
      Waxwing.stub(:lost?, true) { assert_raises(Waxwing::Stopped) { adapter.stopping? } }
    end
  end

  def test_no_handler_of_a_job_swallows_its_stop
    HandlingTestJob.perform_later
    TestJob.action = proc { raise Waxwing::Stopped }
    assert_raises(Waxwing::Stopped) { run_row(rows.first) }
    row = rows.first
    TestJob.action = proc { retry_job }
    Waxwing::Outbox.stub(:enqueue_all, proc { raise ActiveRecord::ConnectionNotEstablished }) do
      assert_equal "error", run_row(row)[:status]
    end
  end

  def test_option_selects_the_tenant
    TestJob.set(namespace: "acme").perform_later
    TestJob.perform_later
    assert_equal %w[acme default], rows.pluck("namespace")
    assert_raises(Waxwing::SettingError) { TestJob.set(namespace: "").perform_later }
  end

  def test_stop_is_no_error_of_the_application
    needs_rails "8.1"
    TestJob.action = proc { raise Waxwing::Stopped }
    TestJob.perform_later
    row = rows.first
    Rails.error.stub(:report, ->(error, **) { flunk "Rails reports #{error}" }) do
      # `bin/rails runner` already runs the executor in this thread.
      Thread.new { assert_raises(Waxwing::Stopped) { run_row(row) } }.join
    end
  end

  def test_job_carries_the_trace
    parent = "00-#{'1' * 32}-#{'2' * 16}-01"
    Waxwing.const_get(:Trace).stub(:parent, parent) do
      [TestJob, SharedTestJob].each(&:perform_later)
    end
    TestJob.perform_later
    traces = sql("SELECT * FROM waxwing.job_traces").to_h { _1.values_at("job", "traceparent") }
    assert_equal [parent, parent, nil], traces.values_at(*rows.pluck("id"))
  end

  def test_warning_without_nodes_reaches_the_log
    log = StringIO.new
    ActiveRecord::Base.transaction do
      sql("UPDATE waxwing.meta SET until = now() - interval '2 min'")
      sql("SET LOCAL waxwing.checked_minute = ''")
      ActiveRecord::Base.stub(:logger, Logger.new(log)) { TestJob.perform_later }
      raise ActiveRecord::Rollback
    end
    assert_match(/WARN.*no node of Waxwing.*database\.url/, log.string)
  end

  def test_missing_grant_names_the_command
    error = assert_raises(Waxwing::Error) do
      ActiveRecord::Base.transaction do
        sql("SET LOCAL ROLE pg_monitor")
        TestJob.perform_later
      end
    end
    assert_includes error.hint, "--grant"
  end

  def test_fake_takes_all_options
    before = Waxwing.client
    Waxwing.client = fake = Waxwing::Fake.new
    TestJob.queue_adapter.enqueue_all([SharedTestJob.new, TestJob.new])
    TestJob.set(once: "o").perform_later
    assert_equal([{ group: "exports/all", group_limit: 1 }, {}, { once: "o" }],
                 fake.jobs.map { _1.slice(:group, :group_limit, :once) })
    assert_empty rows
  ensure
    Waxwing.client = before
  end

  def test_worker_warns_of_a_limit_across_queues
    worker = Waxwing.const_get(:RailsWorker).new(nil)
    { default: false, other: true }.each do |queue, is_split|
      log = StringIO.new
      classes = [LimitedTestJob, SharedTestJob, Class.new(SharedTestJob) { queue_as queue }]
      Rails.stub(:logger, Logger.new(log)) { worker.warn_of_split_limits(classes) }
      assert_equal is_split, log.string.include?("SharedTestJob")
    end
  end

  def test_variables_configure_the_worker
    options = ->(variables) { Waxwing.const_get(:RailsWorker).new(nil, variables).options }
    variables = { "QUEUES" => "shop:mail, low", "JOB_THREADS" => "2", "JOB_GRACE" => "0.5" }
    assert_equal({ queues: %w[shop.mail low], threads: 2, grace: 0.5 }, options[variables])
    assert_empty options[{ "QUEUES" => "*", "JOB_PROCESSES" => "" }]
    { "QUEUES" => "mail*", "JOB_THREADS" => "0", "JOB_GRACE" => "1m" }.each do |name, value|
      assert_match name, assert_raises(Waxwing::SettingError) { options[{ name => value }] }.message
    end
  end
end
