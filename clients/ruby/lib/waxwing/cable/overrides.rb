# frozen_string_literal: true

module Waxwing
  module Cable
    # Replaces the parts of Action Cable that need a socket, a thread or a subscriber in Rails.
    # Connections that Rails itself serves, as in tests, keep them.
    module Overrides
      # Extends the connection of one call.
      module Connection
        def waxwing_socket = @_waxwing
        def env = @_waxwing.env
        def request = @_waxwing.request
        def pubsub = @_waxwing

        # Rails 6.1 would print the cookies.
        def inspect = "#<#{self.class}>"

        # Rails passes each exception of a command here, and most versions then swallow it.
        def rescue_with_handler(*)
          @_waxwing.failed!
          super
        end

        def instance_variable_get(name)
          @_waxwing.variables.load([name])
          super
        end

        def instance_variable_set(name, _)
          @_waxwing.variables.load([name])
          super
        end

        # Runs the blocks of callbacks and of `rescue_from`.
        def instance_exec(*, &block)
          @_waxwing.variables.load(Overrides.variables_in(block))
          super
        end

        private

        def new_tagged_logger = @_waxwing.logger
        def finished_request_message = "Finished a socket of the nodes"
        def subscribe_to_internal_channel = nil
      end

      # Prepended to the base class of channels.
      module Channel
        def subscribe_to_channel
          connection.waxwing_socket.begin_subscription(self) if connection.is_a?(Connection)
          super
        end

        def stream_from(broadcasting, callback = nil, coder: nil, &block)
          return super unless connection.is_a?(Connection)

          if callback || block || ![nil, ::ActiveSupport::JSON, ::JSON].include?(coder)
            Cable.unsupported!("#{self.class}: stream_from with a block or a coder",
                               "broadcast the final message, to a stream for each audience")
          end
          if Overrides.transmits?(self, ::ActionCable::Channel::Base) ||
             Overrides.transmits?(connection, ::ActionCable::Connection::Base)
            Cable.unsupported!("#{self.class}: stream_from with an own method transmit",
                               "rename it, and broadcast the final message")
          end
          streams[String(broadcasting)] = [] unless try(:unsubscribed?)
        end

        private

        def start_periodic_timers
          connection.is_a?(Connection) ? connection.waxwing_socket.start_timers(self) : super
        end

        def stop_periodic_timers
          connection.is_a?(Connection) ? connection.waxwing_socket.stop_timers : super
        end

        def start_periodic_timer(*, **)
          return super unless connection.is_a?(Connection)

          Cable.unsupported!("#{self.class}: start_periodic_timer", "use periodically")
        end
      end

      # Extends the subscriptions of a connection, of which a call has only its own.
      module Subscriptions
        def identifiers
          Cable.unsupported!("a list of subscriptions", "note them in a variable of the connection")
        end
      end

      # Prepended to the class of servers.
      module Server
        def call(env)
          is_check = env["PATH_INFO"] == config.try(:health_check_path)
          return super if is_check || !waxwing?

          text = "waxwing: a page has connected to Rails, where it would receive no broadcasts; " \
                 "add action_cable_meta_tag to each layout, and pass no address to createConsumer"
          logger.error(text)
          [404, { "content-type" => "text/plain" }, [text]]
        end

        def connections
          return super if !waxwing? || Thread.current[:waxwing_restart]

          Cable.unsupported!("ActionCable.server.connections",
                             "use remote_connections to disconnect, and record who is online in " \
                             "connect and disconnect")
        end

        # Rails calls this before each reload, and some applications do after a fork.
        def restart
          if waxwing?
            advice = "use remote_connections, or drain the nodes"
            Cable.unsupported!("ActionCable.server.restart", advice) if Batch.current
            is_reload = !::Rails.configuration.cache_classes
            logger.warn("waxwing: restart closes no socket; #{advice}") unless is_reload
          end
          Thread.current[:waxwing_restart] = true
          super
        ensure
          Thread.current[:waxwing_restart] = nil
        end

        def add_connection(connection) = (super unless connection.is_a?(Connection))

        def remove_connection(connection) = (super unless connection.is_a?(Connection))

        private

        def waxwing? = config.cable&.[]("adapter") == "waxwing"
      end

      class << self
        # A module that loads a connection's records before the first method that names them.
        def of_connection(methods)
          ::ActionCable::Channel::Base.prepend(Channel)
          Module.new do
            include Connection
            methods.group_by(&:name).except(:initialize).each do |name, versions|
              variables = versions.flat_map { Overrides.variables_in(_1) }
              next if variables.empty?

              define_method(name) do |*arguments, &block|
                @_waxwing.variables.load(variables)
                super(*arguments, &block)
              end
              ruby2_keywords(name)
              send(:private, name) if versions.first.owner.private_method_defined?(name)
            end
          end
        end

        # The instance variables that a method or a block names. An accessor has no bytecode.
        def variables_in(code)
          return [:all] unless defined?(RubyVM::InstructionSequence)

          bytecode = RubyVM::InstructionSequence.of(code)
          return ["@#{code.try(:original_name)}".chomp("=")] unless bytecode

          bytecode.to_a.flatten.grep(Symbol).grep(/\A@\w/).uniq
        end

        # Whether the application would see each broadcast, and might filter it.
        def transmits?(object, base)
          base.ancestors.exclude?(object.class.instance_method(:transmit).owner)
        end
      end
    end
  end
end
