# frozen_string_literal: true

require_relative "schema_dumps"
require_relative "turbo"

module Waxwing
  # Connects the gem to Rails. An application's own settings take precedence.
  class Railtie < ::Rails::Railtie
    initializer "waxwing.active_job", before: "active_job.set_configs" do
      # A job's class needs `limits_concurrency` with the adapter for tests, too.
      require "active_job/queue_adapters/waxwing_adapter" if defined?(::ActiveJob)
    end

    initializer "waxwing.schema_dumps" do
      SchemaDumps.install
    end

    rake_tasks do
      namespace :waxwing do
        desc "Run jobs (JOB_THREADS, JOB_PROCESSES, JOB_GRACE, JOB_TIMEOUT, QUEUES)"
        # The task :environment would turn eager loading off.
        task :work do
          require_relative "rails_worker"
          RailsWorker.new(::Rails.application).run
        end
      end
    end

    initializer "waxwing.turbo" do |app|
      ActiveSupport.on_load(:action_view) { include Turbo::Helper }
      file = app.root.join("config/cable.yml")
      cable = (app.config_for(file) if file.exist? && file.read.include?("waxwing")) || {}
      next unless cable[:adapter] == "waxwing"

      if cable[:channel_prefix].present?
        reason = "pages receive no stream with a prefix; remove it from config/cable.yml"
        raise SettingError.new("channel_prefix", reason)
      end
      unused = cable.keys - %i[adapter namespace channel_prefix]
      ::Rails.logger.warn("waxwing: the gem ignores #{unused.join(', ')} of #{file}") if unused.any?
      Tenant.only = cable[:namespace].presence&.then { Tenant.check(_1) }

      # Tasks such as assets:precompile run without the variable.
      next ::Rails.logger.warn("waxwing: #{App::VARIABLE} is not set; #{App::COPY}") unless App.find

      config.action_cable.url ||= Turbo.cable_url
      config.turbo.signed_stream_verifier_key ||= Turbo.secret if config.respond_to?(:turbo)
    end
  end
end
