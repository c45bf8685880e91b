# frozen_string_literal: true

require_relative "pages/middleware"
require_relative "pages/stamp"
require_relative "pages/token"

module Waxwing
  # The script, the times of streams and the tokens with which a Rails application's pages use the
  # nodes' sockets.
  module Pages
    # Adds the script to Action Cable's tag.
    module Helper
      def action_cable_meta_tag
        request&.set_header(Middleware::HAS_TAG, true)
        options = { src: "#{request&.script_name}#{Middleware::SCRIPT_URL}",
                    nonce: request&.content_security_policy_nonce }
        super + content_tag(:script, "", options)
      end
    end

    # The headers in which a proxy describes the nodes' address.
    FORWARDED = /\AHTTP_(FORWARDED|X_FORWARDED_(HOST|PORT|PROTO|SCHEME|SSL))\z/
    private_constant :FORWARDED

    class << self
      # Call this in an initializer.
      def install(app)
        app.middleware.insert_after(ActionDispatch::Executor, Middleware)
        ActiveSupport.on_load(:action_view) { prepend Helper }
        ActiveSupport.on_load(:action_controller) { prepend Stamp::Controller }
        ActiveSupport.on_load(:active_job) { prepend Stamp::Job }
      end

      # Gives the Rack env of a connect the cookies and the site of its token, and removes the
      # token. Returns false if the token is invalid or expired, and true without a token.
      def restore(env)
        prefix = "#{Token::PARAMETER}="
        tokens, others = env["QUERY_STRING"].to_s.b.split("&").partition { _1.start_with?(prefix) }
        return true if tokens.empty?

        replace_query(env, others.join("&"))
        site, cookies = Token.read(tokens.last.delete_prefix(prefix))
        return false unless site

        replace_site(env, site)
        env["HTTP_COOKIE"] = cookies
        true
      end

      private

      def replace_query(env, query)
        env["QUERY_STRING"] = query
        (env.keys & %w[REQUEST_URI ORIGINAL_FULLPATH]).each do |name|
          env[name] = [env[name].b[/[^?]*/], query].reject(&:empty?).join("?")
        end
      end

      def replace_site(env, site)
        scheme, host = site.split("://", 2)
        is_secure = scheme == "https"
        env.delete_if { |name, _| name.match?(FORWARDED) }
        env.update("rack.url_scheme" => scheme, "HTTPS" => is_secure ? "on" : "off",
                   "HTTP_HOST" => host, "SERVER_NAME" => host.sub(/:\d+\z/, ""),
                   "SERVER_PORT" => host[/:(\d+)\z/, 1] || (is_secure ? "443" : "80"))
      end
    end
  end
end
