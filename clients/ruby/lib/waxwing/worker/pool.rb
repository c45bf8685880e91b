# frozen_string_literal: true

require_relative "child"

module Waxwing
  class Worker
    # Gives jobs to children, stops jobs, and replaces the children that die or are stuck.
    #
    # Invariant: the end of a child uses an attempt only of the job that has caused it. If that job
    # is unknown, each runs again in a child of its own, with the same ticket.
    class Pool
      # A result waits for those of jobs up to this age, so that they share a request.
      YOUNG_SECONDS = 0.05
      # It waits in steps of this length, until three in a row bring no result.
      GATHER_SECONDS = 0.001
      REASONS = { lost: "was cancelled, or has lost its ticket",
                  timeout: "has passed the worker's timeout",
                  shutdown: "returns to its queue, because the grace period is over" }.freeze

      def initialize(routes, threads:, processes:, grace:, timeout:, log:)
        @routes = routes
        @threads = threads
        @processes = processes
        @grace = grace
        @timeout = timeout
        @log = log
        @children = []
        @waiting = []
        @woken, @wake = IO.pipe
        @check_at = @fork_at = 0
      end

      # A proc with which another thread ends `wait`.
      def waker = -> { @wake.write_nonblock(".", exception: false) }

      # Waits a moment for results.
      def wait
        living = @children.reject(&:ended?)
        readable, writable = IO.select([@woken, *living], living.select(&:unsent?), nil,
                                       living.size < @children.size ? 0.005 : CHECK_SECONDS)
        writable&.each(&:flush)
        @woken.read_nonblock(64) if readable&.delete(@woken)
        gather(living) if readable&.count(&:read)&.positive?
      end

      def add(jobs) = @waiting.concat(jobs)

      # How many more jobs can start.
      def room
        return 0 unless @children.any? { _1.open? && _1.heard_at }

        (@threads * @processes) - running - @waiting.size
      end

      # `stop_at` is the end of the grace period.
      def tend(stop_at)
        now = Clock.now
        shut_down(stop_at - now) if stop_at < NEVER && !@is_stopping
        if now > @check_at || @children.any?(&:ended?)
          @check_at = now + CHECK_SECONDS
          @children.dup.each { check(_1, now, stop_at) }
          (@processes - @children.count(&:open?)).times { start(@threads) } unless @is_stopping
        end
        dispatch(now) unless @waiting.empty?
      end

      # Lets idle children run their `at_exit` blocks, and kills the others.
      def close
        @is_stopping = true
        @children.each do |child|
          child.kill unless child.jobs.empty?
          child.jobs.clear
          child.retires = true
        end
        deadline = Clock.now + (2 * RETURN_SECONDS)
        until @children.empty? || Clock.now > deadline
          @children.dup.each { check(_1, Clock.now, NEVER) }
          wait unless @children.empty?
        end
        [*@children, @woken, @wake].each(&:close)
      end

      private

      def running = @children.sum { _1.jobs.size }

      def shut_down(seconds)
        @is_stopping = true
        @children.each { _1.tell(:shutdown) }
        return if running.zero?

        @log.call("the worker stops, and its running jobs (#{running}) have #{seconds.round} s; " \
                  "a second signal hands them back now")
      end

      def gather(children)
        misses = 0
        while misses < 3 && young_jobs?(Clock.now - YOUNG_SECONDS)
          sleep(GATHER_SECONDS)
          misses = children.count(&:read).zero? ? misses + 1 : 0
        end
      end

      def young_jobs?(since) = @children.any? { |it| it.jobs.values.any? { _1.started_at > since } }

      def start(threads)
        return if Clock.now < @fork_at

        child = Child.new(@children) { Runner.new(@routes, _1, @log).run(threads) }
        child.tap { @children << child }
      rescue SystemCallError => e
        @log.call("can't fork a process for jobs: #{e.message}")
        @fork_at = Clock.now + PAUSE_SECONDS
        nil
      end

      def dispatch(now)
        open = @children.select { _1.open? && _1.heard_at }
        # A job whose ticket has expired can return while its earlier attempt runs.
        ids = @children.flat_map { _1.jobs.values }.to_h { [_1.id, true] }
        rows = {}
        @waiting.reject! do |job|
          next job.give_up if job.reason || @is_stopping
          next if ids[job.id]

          child = job.suspect? ? own_child(job, now) : open.min_by { _1.jobs.size }
          next unless child && child.jobs.size < @threads

          job.started_at = now
          ids[job.id] = child.jobs[job.ticket] = job
          (rows[child] ||= []) << job.row
        end
        rows.each { |child, list| child.tell(:jobs, *list) }
      end

      # Suspects start one after the other, because memory may have run out.
      def own_child(job, now)
        return if @children.any? { _1.alone && !_1.jobs.empty? && now < _1.forked_at + 1 }

        start(1)&.tap { _1.alone = job }
      end

      def check(child, now, stop_at)
        status = child.reap
        return bury(child, status, now) if status

        child.jobs.each_value { check_job(child, _1, now, stop_at) }
        if child.jobs.empty? && (child.retires || child.alone)
          child.tell(:exit) unless child.exit_by
          child.kill if now > (child.exit_by ||= now + RETURN_SECONDS)
        elsif child.ended?
          child.kill
        else
          check_stuck(child, now)
        end
      end

      def check_job(child, job, now, stop_at)
        job.reason ||= :timeout if now > job.started_at + @timeout
        job.reason ||= :shutdown if now > stop_at
        return if !job.reason || job.interrupted

        unless job.interrupt_at
          @log.call("#{job} #{REASONS.fetch(job.reason)}")
          child.tell(:stop, job.ticket, job.reason)
          job.interrupt_at = [now + RETURN_SECONDS, stop_at].min
        end
        return if now < job.interrupt_at

        # An interrupt can leave a lock or a connection in a bad state, so the child is replaced.
        job.interrupted = child.retires = true
        child.tell(:interrupt, job.ticket)
        @log.call("#{job} is interrupted, and process #{child.pid} gets no more jobs")
      end

      # The neighbours of a stuck job may finish, unless it holds Ruby's lock and they can't run.
      def check_stuck(child, now)
        jobs = child.jobs.values
        stuck = jobs.select { _1.interrupted && now > _1.interrupt_at + RETURN_SECONDS }
        child.tell(:ping) if jobs.any?(&:reason) && !child.unsent?
        return if stuck.empty? || child.killed

        silence = now - [child.heard_at || 0, stuck.map(&:interrupt_at).min].max
        return unless stuck.size == jobs.size || silence > [@grace, RETURN_SECONDS].max

        child.killed = silence > RETURN_SECONDS / 2 ? :blocked : :stuck
        child.kill
      end

      def bury(child, status, now)
        child.kill
        nil while child.read
        @children.delete(child).close
        @fork_at = now + PAUSE_SECONDS unless child.heard_at
        return if child.exit_by

        cause = child.killed ? "was killed, because a job does not stop" : "has ended: #{status}"
        jobs = child.jobs.values
        @log.call("process #{child.pid} with #{jobs.empty? ? 'no job' : jobs.join(', ')} #{cause}")
        jobs.each { settle(_1, child, cause) }
      end

      def settle(job, child, cause)
        # In a blocked child, the neighbours of the culprit also miss their timeouts.
        is_certain = child.jobs.size == 1 || child.killed == :stuck
        if job.reason && (job.reason != :timeout || is_certain)
          job.give_up
        elsif is_certain && child.heard_at
          job.answer(status: "error", error: "the job's process #{cause}", crashed: true)
        else
          job.reason = job.interrupt_at = job.interrupted = nil
          job.row["alone"] = true
          @waiting << job
        end
      end
    end
  end
end
