# frozen_string_literal: true

# These tests run in a Rails application with a migrated database, through `bin/rails runner`.
require "minitest/autorun"
require "minitest/mock"
require "timeout"

# Enqueues jobs for tomorrow, so that no worker takes them, and runs them in this process.
module StoredJobs
  OURS = "FROM waxwing.jobs WHERE kind LIKE '%::%TestJob'"

  # Records what `perform` receives, and then calls the test's block.
  class TestJob < ActiveJob::Base
    cattr_accessor :runs, :action
    self.queue_adapter = :waxwing

    before_enqueue do
      self.scheduled_at = Rails.version < "7.1" ? 1.day.from_now.to_f : 1.day.from_now
    end

    def perform(*arguments, **options)
      runs << [arguments, options]
      instance_exec(*arguments, &action) if action
    end
  end

  def setup
    TestJob.runs = []
    TestJob.action = nil
  end

  def teardown = sql("DELETE #{OURS}")

  def sql(text) = ActiveRecord::Base.connection.exec_query(text).to_a

  def rows
    sql("SELECT *, payload::text AS json #{OURS} ORDER BY id")
      .each { _1["payload"] = JSON.parse(_1["json"]) }
  end

  def stored_arguments = rows.map { _1.dig("payload", "arguments", 0) }

  def run_row(row)
    run_call(id: "job_#{row['id']}", **row.slice("queue", "kind", "payload").symbolize_keys)
  end

  def run_call(**members)
    call = Waxwing::Call.new(type: "job", id: "job_1", queue: "default", uid: "u", **members)
    Waxwing::Routes.new.call(call)
  end

  # The functions of Waxwing that the block calls.
  def functions(&)
    names = []
    listener = ->(*, event) { names.concat(event[:sql].scan(/SELECT waxwing\.(\w+)/).flatten) }
    ActiveSupport::Notifications.subscribed(listener, "sql.active_record", &)
    names
  end

  def needs_rails(version) = (skip "needs Rails #{version}" if Rails.version < version)

  # The settings of a new database on the application's server.
  def self.database(name)
    connection = ActiveRecord::Base.connection
    connection.recreate_database(name)
    ActiveRecord::Base.connection_db_config.configuration_hash.merge(database: name)
  end
end
