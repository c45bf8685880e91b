# frozen_string_literal: true

module Waxwing
  module Cable
    # Keeps the pages' address and Turbo's key in step with the application's classes.
    #
    # Invariant: if the application checks its sockets, Turbo signs no name that a node accepts
    # without that check.
    class Setup
      # Derives the key whose names nodes accept only on a socket that Rails has accepted.
      CHECKED_LABEL = "checked by Rails"

      # Rails has no hook that follows its routes and all blocks of `after_initialize`.
      module AfterStart
        def initialize!(...) = super.tap { Setup.current&.start }
      end

      class << self
        attr_accessor :current

        def tasks = defined?(::Rake.application) ? ::Rake.application.top_level_tasks : []
      end

      # `is_adapter` is whether the adapter is waxwing.
      def initialize(app, is_adapter)
        @app = app
        @is_adapter = is_adapter
        Request.install(app)
        ::ActiveSupport.on_load(:action_cable) do
          ::ActionCable::Server::Base.prepend(Overrides::Server)
        end
        ::ActiveSupport::Notifications.subscribe("broadcast.action_cable") do |*, event|
          Batch.current&.broadcasted(event)
        end
      end

      # Another adapter may publish to the nodes too, whose address or key the application has set.
      def start
        setup = self
        @app.reloader.to_prepare { setup.reload }
        Cable.forget_classes
        @url = @app.config.action_cable.url
        given = @app.config.try(:turbo)&.signed_stream_verifier_key
        nodes = App.find if @is_adapter || @url || given
        return unless nodes

        @has_sockets = @is_adapter || @url.to_s.match?(%r{/cable/#{nodes.name}(\.[^/]+)?(\?|\z)})
        return unless @has_sockets || given == Turbo.secret

        @key = "Turbo".safe_constantize.try(:signed_stream_verifier_key) || given
        @is_started = true
        apply
        error = missing_route if serves_pages?
        raise error if error
      end

      def reload
        Cable.forget_classes
        return unless @is_started

        apply
        missing_route&.then { ::Rails.logger.error("waxwing: #{_1.message}") }
      end

      private

      def apply
        ::ActionCable.server.config.url = url if @has_sockets
        return unless @key

        key = Cable.checked? ? OpenSSL::HMAC.hexdigest("SHA256", @key, CHECKED_LABEL) : @key
        @app.config.try(:turbo)&.signed_stream_verifier_key = key
        turbo = "Turbo".safe_constantize
        turbo.try(:signed_stream_verifier_key=, key)
        turbo&.instance_variable_set(:@signed_stream_verifier, nil)
      end

      def url
        return Turbo.cable_url unless @url
        return @url if !Cable.classes? || @url.match?(/[?&]classes=/)

        "#{@url}#{@url.include?('?') ? '&' : '?'}classes=1"
      end

      # Generators, tasks and consoles must run before the route exists. bin/rails sets APP_PATH.
      def serves_pages?
        is_command = defined?(::APP_PATH) && !defined?(::Rails::Server)
        !(::Rails.env.test? || is_command || Setup.tasks.any?)
      end

      def missing_route
        return unless @has_sockets && Cable.classes?

        @app.try(:reload_routes_unless_loaded)
        return if Endpoint.built?

        SettingError.new("config/routes.rb",
                         "nodes need a route to run #{Cable.classes.first_with_code}; add " \
                         '`mount Waxwing::Endpoint.new, at: "/waxwing"`, and set `handler` in ' \
                         "waxwing.app.toml, or run `bin/rails generate waxwing:install`")
      end
    end
  end
end
