# frozen_string_literal: true

require_relative "cable/classes"
require_relative "cable/request"
require_relative "cable/setup"
require_relative "cable/socket"
require_relative "executor"

module Waxwing
  # Runs the application's classes of Action Cable for the sockets that nodes hold.
  module Cable
    # The calls of one request.
    #
    # Invariant: each call gets an answer, because the node would repeat all calls of the request.
    class Batch
      # After this, the node queues the other calls again, and Puma's thread serves pages. Actions
      # have their own time, so that other calls don't displace them.
      SECONDS_MAX = 0.05
      BYTES_MAX = 256 << 10
      # The most bytes that broadcasts add to the answers of earlier calls.
      ECHO_BYTES_MAX = 128 << 10
      # Many pages connect or leave at once. One of Puma's threads stays free for pages and actions.
      THREADS = SizedQueue.new([ENV.fetch("RAILS_MAX_THREADS", "3").to_i - 1, 1].max)

      def self.current = Thread.current[:waxwing_batch]

      def initialize(env)
        @port = env["HTTP_HOST"].to_s[/:\d+\z/]
        @is_puma = env.key?("puma.socket")
        @bytes = @echo_bytes = 0
        @sockets = []
        @seconds = Hash.new(0.0)
      end

      def answer(call)
        return { status: "ok" } if call["command"] == "probe"

        is_action = call["command"] == "message"
        is_full = @seconds[is_action] > SECONDS_MAX || @bytes > BYTES_MAX
        return again if is_full || !(is_action || take_thread)

        began = now
        Thread.current[:waxwing_batch] = self
        @sockets << Socket.new(call, @port)
        Executor.wrap { @sockets.last.answer }.tap { @bytes += Codec.dump(_1).bytesize }
      rescue Exception => e # rubocop:disable Lint/RescueException
        Cable.report(e)
        { status: "failed" }
      ensure
        Thread.current[:waxwing_batch] = nil
        @seconds[is_action] += now - began if began
      end

      # Puma 6 lets a thread wait for the next request of an open connection, ahead of all pages.
      def headers = @is_busy && @is_puma ? { "connection" => "close" } : {}

      # Call this after the last answer.
      def finish
        THREADS.pop if @has_thread
      end

      # The node subscribes after the last call, so it would miss a broadcast to a new stream.
      def broadcasted(event)
        stream, message, coder = event.values_at(:broadcasting, :message, :coder)
        sockets = @sockets.select { _1.starts?(stream) }
        return if sockets.empty? || event[:exception]

        text = coder ? coder.encode(message) : message
        message = Codec.plain(JSON.parse(text), 0)
        sockets.each do |socket|
          next socket.echo(message) if socket == @sockets.last

          @echo_bytes += text.bytesize + socket.identifier.bytesize
          @echo_bytes > ECHO_BYTES_MAX ? socket.reconnect : socket.echo(message)
        end
      rescue JSON::ParserError, SettingError
        nil
      end

      private

      def again
        @is_busy = true
        { status: "again" }
      end

      def take_thread
        @has_thread ||= !THREADS.push(true, true).nil?
      rescue ThreadError
        false
      end

      def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
    end

    class << self
      # Whether the application has code in its connection class, or a channel class.
      def classes? = !classes.first_with_code.nil?

      # Whether the application's code decides who may receive Turbo's streams.
      def checked? = classes.checked?

      # The application's classes, since the last reload.
      def classes = @classes ||= Classes.new

      def forget_classes = @classes = nil

      def report(error, logger = ::Rails.logger)
        logger.error("waxwing: #{error.class}: #{error.message}\n" \
                     "#{Array(error.backtrace).first(10).join("\n")}")
        ::Rails.try(:error)&.report(error, handled: false)
      end

      # Raises the error for code that needs the socket in Rails' process.
      def unsupported!(subject, advice)
        raise Error.new("#{subject} can't work, because the nodes hold the sockets",
                        code: "unsupported", hint: advice)
      end
    end
  end
end
