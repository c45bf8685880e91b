# frozen_string_literal: true

require "io/wait"
require_relative "faults"

module Waxwing
  # The open connections of a client. A request takes one for itself, so threads can share them.
  #
  # Invariant: a forked process neither uses nor closes the connections of its parent.
  class Connections
    # A proxy may close an idle connection long before the node does.
    IDLE_SECONDS_MAX = 5

    # Net::HTTP also connects again inside a request. Nothing was sent if that fails.
    class Connection < Net::HTTP
      attr_accessor :tls

      # Whether the node has closed this idle connection. Net::HTTP raises an error for that if the
      # node was killed, which would look like a lost answer.
      def ended? = started? && (@socket.closed? || @socket.io.to_io.wait_readable(0))

      # Ends the connection for the node, even if a forked process has a copy of the socket.
      def cut
        @socket.io.to_io.shutdown(:WR) unless @socket.closed?
      ensure
        finish
      end

      private

      def connect
        tls&.call&.each { |name, value| public_send("#{name}=", value) }
        super
      rescue *Faults::OF_NETWORK => e
        raise Unreached, e
      end
    end

    # A request that knows whether a node can have received all of it.
    class Request < Net::HTTPGenericRequest
      def sent? = @sent

      def exec(...)
        super
        @sent = true
      rescue Errno::EPIPE, Errno::ECONNRESET, OpenSSL::SSL::SSLError
        nil # If a body is too long, the node answers before it has read all of it.
      end
    end

    def initialize(settings)
      @settings = settings
      @lock = Mutex.new
    end

    # Sends a request, with the seconds for connecting and sending, and for the answer.
    def request(address, request, seconds, answer_seconds)
      connection = @lock.synchronize { idle[address].pop } || create(address)
      finish(connection) if connection.ended?
      connection.open_timeout = connection.write_timeout = seconds
      connection.read_timeout = answer_seconds
      connection.start unless connection.started?
      response = connection.request(request)
      @lock.synchronize { idle[address] << connection }
      response
    ensure
      finish(connection, :cut) unless response
    end

    def close
      @lock.synchronize { idle.values.flatten.tap { idle.clear } }.each { finish(_1) }
    end

    private

    def idle
      @idle = Hash.new { |all, address| all[address] = [] } unless @process == Process.pid
      @process = Process.pid
      @idle
    end

    def create(address)
      name = (@settings.certificate_name if address.secure)
      # With nil, variables such as http_proxy don't apply.
      connection = Connection.new(name || address.host, address.port, nil)
      connection.ipaddr = address.host if name
      connection.use_ssl = address.secure
      connection.tls = @settings.method(:tls) if address.secure
      connection.keep_alive_timeout = IDLE_SECONDS_MAX
      connection.max_retries = 0
      connection
    end

    def finish(connection, how = :finish)
      connection.public_send(how) if connection&.started?
    rescue *Faults::OF_NETWORK
      nil
    end
  end
  private_constant :Connections
end
