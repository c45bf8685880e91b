# frozen_string_literal: true

# An application in one file, for any version of Rails. It enqueues a job, and runs the worker.
require "logger"
require "rails"
require "active_record/railtie"
require "active_job/railtie"
require "waxwing"

# Uses the database of DATABASE_URL.
class OneFile < Rails::Application
  config.load_defaults Rails.version.to_f
  config.eager_load = false
  config.secret_key_base = "secret"
  config.logger = Logger.new($stderr)
  config.active_job.queue_adapter = :waxwing
end
OneFile.load_tasks
OneFile.initialize!

# Stops the worker that runs it.
class StopJob < ActiveJob::Base
  def perform(supervisor) = Process.kill("TERM", supervisor)
end

id = StopJob.perform_later(Process.pid).provider_job_id
Rake::Task["waxwing:work"].invoke
status = ActiveRecord::Base.connection.select_value(<<~SQL, nil, [id])
  SELECT status FROM waxwing.jobs WHERE id = $1
SQL
abort "the job is #{status}" unless status == "done"
puts "Rails #{Rails.version} has run a job in the worker"
