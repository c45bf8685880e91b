# frozen_string_literal: true

require_relative "overrides"
require_relative "state"

module Waxwing
  module Cable
    # A node's socket during one call. It builds the connection and the channel from their state,
    # lets Rails run the command, and collects the answer. Rails uses it as its WebSocket.
    #
    # Invariants: no action runs without the state of a subscription. A state that no longer fits
    # the application closes the socket, so that the page's next one runs the checks again.
    class Socket
      # The variables that Rails sets again in each call.
      OF_CONNECTION = %i[@_waxwing @_internal_subscriptions @coder @env @logger @message_buffer
                         @protocol @request @server @socket @subscriptions @websocket
                         @worker_pool].freeze
      OF_CHANNEL = %i[@_streams @active_periodic_timers @connection @identifier @parameter_filter
                      @params @defer_subscription_confirmation_counter
                      @subscription_confirmation_claimed].freeze
      # The frames that the node sends, each with the status that requests it.
      STATUSES = { "welcome" => "ok", "confirm_subscription" => "ok",
                   "reject_subscription" => "rejected" }.freeze
      # Nodes read 1 MiB of a request's answers.
      FRAME_BYTES_MAX = 512 << 10

      def self.current = Thread.current[:waxwing_socket]

      def self.worker = @worker ||= ::ActionCable::Server::Worker.new(max_size: 1)

      attr_reader :logger

      def initialize(call, port)
        @call = call
        @port = port
        @command, @identifier = call.values_at("command", "identifier")
        @state = State.new
        @answer = { status: %w[connect subscribe].include?(@command) ? "failed" : "ok" }
        @frames = []
        @frame_bytes = 0
        @unloaded = {}
        @initial = {}.compare_by_identity
        @streams = []
        @timers = []
        @logger = ::ActionCable.server.logger
      end

      def answer
        Thread.current[:waxwing_socket] = self
        guard { @command == "connect" ? connect : resume }
        if @is_stale && !@answer[:close]
          @frames << { type: "disconnect", reason: "server_restart", reconnect: true }
          close
        end
        @frames.empty? ? @answer : @answer.merge(frames: @frames)
      ensure
        @frames.freeze
        Thread.current[:waxwing_socket] = nil
      end

      # These methods are for Action Cable.

      def protocol = "actioncable-v1-json"
      def alive? = !@answer[:close]
      def close(*) = @answer[:close] = true
      def unsubscribe(*) = nil
      def subscribe(*) = Cable.refuse("pubsub.subscribe", "use stream_from")
      def perform_work(*) = Cable.refuse("perform_work", "broadcast from a job")
      def broadcast(...) = ::ActionCable.server.pubsub.broadcast(...)
      def inspect = "#<#{self.class}>"

      def transmit(frame)
        Cable.refuse("transmit from a thread", "broadcast to a stream") if @frames.frozen?
        return unless alive?

        text = frame.is_a?(String) ? frame : ::ActiveSupport::JSON.encode(frame)
        if @frame_bytes + text.bytesize > FRAME_BYTES_MAX
          Cable.refuse("transmit with over 512 KiB in one call", "let the page fetch the data")
        end
        @frame_bytes += text.bytesize
        frame = JSON.parse(text)
        status = STATUSES[frame["type"]] if frame.is_a?(Hash)
        status ? @answer[:status] = status : @frames << frame
      end
      alias raw_transmit transmit

      # Most calls after `connect` need no request, and skip the middleware.
      def env = @env ||= Request.env(@texts).then { Request.pass(_1) || _1 }

      def request = @request ||= ::ActionDispatch::Request.new(env)

      # These methods are for the overrides.

      def failed!
        @answer[:status] = "failed"
        # Otherwise a timer would fail for as long as the page is open.
        stale if @state.deleted? && !leaving?
      end

      # Sets those of the connection's variables that have records, and that it still lacks.
      def load(names)
        (names.include?(:all) ? @unloaded.keys : names.map(&:to_s)).each do |name|
          packed = @unloaded.delete(name) or next
          begin
            restore(@connection, name, packed)
            next if leaving? || !@state.deleted?(packed)

            stale!("the record in #{name} is deleted") if identifier?(name)
          rescue StandardError
            # The next call needs the record, also if the database has failed in this one.
            @unloaded[name] = packed unless @connection.instance_variable_defined?(name)
            raise
          end
        end
      end

      # `initialize` runs in each call, so its objects need no packing.
      def note_initial(object)
        @newest = object
        object.instance_variables.each { @initial[object.instance_variable_get(_1)] = true }
      end

      def start_timers(channel)
        Cable.refuse("a restart of timers", "let the timer check a variable") unless subscribing?
        @timers = periods(channel)
      end

      def stop_timers = @timers = []

      # The node subscribes after the call, so it would miss a broadcast to a new stream.
      def broadcasted(event)
        stream, message, coder = event.values_at(:broadcasting, :message, :coder)
        return if event[:exception] || !(streams - @streams).include?(stream)

        message = JSON.parse(coder ? coder.encode(message) : message)
        transmit(identifier: @identifier, message:)
      rescue JSON::ParserError
        nil
      end

      private

      def classes = Cable.classes
      def subscribing? = @command == "subscribe"
      def leaving? = %w[unsubscribe disconnect].include?(@command)
      def identifier?(name) = @connection.identifiers.any? { name == "@#{_1}" }
      def channel = @channels&.fetch(@identifier, nil)
      def rejected? = @newest != @connection && @newest.send(:subscription_rejected?)
      def streams = channel ? channel.send(:streams).keys : []
      def periods(channel) = channel.class.periodic_timers.map { (_2[:every].to_f * 1000).ceil }

      def guard
        yield
        true
      rescue Exception => e # rubocop:disable Lint/RescueException
        failed!
        stale if e.is_a?(State::Stale)
        e.is_a?(State::Stale) ? logger.warn("waxwing: #{e.message}") : Cable.report(e, logger)
        false
      end

      # Runs the block like a thread of Action Cable, with the application's callbacks for those.
      def work(&) = guard { Socket.worker.work(@connection, &) }

      def stale = @is_stale = true

      def stale!(reason)
        stale
        raise State::Stale, reason
      end

      def connect
        return refuse("the page's token has expired") unless (@texts = Request.texts(@call, @port))
        return refuse("a middleware has answered") unless (@env = Request.pass(Request.env(@texts)))

        server = ::ActionCable.server
        build(server.config.log_tags.map { log_tag(_1) })
        is_allowed = server.try(:allow_request_origin?, env)
        unless is_allowed.nil? ? @connection.send(:allow_request_origin?) : is_allowed
          return refuse("add its origin to config.action_cable.allowed_request_origins")
        end

        work { @connection.send(:handle_open) }
        return if @answer[:status] == "ok" && guard { accept }

        status = alive? ? "failed" : "rejected"
        work { @connection.send(:handle_close) }
        @answer = { status: }
      end

      def log_tag(tag) = tag.respond_to?(:call) ? tag.call(request) : tag.to_s.camelize

      def refuse(reason)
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
        @connection.send(:initialize, ::ActionCable.server, is_separate ? self : @env || @texts)
        @connection.instance_variable_set(:@websocket, self) unless is_separate
        @channels = @connection.subscriptions.extend(Overrides::Subscriptions).send(:subscriptions)
        note_initial(@connection)
      end

      def resume
        @old_connection = @state.decrypt(@call["connection"], "the connection")
        @texts, tags, variables = @old_connection
        build(tags)
        lazy, plain = variables.partition { State.records?(_2) }
        plain.each { restore(@connection, _1, _2) }
        @unloaded = lazy.to_h
        return disconnect if @command == "disconnect"
        return unless subscribing? || prepare(@identifier, @call["state"])

        work { @command == "tick" ? tick : command }
        save_channel unless leaving?
        save_connection { Cable.report(_1, logger) }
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

        stale!("the timers of #{channel.class} have changed") unless @timers == periods(channel)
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
        @old_channel = @state.decrypt(state, identifier)
        name, @streams, @timers, variables = @old_channel
        type = name.safe_constantize or stale!("#{name} no longer exists")
        @channels.default_proc = proc do
          channel = type.new(@connection, identifier, params(identifier))
          note_initial(channel)
          variables.each { restore(channel, _1, _2) }
          @streams.each { channel.send(:streams)[_1] = [] }
          @channels[identifier] = channel
        end
      end

      def params(identifier) = ::ActiveSupport::JSON.decode(identifier).with_indifferent_access

      def restore(object, name, packed)
        object.instance_variable_set(name, @state.unpack(packed))
      rescue State::Stale, NameError, *"ActiveJob::DeserializationError".safe_constantize => e
        stale!("#{name} of #{object.class}: #{e.message}") unless leaving?
        object.instance_variable_set(name, nil)
      end

      def save_channel
        # Rails sends no rejection if `unsubscribed` fails.
        return @answer[:status] = "rejected" if subscribing? && rejected?
        return unless channel

        is_saved = guard do
          changed = channel.params == params(@identifier) ? [] : [:@params]
          variables = pack(channel, OF_CHANNEL - changed, @old_channel&.last) do |error|
            subscribing? ? raise(error) : Cable.report(error, logger)
          end
          state = [channel.class.name, streams, @timers, variables]
          @answer[:state] = @state.encrypt(state, @identifier) unless state == @old_channel
        end
        return subscribing? ? work { channel.unsubscribe_from_channel } : stale unless is_saved

        @answer[:streams] = streams unless streams == @streams
        @answer[:timers] = @timers unless @timers == (@old_channel&.at(2) || [])
        @answer[:leave] = classes.unsubscribe?(channel.class) if subscribing?
      end

      def save_connection(&)
        variables = pack(@connection, OF_CONNECTION + @unloaded.keys.map(&:to_sym),
                         @old_connection&.last, &)
        state = [@texts, logger.tags.map(&:to_s), variables.merge(@unloaded)]
        return if state == @old_connection

        @answer[:connection] = @state.encrypt(state, "the connection")
      end

      # Yields an error for each variable that can't be packed. Such a variable keeps its old value.
      def pack(object, skipped, old)
        (object.instance_variables - skipped).each_with_object({}) do |name, packed|
          value = object.instance_variable_get(name)
          packed[name.name] = @state.pack(value)
        rescue TypeError => e
          next if @initial.key?(value)

          failed!
          packed.update(old.slice(name.name)) if old
          yield Error.new("#{name} of #{object.class} has #{e.message}, which nodes can't keep " \
                          "between calls", code: "unsupported", hint: State::ADVICE)
        end
      end
    end
  end
end
