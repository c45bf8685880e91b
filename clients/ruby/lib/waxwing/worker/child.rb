# frozen_string_literal: true

require "fcntl"
require "socket"
require_relative "runner"

module Waxwing
  class Worker
    # The supervisor's end of a child process. No method waits for a child that runs.
    #
    # Invariant: the child's process group ends with the child, and with the supervisor.
    class Child
      # Linux's numbers, which Fcntl lacks.
      HAS_SIGNAL_PIPES = RUBY_PLATFORM.match?(/\A(x86_64|aarch64)-linux/)
      F_SETOWN = 8
      F_SETSIG = 10
      O_ASYNC = 0x2000

      # `jobs` maps tickets to jobs. `heard_at` is nil until the child has started.
      attr_reader :pid, :jobs, :forked_at, :heard_at, :to_io
      # A child that retires gets no more jobs. `alone` is the suspect for which it was forked.
      attr_accessor :retires, :alone, :exit_by, :killed

      # Forks a process that runs the block with its socket. It closes the files of `siblings`.
      def initialize(siblings)
        @to_io, socket = UNIXSocket.pair.each(&:binmode)
        lifeline, @lifeline = IO.pipe
        @pid = fork do
          Process.setsid # A terminal would suspend a background group that reads from it.
          [self, *siblings].each(&:close)
          die_with(lifeline) if HAS_SIGNAL_PIPES
          yield socket
        end
        @jobs = {}
        @input = "".b
        @output = "".b
        @forked_at = Clock.now
      ensure
        [socket, lifeline].each { _1&.close }
        close unless @pid
      end

      def open? = !(retires || alone || ended?)

      def ended? = @has_ended

      def unsent? = !@output.empty?

      def tell(*message)
        data = Marshal.dump(message)
        @output << [data.bytesize].pack("N") << data
        flush
      end

      def flush
        count = @to_io.write_nonblock(@output, exception: false)
        @output = @output.byteslice(count..) if count.is_a?(Integer)
      rescue SystemCallError
        @output.clear
      end

      # Gives the jobs their results, and returns whether anything has arrived.
      def read
        data = @to_io.read_nonblock(1 << 16, @buffer ||= "".b, exception: false) or raise EOFError
        return false if data == :wait_readable

        @heard_at = Clock.now
        *lines, @input = @input.split("\n", -1) if (@input << data) && data.include?("\n")
        lines&.each { accept(_1) }
        true
      rescue EOFError, SystemCallError
        @has_ended = true
        false
      end

      def kill
        [-pid, *(pid unless @status)].each do |target|
          Process.kill("KILL", target)
        rescue Errno::ESRCH, Errno::EPERM
          nil
        end
      end

      # Returns how the process has ended, or nil. A fork of a job can keep its socket open.
      def reap
        @status = Process.wait2(pid, Process::WNOHANG)&.last&.to_s&.delete_prefix("pid #{pid} ")
      rescue Errno::ECHILD
        @status = "unknown"
      end

      def close = [@to_io, @lifeline].each { _1&.close }

      private

      def accept(line)
        self.retires = true if line.start_with?("-")
        ticket, result = line.force_encoding(Encoding::UTF_8)[1..].split(" ", 2)
        jobs.delete(ticket)&.result = result
      end

      # The kernel kills the group when the other end closes, even if a job holds Ruby's lock.
      def die_with(pipe)
        pipe.fcntl(F_SETOWN, -Process.pid)
        pipe.fcntl(F_SETSIG, Signal.list["KILL"])
        pipe.fcntl(Fcntl::F_SETFL, O_ASYNC)
      rescue SystemCallError
        nil # The runner still notices the end of its socket.
      end
    end
  end
end
