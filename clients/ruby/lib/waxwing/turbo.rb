# frozen_string_literal: true

require "securerandom"
require_relative "app"
require_relative "tenant"

module Waxwing
  # Lets the nodes serve Turbo Streams, with the settings of config/cable.yml.
  class Turbo
    # The helper for views.
    module Helper
      # Like turbo_stream_from, for a stream with history. The page catches up after a reconnect.
      def waxwing_stream_from(*streamables, **attributes)
        raise ArgumentError, "streamables can't be blank" if streamables.all?(&:blank?)

        signed = ::Turbo::StreamsChannel.signed_stream_name(streamables)
        tag.turbo_stream_source(src: ::Rails.configuration.waxwing_turbo.events_url(signed),
                                **attributes)
      end
    end

    def initialize(cable)
      @namespace = cable[:namespace].presence&.then { Tenant.check(_1) }
    end

    def cable_url = "#{app.pages.first.sub('http', 'ws')}/cable/#{name}"

    def events_url(signed_stream_name)
      "#{app.pages.first}/v1/events?#{URI.encode_www_form(app: name, signed_stream_name:)}"
    end

    def secret = app.turbo_secret(@namespace)

    # The key lets the client repeat the broadcast on another node. Pages are in the tenant of
    # cable.yml, whichever job runs.
    def broadcast(stream, payload)
      Tenant.with(nil) do
        Waxwing.client.publish(stream, payload, confirm: "cluster", once: SecureRandom.uuid,
                                                namespace: @namespace)
      end
    end

    private

    def app = @app ||= App.find!("the address for pages")

    def name = [app.name, @namespace].compact.join(".")
  end
end
