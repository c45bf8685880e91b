# frozen_string_literal: true

require_relative "turbo"

module Waxwing
  # Connects the gem to Rails. An application's own settings take precedence.
  class Railtie < ::Rails::Railtie
    initializer "waxwing.active_job", before: "active_job.set_configs" do
      if defined?(::ActiveJob)
        path = "active_job/queue_adapters/waxwing_adapter"
        ::ActiveJob::QueueAdapters.autoload(:WaxwingAdapter, path)
      end
    end

    initializer "waxwing.turbo" do |app|
      ActiveSupport.on_load(:action_view) { include Turbo::Helper }
      file = app.root.join("config/cable.yml")
      cable = (app.config_for(file) if file.exist? && file.read.include?("waxwing")) || {}
      turbo = config.waxwing_turbo = Turbo.new(cable)
      next unless cable[:adapter] == "waxwing"

      # Tasks such as assets:precompile run without the variable.
      next ::Rails.logger.warn("waxwing: #{App::VARIABLE} is not set; #{App::COPY}") unless App.find

      config.action_cable.url ||= turbo.cable_url
      config.turbo.signed_stream_verifier_key ||= turbo.secret if config.respond_to?(:turbo)
    end
  end
end
