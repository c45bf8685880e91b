# Turbo's streams on Action Cable in one process, without Redis, logs or the rest of Rails.
#
#     ROOMS_KEY=secret puma -e production -b tcp://127.0.0.1:PORT cable.ru
require "logger"
require "openssl"
require "active_support/all"
require "action_dispatch"
require "action_cable"

module Turbo
  # Stands in for the channel of turbo-rails, which Debian lacks.
  class StreamsChannel < ActionCable::Channel::Base
    VERIFIER = ActiveSupport::MessageVerifier.new(
      ENV.fetch("ROOMS_KEY"), digest: "SHA256", serializer: JSON
    )

    def subscribed
      name = VERIFIER.verified(params[:signed_stream_name])
      name ? stream_from(name) : reject
    end
  end
end

cable = ActionCable.server
cable.config.cable = { "adapter" => "async" }
cable.config.logger = Logger.new($stderr, level: :warn)
cable.config.disable_request_forgery_protection = true

publish = lambda do |env|
  cable.broadcast(env["PATH_INFO"].split("/")[1], env["rack.input"].read, coder: nil)
  [200, { "content-length" => "0" }, []]
end

map("/cable") { run cable }
map("/v1/topics") { run publish }
