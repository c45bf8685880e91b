# frozen_string_literal: true

require_relative "job"

module Waxwing
  class Worker
    # Runs in a child: it receives the supervisor's messages, and runs the jobs in threads.
    #
    # Each line to the supervisor is "+", or "-" if this process stops, and then a job's ticket, a
    # space and its result. A line without a job is a sign of life.
    #
    # Invariant: Stopped is raised only inside the job that it is meant for.
    class Runner
      DONE = { status: "done" }.freeze
      MASKED = { Stopped => :never }.freeze
      UNMASKED = { Stopped => :immediate }.freeze

      def initialize(routes, socket, log)
        @routes = routes
        @socket = socket
        @log = log
        @jobs = {}
        @threads = {}
        @ready = Queue.new
        @lock = Mutex.new
        @write_lock = Mutex.new
      end

      # Returns when the supervisor has no more use for this process.
      def run(threads)
        trap_signals(Process.pid)
        $stdout.sync = true
        threads.times { start_thread }
        write
        loop do
          type, *values = read
          case type
          when :jobs then values.each { @ready << (@jobs[_1["ticket"]] = Job.new(_1)) }
          when :stop then @jobs[values.first]&.reason = values.last
          when :interrupt then @lock.synchronize { @threads[values.first]&.raise(Stopped) }
          when :shutdown then Waxwing.stop!
          when :ping then write
          when :exit then break
          end
        end
      end

      private

      # Platforms send SIGTERM to all processes. A process that a job forks ends as usual.
      def trap_signals(pid)
        SIGNALS.each do |name|
          trap(name) { Process.pid == pid ? Waxwing.stop! : raise(SignalException, name) }
        end
      end

      def read
        size = @socket.read(4)&.unpack1("N") or raise EOFError
        Marshal.load(@socket.read(size).to_s) # rubocop:disable Security/MarshalLoad
      rescue IOError, SystemCallError, ArgumentError
        Process.kill("KILL", -Process.pid) # The supervisor has died.
      end

      def write(text = "")
        @write_lock.synchronize { @socket.write("#{Waxwing.stopping? ? '-' : '+'}#{text}\n") }
      end

      def start_thread
        Thread.new { Thread.handle_interrupt(MASKED) { loop { work(@ready.pop) } } }
      end

      def work(job)
        Thread.current.thread_variable_set(:waxwing_job, job)
        @threads[job.ticket] = Thread.current
        Waxwing.stopping? ? job.give_up : attempt(job)
      ensure
        @lock.synchronize { @threads.delete(job.ticket) }
        @jobs.delete(job.ticket)
        Thread.current.thread_variable_set(:waxwing_job, nil)
        discard_interrupt if Thread.pending_interrupt?
        if job.result
          write("#{job.ticket} #{job.result}")
        elsif Thread.main.alive? # The job has called Thread.exit.
          start_thread
          write("#{job.ticket} #{job.answer(status: 'error', error: 'the job ended its thread')}")
        end
      end

      def discard_interrupt
        Thread.handle_interrupt(UNMASKED) { Thread.pass }
      rescue Stopped
        nil
      end

      def attempt(job)
        answer = Thread.handle_interrupt(UNMASKED) { call(job.row) }
        return job.result = %({"id":#{job.id},"ticket":"#{job.ticket}","status":"done"}) if
          answer == DONE
        raise TypeError, "the answer is a #{answer.class}; return a Hash" unless answer.is_a?(Hash)

        log_failure(job, answer) if answer[:error]
        job.answer(answer)
      rescue Stopped
        job.give_up
      rescue Exception => e # rubocop:disable Lint/RescueException -- `exit` must not end the child.
        job.answer(Jobs.failure("error", e).tap { log_failure(job, _1) })
      end

      def log_failure(job, answer)
        is_final = answer[:status].to_s == "failed"
        outcome = is_final ? "has failed" : "has an error in attempt #{job.row['attempt']}"
        @log.call("#{job} #{outcome}: #{answer[:error]}")
      end

      def call(row)
        call = Call.new(type: "job", id: "job_#{row['id']}", namespace: row["namespace"],
                        time: Process.clock_gettime(Process::CLOCK_REALTIME, :millisecond),
                        queue: row["queue"], kind: row["kind"], group: row["group"],
                        attempt: row["attempt"], payload: row["payload"], uid: row["uid"],
                        traceparent: row["traceparent"])
        Tenant.with(call.namespace) { Trace.with(call.traceparent) { @routes.call(call) } }
      end
    end
  end
end
