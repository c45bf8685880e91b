# frozen_string_literal: true

require_relative "pushed_jobs"
require_relative "routes"

module Waxwing
  # A Rack application that answers the calls of nodes. In Rails, it also runs Active Job's jobs
  # and Action Cable's classes:
  #
  #   mount Waxwing::Endpoint.new, at: "/waxwing"
  class Endpoint
    # All endpoints share the threads of the server, and outlive a reload of Rails' routes.
    PUSHED = PushedJobs.new
    private_constant :PUSHED

    class << self
      attr_writer :built

      # Whether this process has an endpoint, wherever the application has mounted it.
      def built? = @built || false
    end

    attr_reader :routes

    # `routes` is a Routes, or anything else with `call`. `secret` replaces that of WAXWING_APP.
    def initialize(routes = Routes.new, secret: nil)
      @routes = routes
      @secret = secret
      Endpoint.built = true
    end

    def call(env)
      unless env["REQUEST_METHOD"] == "POST"
        return reply(405, '{"error":"nodes call this address with POST"}', "allow" => "POST")
      end

      headers = %w[id timestamp signature].to_h do
        ["webhook-#{_1}", env["HTTP_WEBHOOK_#{_1.upcase}"]]
      end
      @secret ||= App.find!("the secret of the handler").handler_secret
      arrived = Process.clock_gettime(Process::CLOCK_MONOTONIC)
      body = read(env["rack.input"])
      cable = Cable::Batch.new(env) if defined?(Waxwing::Cable) && defined?(::ActionCable)
      answered = Handlers.respond(headers, body, secret: @secret) { answer(_1, arrived, cable) }
      reply(*answered, cable&.headers || {})
    ensure
      cable&.finish
    end

    def inspect = "#<#{self.class}>"

    private

    def answer(call, arrived, cable)
      return cable ? cable.answer(call.payload) : { status: "failed" } if call.type == "cable"

      call.type == "job" ? PUSHED.answer(call, arrived) { @routes.call(call) } : @routes.call(call)
    end

    def read(input)
      input.rewind if input.respond_to?(:rewind)
      input&.read.to_s
    end

    def reply(status, body, headers = {})
      [status, { "content-type" => "application/json", **headers }, [body]]
    end
  end
end
