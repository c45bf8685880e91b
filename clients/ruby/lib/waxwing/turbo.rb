# frozen_string_literal: true

require_relative "app"
require_relative "tenant"

module Waxwing
  # The addresses and the key with which the nodes serve Turbo Streams.
  module Turbo
    # The helper for views.
    module Helper
      # Like turbo_stream_from, with an event stream in place of a socket. An event stream would
      # skip a check at connect, so an application with such a check gets the socket.
      def waxwing_stream_from(*streamables, **attributes)
        raise ArgumentError, "streamables can't be blank" if streamables.all?(&:blank?)
        return turbo_stream_from(*streamables, **attributes) if Cable.checked?

        signed = ::Turbo::StreamsChannel.signed_stream_name(streamables)
        tag.turbo_stream_source(src: Turbo.events_url(signed), **attributes)
      end
    end

    class << self
      def cable_url
        "#{app.pages.first.sub('http', 'ws')}/cable/#{app_name}#{'?classes=1' if Cable.classes?}"
      end

      def events_url(signed_stream_name)
        return "http://fake.invalid/v1/events" if ::Rails.env.test? && !App.find

        query = URI.encode_www_form(app: app_name, signed_stream_name:)
        "#{app.pages.first}/v1/events?#{query}"
      end

      def secret = app.turbo_secret(Tenant.only)

      private

      def app = @app ||= App.find!("the address for pages")

      def app_name = [app.name, Tenant.only].compact.join(".")
    end
  end
end
