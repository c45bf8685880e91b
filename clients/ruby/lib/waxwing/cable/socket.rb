# frozen_string_literal: true

require_relative "overrides"
require_relative "variables"

module Waxwing
  module Cable
    # A node's socket during one call. It builds the connection and the channel from their state,
    # lets Rails run the command, and collects the answer. Rails uses it as its WebSocket.
    #
    # Invariants: no action runs without the state of a subscription. A state that no longer fits
    # the application closes the socket, so that the page's next one runs the checks again.
    class Socket
      # The frames that the node sends, each with the status that requests it.
      STATUSES = { "welcome" => "ok", "confirm_subscription" => "ok",
                   "reject_subscription" => "rejected" }.freeze
      # Nodes read 1 MiB of a request's answers.
      FRAME_BYTES_MAX = 512 << 10

      def self.worker = @worker ||= ::ActionCable::Server::Worker.new(max_size: 1)

      attr_reader :identifier, :logger, :variables

      def initialize(call, port)
        @call = call
        @port = port
        @command, @identifier = call.values_at("command", "identifier")
        @variables = Variables.new(leaving?)
        @answer = { status: %w[connect subscribe].include?(@command) ? "failed" : "ok" }
        @frames = []
        @frame_bytes = 0
        @streams = []
        @timers = []
        @logger = ::ActionCable.server.logger
      end

      # Runs the call. `echo` and `reconnect` can still change the answer.
      def answer
        guard { @command == "connect" ? connect : resume }
        @answer[:frames] = @frames if @frames.any?
        @answer.delete(:echoes) unless @answer[:streams]
        reconnect if @is_stale || @variables.stale?
        @answer
      ensure
        @frames.freeze
      end

      # Whether the call has started this stream, to which the node subscribes after the answer.
      def starts?(stream)
        return false if @command == "connect" || @streams.include?(stream)

        (@frames.frozen? ? @answer.fetch(:streams, []) : streams).include?(stream)
      end

      def echo(message)
        frame = { identifier: @identifier, message: }
        count(JSON.generate(frame)) unless @frames.frozen?
        (@answer[:echoes] ||= []) << frame
      end

      def reconnect
        return unless alive?

        frame = { type: "disconnect", reason: "server_restart", reconnect: true }
        @answer.update(frames: [*@frames, frame], close: true)
      end

      # These methods are for Action Cable.

      def protocol = "actioncable-v1-json"
      def alive? = !@answer[:close]
      def close(*) = @answer[:close] = true
      def unsubscribe(*) = nil
      def subscribe(*) = Cable.unsupported!("pubsub.subscribe", "use stream_from")
      def perform_work(*) = Cable.unsupported!("perform_work", "broadcast from a job")
      def broadcast(...) = ::ActionCable.server.pubsub.broadcast(...)
      def inspect = "#<#{self.class}>"

      def transmit(frame)
        Cable.unsupported!("transmit from a thread", "broadcast to a stream") if @frames.frozen?
        return unless alive?

        text = frame.is_a?(String) ? frame : ::ActiveSupport::JSON.encode(frame)
        count(text)
        frame = JSON.parse(text)
        status = STATUSES[frame["type"]] if frame.is_a?(Hash)
        status ? @answer[:status] = status : @frames << frame
      end
      alias raw_transmit transmit

      # Most calls after `connect` need no request, and skip the middleware.
      def env = @env ||= Request.env(@request_env).then { Request.pass(_1) || _1 }

      def request = @request ||= ::ActionDispatch::Request.new(env)

      # These methods are for the overrides.

      def failed!
        @answer[:status] = "failed"
        # Otherwise a timer would fail for as long as the page is open.
        mark_stale if @variables.deleted_record? && !leaving?
      end

      def begin_subscription(channel) = @variables.note_initial(@new_channel = channel)

      def start_timers(channel)
        Cable.unsupported!("a restart of timers", "let them check a flag") unless subscribing?
        @timers = periods(channel)
      end

      def stop_timers = @timers = []

      private

      def classes = Cable.classes
      def subscribing? = @command == "subscribe"
      def leaving? = %w[unsubscribe disconnect].include?(@command)
      def channel = @channels&.fetch(@identifier, nil)
      def mark_stale = @is_stale = true
      def streams = channel ? channel.send(:streams).keys : []
      def periods(channel) = channel.class.periodic_timers.map { (_2[:every].to_f * 1000).ceil }

      def count(frame)
        if @frame_bytes + frame.bytesize > FRAME_BYTES_MAX
          Cable.unsupported!("transmit of over 512 KiB in a call", "let the page fetch the data")
        end
        @frame_bytes += frame.bytesize
      end

      def guard
        yield
        true
      rescue Exception => e # rubocop:disable Lint/RescueException
        report(e)
        false
      end

      def report(error)
        failed!
        return Cable.report(error, logger) unless error.is_a?(State::Stale)

        mark_stale
        logger.warn("waxwing: #{error.message}")
      end

      # Runs the block like a thread of Action Cable, with the application's callbacks for those.
      def work(&) = guard { Socket.worker.work(@connection, &) }

      def connect
        @request_env = Request.of_call(@call, @port)
        return reject_socket("the page's token has expired") unless @request_env

        @env = Request.pass(Request.env(@request_env))
        return reject_socket("a middleware has answered") unless @env

        server = ::ActionCable.server
        build(server.config.log_tags.map { log_tag(_1) })
        is_allowed = server.try(:allow_request_origin?, env)
        unless is_allowed.nil? ? @connection.send(:allow_request_origin?) : is_allowed
          return reject_socket("add its origin to config.action_cable.allowed_request_origins")
        end

        work { @connection.send(:handle_open) }
        return if @answer[:status] == "ok" && guard { accept }

        status = alive? ? "failed" : "rejected"
        work { @connection.send(:handle_close) }
        @answer = { status: }
      end

      def log_tag(tag) = tag.respond_to?(:call) ? tag.call(request) : tag.to_s.camelize

      def reject_socket(reason)
        logger.warn("waxwing: a socket is refused: #{reason}")
        transmit(type: "disconnect", reason: "invalid_request", reconnect: true)
        @answer[:status] = "rejected"
      end

      def accept
        is_identified = @connection.connection_identifier.present?
        save_connection { raise _1 }
        @answer.update(streams: is_identified ? [@connection.send(:internal_channel)] : [],
                       leave: classes.disconnect?, checks_turbo: classes.checks_turbo?)
      end

      def build(tags)
        is_separate = ::ActionCable::Server.const_defined?(:Socket, false) # since Rails 8.2
        home = is_separate ? ::ActionCable::Server : ::ActionCable::Connection
        @logger = home::TaggedLoggerProxy.new(@logger, tags:)
        @connection = classes.connection.allocate
        @connection.instance_variable_set(:@_waxwing, self)
        @connection.extend(classes.overrides)
        socket_or_env = is_separate ? self : @env || @request_env
        @connection.send(:initialize, ::ActionCable.server, socket_or_env)
        @connection.instance_variable_set(:@websocket, self) unless is_separate
        @channels = @connection.subscriptions.extend(Overrides::Subscriptions).send(:subscriptions)
        @variables.note_initial(@connection)
      end

      def resume
        @old_connection = State.decrypt(@call["connection"], "the connection")
        @request_env, tags, variables = @old_connection
        build(tags)
        @variables.restore_connection(@connection, variables)
        return disconnect if @command == "disconnect"
        return unless subscribing? || prepare(@identifier, @call["state"])

        work { @command == "tick" ? tick : command }
        save_channel unless leaving?
        save_connection { report(_1) }
      end

      def command
        payload = @call.slice("command", "identifier", "data")
        if @connection.respond_to?(:handle_channel_command) # since Rails 7.1
          @connection.handle_channel_command(payload)
        else
          @connection.subscriptions.execute_command(payload)
        end
      end

      def tick
        channel = @channels[@identifier]
        return @answer[:timers] = [] if @timers.empty?
        raise State::Stale, "#{channel.class} has other timers" unless @timers == periods(channel)

        channel.instance_exec(&channel.class.periodic_timers.fetch(@call["timer"]).first)
      end

      # One failing channel must not keep the others from leaving.
      def disconnect
        Array(@call["subscriptions"]).each do |it|
          work do
            next unless prepare(it["identifier"], it["state"])

            @connection.subscriptions.remove_subscription(@channels[it["identifier"]])
          end
        end
        @channels.clear
        work { @connection.send(:handle_close) }
      end

      # The channel loads its records inside `around_command`, which may select their database.
      def prepare(identifier, state)
        unless state
          logger.error("waxwing: #{@command} is ignored, because its subscription has failed")
          failed!
          return false
        end
        @old_channel = State.decrypt(state, identifier)
        name, @streams, @timers, variables = @old_channel
        type = name.safe_constantize or raise State::Stale, "#{name} no longer exists"
        @channels.default_proc = proc do
          params = ::ActiveSupport::JSON.decode(identifier).with_indifferent_access
          channel = type.new(@connection, identifier, params)
          @variables.note_initial(channel)
          @variables.restore(channel, variables)
          @streams.each { channel.send(:streams)[_1] = [] }
          @channels[identifier] = channel
        end
      end

      def save_channel
        # Rails sends no rejection if `unsubscribed` fails.
        return @answer[:status] = "rejected" if @new_channel&.send(:subscription_rejected?)
        return unless channel

        is_saved = guard do
          variables = @variables.of_channel(channel, @old_channel&.last) do |error|
            subscribing? ? raise(error) : report(error)
          end
          state = [channel.class.name, streams, @timers, variables]
          @answer[:state] = State.encrypt(state, @identifier) unless state == @old_channel
        end
        return subscribing? ? reject_channel : mark_stale unless is_saved

        @answer[:streams] = streams unless streams == @streams
        @answer[:timers] = @timers unless @timers == (@old_channel&.at(2) || [])
        @answer[:leave] = classes.unsubscribe?(channel.class) if subscribing?
      end

      # The page would repeat an unconfirmed subscription twice a second, with the same error.
      def reject_channel
        work { channel.unsubscribe_from_channel }
        @answer[:status] = "rejected"
      end

      def save_connection(&)
        variables = @variables.of_connection(@connection, @old_connection&.last, &)
        state = [@request_env, logger.tags.map(&:to_s), variables]
        return if state == @old_connection

        @answer[:connection] = State.encrypt(state, "the connection")
      end
    end
  end
end
