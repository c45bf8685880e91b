# frozen_string_literal: true

require_relative "queue_name"
require_relative "transactions"

module Waxwing
  # The command `bin/rails waxwing:work`: loads the application, and runs a Worker for it.
  class RailsWorker
    def initialize(app, variables = ENV)
      @app = app
      @variables = variables
    end

    def run
      settings = options
      $stdout.sync = true
      @app.require_environment!
      log_to_terminal if ::Rails.env.development?
      @routes = mounted_routes unless reloading?
      prepare_connections(settings.fetch(:threads, 5)) if defined?(::ActiveRecord::Base)
      warn_of_split_limits(::ActiveJob::Base.descendants) if defined?(::ActiveJob)
      Worker.new(self, **settings, logger: ::Rails.logger).run
    rescue Error => e
      abort "waxwing: #{e.message}"
    end

    def call(call) = (@routes || @app.reloader.wrap { mounted_routes }).call(call)

    # The arguments of Worker.new that the variables set.
    def options
      { queues:, threads: count("JOB_THREADS"), processes: count("JOB_PROCESSES"),
        grace: seconds("JOB_GRACE"), timeout: seconds("JOB_TIMEOUT") }.compact
    end

    # A limit applies within one queue. No enqueue can check this, because it may not have loaded
    # the other classes.
    def warn_of_split_limits(classes)
      classes.group_by { _1.waxwing_limit&.group }.each do |group, members|
        next if group.nil? || members.uniq { fixed_queue(_1) }.one?

        ::Rails.logger.warn("waxwing: #{members.join(', ')} share the `group` of a limit, but " \
                            "each queue counts by itself; give these classes one queue")
      end
    end

    private

    # A block of `queue_as` may need the arguments of a job.
    def fixed_queue(job_class)
      job_class.new.queue_name
    rescue StandardError
      nil
    end

    def queues
      names = @variables["QUEUES"].to_s.split(",").map(&:strip).reject(&:empty?)
      return if names.empty? || names.include?("*")

      pattern = names.find { _1.include?("*") }
      raise SettingError.new("QUEUES", "#{pattern} is a pattern; list the names") if pattern

      names.map { QueueName.of(_1) }.uniq
    end

    def count(name) = read(name, /\A[1-9]\d*\z/, "a number from 1")&.to_i

    def seconds(name) = read(name, /\A\d+(\.\d+)?\z/, "a number of seconds")&.to_f

    def read(name, pattern, expected)
      value = @variables[name].to_s.strip
      return if value.empty?

      value[pattern] or raise SettingError.new(name, "it is #{value.inspect}; set #{expected}")
    end

    def reloading? = !@app.config.cache_classes

    # The blocks of `routes.job` are in the Endpoint of config/routes.rb, if there is one.
    def mounted_routes
      @app.try(:reload_routes_unless_loaded)
      endpoint = @app.routes.routes.map { _1.app.try(:app) }.find { _1.is_a?(Endpoint) }
      endpoint ? endpoint.routes : Routes.new
    end

    # The supervisor needs no connection, and its children must not share one.
    def prepare_connections(threads)
      Transactions.pools.each do |pool|
        pool.disconnect!
        next if (pool.size || threads) >= threads

        ::Rails.logger.warn("waxwing: #{threads} threads share #{pool.size} connections of the " \
                            "database #{pool.db_config.name}; raise its pool in database.yml")
      end
    end

    # As `bin/rails server` does.
    def log_to_terminal
      logger = ::Rails.logger
      return if ActiveSupport::Logger.logger_outputs_to?(logger, $stderr, $stdout)

      terminal = ActiveSupport::Logger.new($stdout, level: logger.level)
      return logger.broadcast_to(terminal) if logger.respond_to?(:broadcast_to)

      logger.extend(ActiveSupport::Logger.broadcast(terminal))
    end
  end
  private_constant :RailsWorker
end
