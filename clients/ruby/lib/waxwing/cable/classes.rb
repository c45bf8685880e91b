# frozen_string_literal: true

module Waxwing
  module Cable
    # Finds the application's code in the classes of Action Cable, so that nodes skip needless
    # calls. Hooks that other gems add to Rails' base classes, as for tracing, are not such code.
    class Classes
      TURBO = "Turbo::StreamsChannel"
      # The files in a folder of channels that have no channel of the application.
      OTHER_FILES = %r{\A(application_cable/|concerns/|turbo/streams(/|_channel))}
      # Other methods in which a connection class may refuse a socket.
      CHECKS = %i[initialize handle_open allow_request_origin? handle_channel_command].freeze

      attr_reader :connection

      def initialize
        @connection = ::ActionCable.server.config.connection_class.call
        rails = ::ActionCable::Connection::Base
        @own = own_methods(@connection, rails) + own_methods(rails, Object).select { in_app?(_1) }
        @has_callbacks = callbacks?(@connection, :command)
        @checks_turbo = @has_callbacks || changed_turbo?
      end

      # A class that needs calls, or nil.
      def first_with_code
        return @first_with_code if defined?(@first_with_code)

        has_code = @own.any? || defines?(:connect) || disconnect? || @has_callbacks
        @first_with_code = has_code ? connection.name : channel_name || (TURBO if checks_turbo?)
      end

      def checks_turbo? = @checks_turbo

      def checked? = checks_turbo? || defines?(:connect) || @own.map(&:name).intersect?(CHECKS)

      def disconnect? = defines?(:disconnect)

      def unsubscribe?(channel)
        code = channel.instance_method(:unsubscribed)
        base.ancestors.exclude?(code.owner) || in_app?(code) || callbacks?(channel, :unsubscribe)
      end

      # The module that adapts a connection to one call.
      def overrides
        @overrides ||= begin
          accessors = connection.identifiers.flat_map { [_1, "#{_1}="] }
          Overrides.of_connection(@own + accessors.map { connection.instance_method(_1) })
        end
      end

      private

      def base = ::ActionCable::Channel::Base

      def own_methods(subclass, superclass)
        (subclass.ancestors - superclass.ancestors).flat_map do |owner|
          names = owner.instance_methods(false) + owner.private_instance_methods(false)
          names.map { owner.instance_method(_1) }
        end
      end

      def defines?(name)
        rails = ::ActionCable::Connection::Base.instance_method(:statistics)
        connection.method_defined?(name) && file(connection.instance_method(name)) != file(rails)
      end

      def callbacks?(subclass, kind)
        superclass = kind == :command ? ::ActionCable::Connection::Base : base
        own, inherited = [subclass, superclass].map { _1.try(:"_#{kind}_callbacks").to_a }
        (own - inherited).any? || inherited.any? do |callback|
          code = callback.try(:raw_filter) || callback.filter
          in_app?(code.is_a?(Symbol) ? subclass.instance_method(code) : code)
        rescue NameError
          true
        end
      end

      def changed_turbo?
        turbo = TURBO.safe_constantize
        return false unless turbo.is_a?(Class) && turbo < base

        home = "Turbo::Engine".safe_constantize&.root&.join("app")&.to_s ||
               file(turbo.method(:signed_stream_name))
        verify = turbo.method(:verified_stream_name) if turbo.respond_to?(:verified_stream_name)
        [*own_methods(turbo, base), *verify].any? { !file(_1).start_with?(home) } ||
          callbacks?(turbo, :subscribe) || unsubscribe?(turbo)
      end

      # Without eager loading, a channel is only a file.
      def channel_name
        folders = ::ActiveSupport::Dependencies.autoload_paths.map(&:to_s).grep(%r{/channels\z})
        files = folders.flat_map { Dir.glob("**/*.rb", base: _1) }.grep_v(OTHER_FILES)
        files.first&.delete_suffix(".rb")&.camelize ||
          (base.descendants.filter_map(&:name) - [TURBO, "ApplicationCable::Channel"]).first
      end

      def in_app?(code)
        @folders ||= %w[app config lib].map { "#{::Rails.root.join(_1)}/" }
        file(code).start_with?(*@folders)
      end

      def file(code) = code.try(:source_location)&.first.to_s
    end
  end
end
