require "rails"
require "active_record/railtie"
require "action_controller/railtie"
require "action_cable/engine"
require "global_id/railtie"
require "waxwing" if ENV["ADAPTER"] == "waxwing"

class Chat < Rails::Application
  config.load_defaults 7.2
  config.eager_load = true
  config.enable_reloading = false
  config.logger = ActiveSupport::TaggedLogging.new(Logger.new($stderr))
  config.log_level = :warn
end
