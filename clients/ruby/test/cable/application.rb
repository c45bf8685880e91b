# frozen_string_literal: true

# A small Rails application in the folder ROOT, which has its classes and its config/cable.yml.
require "logger"
require "rails"
require "active_record/railtie"
require "active_job/railtie"
require "action_controller/railtie"
require "action_cable/engine"
require "waxwing"

# The parts of turbo-rails that hold its key.
module Turbo
  mattr_accessor :signed_stream_verifier_key

  class Railtie < Rails::Railtie
    config.turbo = ActiveSupport::OrderedOptions.new
    config.after_initialize do
      Turbo.signed_stream_verifier_key = config.turbo.signed_stream_verifier_key || "Rails' key"
      Turbo.const_set(:StreamsChannel, Class.new(ActionCable::Channel::Base) do
        def self.signed_stream_name(name) = name
        def subscribed = stream_from(params[:signed_stream_name])
      end)
    end
  end
end

LOG = StringIO.new

class Shop < Rails::Application
  config.load_defaults Rails.version.to_f
  config.root = ENV.fetch("ROOT")
  config.eager_load = false
  config.cache_classes = !Rails.env.development?
  config.secret_key_base = "x" * 64
  config.hosts.clear
  config.logger = ActiveSupport::TaggedLogging.new(Logger.new(LOG))
  config.log_level = :debug
end
