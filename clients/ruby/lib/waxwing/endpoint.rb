# frozen_string_literal: true

require_relative "routes"

module Waxwing
  # A Rack application that answers the calls of nodes. In Rails, it also runs Active Job's jobs:
  #
  #   mount Waxwing::Endpoint.new, at: "/waxwing"
  class Endpoint
    # `routes` is a Routes, or anything else with `call`. `secret` replaces that of WAXWING_APP.
    def initialize(routes = Routes.new, secret: nil)
      @routes = routes
      @secret = secret
    end

    def call(env)
      unless env["REQUEST_METHOD"] == "POST"
        return reply(405, '{"error":"nodes call this address with POST"}', "allow" => "POST")
      end

      headers = %w[id timestamp signature].to_h do
        ["webhook-#{_1}", env["HTTP_WEBHOOK_#{_1.upcase}"]]
      end
      @secret ||= App.find!("the secret of the handler").handler_secret
      reply(*Handlers.respond(headers, read(env["rack.input"]), secret: @secret) do
              @routes.call(_1)
            end)
    end

    def inspect = "#<#{self.class}>"

    private

    def read(input)
      input.rewind if input.respond_to?(:rewind)
      input&.read.to_s
    end

    def reply(status, body, headers = {})
      [status, { "content-type" => "application/json", **headers }, [body]]
    end
  end
end
