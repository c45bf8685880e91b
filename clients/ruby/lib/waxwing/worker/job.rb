# frozen_string_literal: true

module Waxwing
  class Worker
    # Seconds that never jump.
    module Clock
      def self.now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
    end

    # A job that the worker has taken, until a node has stored its result.
    class Job
      # The job as the node has sent it.
      attr_reader :row
      # The result as JSON. A job has one only after its code or its process has ended.
      attr_accessor :result
      # Why the job must stop: :lost, :timeout or :shutdown.
      attr_accessor :reason
      # The pool's times. It interrupts a job at `interrupt_at`.
      attr_accessor :started_at, :interrupt_at, :interrupted
      # When the result may be sent, and whether it needs a request of its own.
      attr_accessor :send_at, :refused

      def initialize(row)
        @row = row
        @send_at = 0
      end

      def id = @row["id"]

      def ticket = @row["ticket"]

      def suspect? = @row["alone"]

      def to_s = "job_#{id} (#{@row['kind']})"

      def answer(members) = @result = Codec.dump(members.merge("id" => id, "ticket" => ticket))

      # Ends an attempt that was stopped. Only a timeout uses it up.
      def give_up
        return answer(status: "later", after: 0) unless reason == :timeout

        answer(status: "error", error: "the job has passed the worker's timeout")
      end
    end
  end
end
