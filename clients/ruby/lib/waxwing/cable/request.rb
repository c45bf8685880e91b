# frozen_string_literal: true

require "securerandom"
require "stringio"

module Waxwing
  module Cable
    # Rebuilds the request with which a page has opened its socket.
    module Request
      KEY = "waxwing.cable"
      # The node has handled these. A page could forge its address with the last three.
      DROPPED = /\AHTTP_(CONNECTION|UPGRADE|SEC_WEBSOCKET_(KEY|VERSION|EXTENSIONS)|
                 X_FORWARDED_FOR|FORWARDED|CLIENT_IP)\z/x

      # Ends a rebuilt request before the routes.
      module Stop
        def call(env) = env.key?(KEY) ? env[KEY].call(env) : super
      end

      class << self
        # The request passes the application's own instances of the middleware for cookies,
        # sessions and logins. A second instance of Warden's would replace Devise's settings.
        def install(app)
          app.middleware.insert_after(::ActionDispatch::Callbacks, self)
          app.routes.singleton_class.prepend(Stop)
        end

        # Keeps the rest of the middleware stack, and adds no layer.
        def new(rest) = @rest = rest

        # The strings of a Rack environment, or nil if the page's token is not valid. `port` is
        # that of Rails, as in ":3000".
        def of_call(call, port)
          env = call["headers"].transform_keys { "HTTP_#{_1.upcase.tr('-', '_')}" }
          env.delete_if { |name, _| name.match?(DROPPED) }
          path, _, query = call["url"].partition("?")
          is_secure = call["secure"] || ::Rails.configuration.try(:assume_ssl)
          env.update("PATH_INFO" => path, "QUERY_STRING" => query, "REMOTE_ADDR" => call["address"],
                     "rack.url_scheme" => is_secure ? "https" : "http",
                     "action_dispatch.request_id" => SecureRandom.uuid)
          env["HTTPS"] = "on" if is_secure
          return unless Pages.restore(env)

          # Nodes on another port of the site's host receive its cookies, and stand for the site.
          host = env["HTTP_HOST"].to_s.sub(/:\d+\z/, "")
          site = env["HTTP_ORIGIN"].to_s.partition("://").last
          env["HTTP_HOST"] = site if [host, "#{host}#{port}"].include?(site)
          env.select { |_, value| value.is_a?(String) }
        end

        def env(strings)
          host, port = strings["HTTP_HOST"].to_s.split(/:(?=\d+\z)/)
          port ||= strings["HTTPS"] ? "443" : "80"
          ::Rails.application.env_config.merge(
            { "REQUEST_METHOD" => "GET", "SCRIPT_NAME" => "", "SERVER_PROTOCOL" => "HTTP/1.1",
              "SERVER_NAME" => host.to_s, "SERVER_PORT" => port,
              "rack.input" => StringIO.new("".b), "rack.errors" => $stderr }, strings.deep_dup
          )
        end

        # Returns the environment after the middleware, or nil if a middleware has answered. As in
        # Action Cable, `connect` runs after the middleware has returned.
        def pass(env)
          passed = nil
          env[KEY] = ->(last) { [-1, {}, []].tap { passed = last } }
          @rest.call(env).last.try(:close)
          passed
        end
      end
    end
  end
end
