# frozen_string_literal: true

require_relative "helper"

class DatabasesTest < Minitest::Test
  include StoredJobs

  OTHER = StoredJobs.database("waxwing_other")
  Base = ActiveRecord::Base

  class Billing < Base
    self.abstract_class = true
    establish_connection OTHER
  end

  # A second pool for the jobs' database.
  class Twin < Base
    self.abstract_class = true
    establish_connection Base.connection_db_config.configuration_hash
  end

  # Opens the transactions from left to right, and enqueues in the last one. "!" rolls back.
  def nest(steps, job_class = TestJob, seen = [])
    step, *rest = steps
    return job_class.perform_later unless step

    { "base" => Base, "billing" => Billing, "twin" => Twin }.fetch(step.delete("!"))
                                                            .transaction(requires_new: true) do
      nest(rest, job_class, seen)
      seen << rows.size
      raise ActiveRecord::Rollback if step.end_with?("!")
    end
    seen
  end

  # The numbers are the jobs that Base sees before each end of a transaction, and after the last.
  def assert_jobs(table, job_class = TestJob)
    table.each do |steps, expected|
      assert_equal expected, [*nest(steps.split, job_class), rows.size], steps
      teardown
    end
  end

  def test_job_waits_only_for_other_databases
    assert_jobs({ "base" => [1, 1], "base!" => [1, 0], "billing" => [0, 1], "billing!" => [0, 0],
                  "base billing" => [0, 1, 1], "base! billing" => [0, 1, 0],
                  "base billing!" => [0, 0, 0], "billing base" => [0, 0, 1],
                  "billing base!" => [0, 0, 0], "billing billing" => [0, 0, 1],
                  "billing billing!" => [0, 0, 0], "base billing base!" => [0, 0, 0, 0],
                  "twin" => [0, 1], "twin!" => [0, 0] })
  end

  def test_outbox_follows_another_database
    [true, false].each do |is_kept|
      called = functions do
        Billing.transaction do
          Waxwing::Outbox.publish("nobody", "created")
          Waxwing::Outbox.enqueue("default", TestJob.name, run_at: 1.day.from_now)
          raise ActiveRecord::Rollback unless is_kept
        end
      end
      assert_equal is_kept ? %w[publish enqueue] : [], called
    end
  end

  def test_second_pool_inserts_in_its_transaction
    Twin.transaction { assert TestJob.perform_later.provider_job_id }
  end

  def test_waiting_job_keeps_its_tenant
    Billing.transaction { Waxwing.const_get(:Tenant).with("acme") { TestJob.perform_later } }
    assert_equal %w[acme], rows.pluck("namespace")
  end

  def test_only_the_setting_of_a_class_counts
    needs_rails "7.2"
    always, never = Rails.version < "8" ? %i[always never] : [true, false]
    before = ActiveJob::Base.enqueue_after_transaction_commit
    ActiveJob::Base.enqueue_after_transaction_commit = always
    assert_jobs({ "base" => [1, 1] })
    LateTestJob.enqueue_after_transaction_commit = always
    assert_jobs({ "base" => [0, 1], "base!" => [0, 0] }, LateTestJob)
    Base.transaction do
      ActiveJob.perform_all_later([LateTestJob, TestJob].map { _1.new.set(wait: 1.day) })
      assert_equal [TestJob.name], rows.pluck("kind")
    end
    teardown
    LateTestJob.enqueue_after_transaction_commit = never
    assert_jobs({ "billing!" => [1, 1] }, LateTestJob)
  ensure
    ActiveJob::Base.enqueue_after_transaction_commit = before if always
  end

  class LateTestJob < TestJob; end

  def test_replica_and_shard_get_no_job
    [{ role: :reading, shard: :default }, { role: :writing, shard: :second }].each do |place|
      Base.connected_to(**place) do
        Base.establish_connection(OTHER)
        enqueue = proc { Base.transaction { TestJob.perform_later } && TestJob.perform_later }
        Rails.version < "7" ? enqueue.call : Base.prohibit_shard_swapping(&enqueue)
      ensure
        Base.remove_connection
      end
    end
    assert_equal 4, rows.size
  end

  def test_dumps_lack_our_schema
    sql("CREATE SCHEMA own")
    sql("CREATE TABLE own.items (id integer PRIMARY KEY)")
    sql("SELECT waxwing.watch('own.items', 'items')::text")
    config = Base.connection_db_config
    %i[ruby sql].each do |format|
      Tempfile.create do |file|
        ENV["SCHEMA"] = file.path
        ActiveRecord::Tasks::DatabaseTasks.dump_schema(config, format)
        refute_match(/waxwing/, file.read)
        next if format == :ruby && !Rails.version.between?("7.1", "8.1")

        assert_match(/create.schema "?own/i, File.read(file.path))
      end
    end
  ensure
    ENV.delete("SCHEMA")
    sql("DROP SCHEMA own CASCADE")
  end
end
