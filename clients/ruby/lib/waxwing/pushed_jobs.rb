# frozen_string_literal: true

module Waxwing
  # Tracks the pushed jobs of one process. A job continues after its request has timed out, while
  # the nodes stop counting it and push it again.
  #
  # Invariants: a job never runs beside itself, and jobs leave one of Puma's threads to pages.
  class PushedJobs
    # The most answers in each of the two tables.
    ANSWERS_MAX = 10_000
    # A job waits for the thread of another one only if that has started so recently.
    SHORT_SECONDS = 0.25
    # Returns the job without using an attempt.
    LATER = { status: "later", after: 2 }.freeze

    Run = Struct.new(:began, :is_repeated)

    class << self
      # The Puma that serves this thread, or nil.
      def server = (::Puma::Server.current if defined?(::Puma::Server))

      def stopping? = server&.shutting_down? || false
    end

    def initialize
      @lock = Mutex.new
      @ended = ConditionVariable.new
      @running = {}
      # Answers that came too late for their request. The many short jobs must not displace them.
      @late = {}
      # A proxy may have ended the request of any other job.
      @done = {}
    end

    # Returns the answer to a job, from the block if the job has to run. `arrived` is the monotonic
    # time of the request, whose timeout covers all its jobs.
    def answer(call, arrived)
      return yield unless call.uid

      id = [call.namespace, call.id, call.uid]
      known = @lock.synchronize { start(id) }
      return known if known

      begin
        result = yield
      rescue Stopped
        LATER
      ensure
        @lock.synchronize { finish(id, result, call.timeout && now - arrived > call.timeout) }
      end
    end

    private

    # Returns nil after it has registered the job, or the answer to a job that must not start.
    def start(id)
      wait_for_thread
      if (run = @running[id])
        run.is_repeated = true
        return LATER
      end
      known = @done[id] || @late.delete(id)
      return known if known
      return LATER if full? || self.class.stopping?

      @running[id] = Run.new(now, false)
      nil
    end

    def finish(id, result, is_late)
      is_late = @running.delete(id).is_repeated || is_late
      @ended.broadcast
      return unless result.is_a?(Hash)

      status = (result[:status] || result["status"]).to_s
      keep(@done, id, result) if status == "done"
      keep(@late, id, result) if is_late && %w[done failed].include?(status)
    end

    def keep(answers, id, result)
      answers[id] = result
      answers.shift if answers.size > ANSWERS_MAX
    end

    def wait_for_thread
      deadline = now + SHORT_SECONDS
      while full?
        rest = [deadline, @running.values.last.began + SHORT_SECONDS].min - now
        rest.positive? ? @ended.wait(@lock, rest) : break
      end
    end

    def full?
      threads = self.class.server&.max_threads
      threads && @running.size >= [threads.to_i - 1, 1].max
    end

    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  end
  private_constant :PushedJobs
end
