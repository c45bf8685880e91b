# frozen_string_literal: true

require_relative "cable"
require_relative "pages"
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
      next unless config.respond_to?(:action_cable)

      cable = cable_settings(app)
      Cable::Setup.current = Cable::Setup.new(app, cable[:adapter] == "waxwing")
      next unless cable[:adapter] == "waxwing"

      apply_cable_settings(cable)
      Pages.install(app)
      # Tasks such as assets:precompile run without the variable.
      next ::Rails.logger.warn("waxwing: #{App::VARIABLE} is not set; #{App::COPY}") unless App.find

      config.turbo.signed_stream_verifier_key ||= Turbo.secret if config.respond_to?(:turbo)
    end

    ::Rails::Application.prepend(Cable::Setup::AfterStart)

    private

    def cable_settings(app)
      file = Pathname(app.paths["config/cable"]&.first || app.root.join("config/cable.yml"))
      (config.action_cable.cable || (app.config_for(file) if file.exist?)).to_h.symbolize_keys
    rescue StandardError => e
      # A task may lack a variable of the file. Action Cable raises the error if it needs the file.
      ::Rails.logger.warn("waxwing: can't read #{file}: #{e.message}")
      {}
    end

    def apply_cable_settings(cable)
      if cable[:channel_prefix].present?
        reason = "pages receive no stream with a prefix; remove it from config/cable.yml"
        raise SettingError.new("channel_prefix", reason)
      end
      unused = (cable.keys - %i[adapter namespace channel_prefix]).join(", ")
      ::Rails.logger.warn("waxwing: the gem ignores #{unused} of config/cable.yml") if unused != ""
      if cable[:namespace].present?
        Tenant.only = Tenant.check(cable[:namespace])
      elsif cable.key?(:namespace) && Cable::Setup.tasks.grep(/\Aassets:/).empty?
        reason = "it is empty in config/cable.yml; name the tenant, or remove the line"
        raise SettingError.new("namespace", reason)
      end
    end
  end
end
