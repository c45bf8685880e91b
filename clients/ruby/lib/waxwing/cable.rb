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
      # After this, the node queues the other calls again, and Puma's thread serves pages.
      SECONDS_MAX = 0.05
      BYTES_MAX = 256 << 10

      def initialize(env)
        @port = env["HTTP_HOST"].to_s[/:\d+\z/]
        @bytes = 0
      end

      def answer(call)
        return { status: "ok" } if call["command"] == "probe"

        now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
        @began ||= now
        return { status: "again" } if now - @began > SECONDS_MAX || @bytes > BYTES_MAX

        Executor.wrap { Socket.new(call, @port).answer }.tap { @bytes += Codec.dump(_1).bytesize }
      rescue Exception => e # rubocop:disable Lint/RescueException
        Cable.report(e)
        { status: "failed" }
      end
    end

    class << self
      # Whether the application has code in its connection class, or a channel class.
      def classes? = !classes.name.nil?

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
      def refuse(subject, advice)
        raise Error.new("#{subject} can't work, because the nodes hold the sockets",
                        code: "unsupported", hint: advice)
      end
    end
  end
end
