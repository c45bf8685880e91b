# frozen_string_literal: true

require "securerandom"
require "socket"
require_relative "job"

module Waxwing
  class Worker
    # Takes jobs, extends their tickets and stores their results, with POST /v1/work.
    #
    # One thread takes jobs. A busy worker sends its results with these requests. A second thread
    # sends the extensions, and the results that would otherwise wait. A third one sends each large
    # or refused result by itself, so that it delays no extension.
    #
    # Invariant: a ticket is extended until a node has stored its result.
    class Tickets
      WAIT_SECONDS = 20
      EXTEND_SECONDS = 2.0
      WARN_SECONDS = 30
      # The most bytes of results that share a request.
      BATCH_BYTES = 128 << 10
      # Trying again does not help after these errors.
      FINAL = %w[conflict invalid forbidden other_namespace unauthenticated no_database].freeze
      # Nodes of 0.7.0 report a lock timeout as a `conflict` with this text.
      LOCKED = "an open transaction holds"
      # One of the results may have caused these errors.
      BAD_BODY = %w[payload_too_large invalid bad_json].freeze
      PROXY_LIMIT = "the status 413"
      # A worker without queues begins with this take. It fails if "default" is no pull queue.
      PROBE = { queues: ["default"], kinds: [], wait: 0 }.freeze

      # A thread with its queue, its present request, and the end of its pause.
      Lane = Struct.new(:queue, :request, :free_at, :thread) do
        def free?(now) = !request && now >= free_at

        def pause(seconds) = self.free_at = [free_at, Clock.now + seconds].max
      end
      Request = Struct.new(:lane, :body, :ended, :answer)

      # The error because of which the worker must stop.
      attr_reader :refusal

      def initialize(client, scope, namespace, log:, wake:)
        @scope = { **scope, worker: "#{Socket.gethostname[0, 200]}:#{Process.pid}" }
        @probes = !scope[:queues]
        @log = log
        @jobs = {}
        @abandoned = []
        @warn_at = @extended_at = 0
        @answered = Queue.new
        @takes, @reports, @singles = Array.new(3) do
          Lane.new(queue = Queue.new, nil, 0, Thread.new { serve(queue, client, namespace, wake) })
        end
      end

      def size = @jobs.size

      def empty? = @jobs.empty?

      def idle? = empty? && @abandoned.empty? && !@takes.request

      # Handles the answers of nodes, and returns the new jobs.
      def receive
        Array.new(@answered.size) { @answered.pop }.flat_map do |request|
          next [] unless request.equal?(request.lane.request)

          request.lane.request = nil
          request.answer.is_a?(Hash) ? succeed(*request) : fail_with(*request)
        end
      end

      # Sends what is due, and asks for up to `room` jobs.
      def request(room)
        now = Clock.now
        # Results that no node stores must not pile up.
        take(room, now) if room.positive? && @takes.free?(now) && size < 2 * LIST_MAX
        report(now) if @reports.free?(now)
        single = @jobs.each_value.find { due?(_1, now) && single?(_1) } if @singles.free?(now)
        submit(@singles, {}, [single]) if single
      end

      def stop_taking
        @takes.free_at = NEVER
        return unless take_seconds&.positive?

        @takes.thread.kill
        @abandoned << @takes.request.body[:take]
        @takes.request = nil
      end

      def close = [@takes, @reports, @singles].each { _1.thread.kill.join(PAUSE_SECONDS) }

      private

      def take_seconds = @takes.request&.body&.fetch(:wait)

      def take(count, now)
        ended = @probes ? [] : batch(now)
        body = { take: SecureRandom.hex(16), count:, wait: ended.empty? ? WAIT_SECONDS : 0 }
        submit(@takes, @probes ? body.merge(PROBE) : body, ended)
      end

      def report(now)
        interval = @jobs.each_value.map { _1.row["timeout"] / 3.0 }.push(EXTEND_SECONDS).min
        extends = now > @extended_at + interval
        # The next take carries the results, if the present one does not wait.
        return if take_seconds&.zero? && !extends && @abandoned.empty?

        ended = batch(now)
        kept = extends ? (@jobs.values - ended).partition { !_1.result }.flatten : []
        @extended_at = now if extends && kept.empty?
        return if ended.empty? && kept.empty? && @abandoned.empty?

        running = kept.first(LIST_MAX).map { { id: _1.id, ticket: _1.ticket } }
        submit(@reports, { running:, abandoned: @abandoned.first(LIST_MAX) }, ended)
      end

      def due?(job, now) = job.result && job.send_at <= now

      def single?(job) = job.refused || job.result.bytesize > BATCH_BYTES

      def batch(now)
        jobs = @jobs.values.select { due?(_1, now) && !single?(_1) }.first(LIST_MAX)
        jobs = jobs.first(jobs.size / 2) while jobs.sum { _1.result.bytesize } > BATCH_BYTES
        jobs
      end

      def submit(lane, body, ended)
        ended.each { _1.send_at = NEVER }
        lane.queue << (lane.request = Request.new(lane, @scope.merge(body), ended))
      end

      def serve(queue, client, namespace, wake)
        while (request = queue.pop)
          lane, body, ended = *request
          json = %(#{JSON.generate(body).chop},"results":[#{ended.map(&:result).join(',')}]})
          wait = lane.equal?(@singles) ? WAIT_SECONDS : body[:wait]
          begin
            request.answer = client.work(json, namespace:, takes: body.key?(:take), wait:)
          rescue StandardError => e
            request.answer = e
          end
          @answered << request
          wake.call
        end
      end

      def succeed(_lane, body, ended, answer)
        @abandoned -= body[:abandoned] if body[:abandoned]
        @extended_at = Clock.now if body[:running]&.any?
        @probes = @was_refused = false if body[:take]
        answer["lost"].each { @jobs[_1]&.reason = :lost }
        ended.each do |job|
          job.send_at = Clock.now + PAUSE_SECONDS
          @jobs.delete(job.ticket) unless answer["again"].include?(job.ticket)
        end
        answer["jobs"].filter_map { hold(Job.new(_1)) }
      end

      def hold(job)
        @jobs[job.ticket] = job
        return job if job.row.key?("payload")

        job.answer(status: "error", error: "the payload has too many levels, or invalid text")
        nil
      end

      def fail_with(lane, body, ended, error)
        code = error.code if error.is_a?(Error)
        ended.each { _1.send_at = 0 }
        if ended.any? && (BAD_BODY.include?(code) || error.message.end_with?(PROXY_LIMIT))
          ended.each { _1.refused ? shorten(_1, error) : _1.refused = true }
        elsif body[:take] && FINAL.include?(code) && !error.message.start_with?(LOCKED)
          refuse(error)
        else
          @abandoned << body[:take] if body[:take] && !error.is_a?(NoNodeError)
          lane.pause(body[:take] ? PAUSE_SECONDS : PAUSE_SECONDS / 4)
          warn_rarely(code == "outcome_unknown" ? "a node has not answered" : error.message)
        end
        []
      end

      # A job that has done its work must not run again because of its return value.
      def shorten(job, error)
        answer = JSON.parse(job.result, max_nesting: false)
        return job.answer(answer.except("result")) if answer.key?("result")

        job.answer(status: "error", error: "nodes refuse the job's answer: #{error.message}")
      end

      def refuse(error)
        if @probes
          @probes = false
          return unless error.code == "conflict"

          return @log.call("the queue default is no pull queue, so its jobs reach no worker; set " \
                           "pull_jobs = true in [[app]] of waxwing.app.toml, and run: " \
                           "waxwing database migrate")
        end
        # The first refusal may be that of a key whose file has just changed.
        @refusal = error if @was_refused
        @was_refused = true
        @takes.pause(PAUSE_SECONDS)
      end

      def warn_rarely(reason)
        return if Clock.now < @warn_at

        @warn_at = Clock.now + WARN_SECONDS
        @log.call("the worker tries again: #{reason}")
      end
    end
  end
end
