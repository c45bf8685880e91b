# frozen_string_literal: true

require_relative "connections"
require_relative "version"

module Waxwing
  # Sends each request to the first node that answers. Threads can share it.
  #
  # Invariant: a publish without a key is sent again only if no node can have carried it out.
  class Transport
    # The shortest time that a step gets.
    SECONDS_MIN = 0.1
    # How long a publish tries again while no node accepts it, and the longest pause between tries.
    RETRY_SECONDS = 2.0
    PAUSE_SECONDS_MAX = 0.25
    # After these tries have failed, publishes make none for this long. Otherwise an outage would
    # keep all threads of a web server waiting.
    OUTAGE_SECONDS = 10.0
    # How long nodes remember a key. A later repeat would be a new message.
    ONCE_SECONDS = 300.0
    # Errors of single messages after which a publish with keys is repeated.
    TEMPORARY_CODES = %w[unknown draining not_ready rules_unknown superseded].freeze
    # Nodes refuse a longer path. For a much longer one, their answer has no reason.
    PATH_LENGTH_MAX = 8 << 10

    # `kind` is :repeatable, :publish, :keyed for a publish whose messages all have a key, or :take
    # for a request that starts jobs.
    # `patience` is for answers that may take longer than the timeout.
    Request = Struct.new(:verb, :path, :body, :headers, :kind, :patience, keyword_init: true)

    def initialize(settings, timeout)
      @settings = settings
      @connections = Connections.new(settings)
      @timeout = timeout
      @outage_until = 0.0
    end

    def close = @connections.close

    # Returns the JSON object of the answer.
    def request(verb, path, body: nil, headers: {}, kind: :repeatable, patience: 0)
      if path.size > PATH_LENGTH_MAX
        raise Error.new("the path has #{path.size} bytes, and nodes accept #{PATH_LENGTH_MAX}",
                        code: "uri_too_long", hint: "use a shorter topic, key, id or since")
      end
      order_addresses
      request = Request.new(verb:, path:, body:, headers:, kind:, patience:)
      answer = kind == :keyed ? repeat(request) : first(request)
      @outage_until = 0.0
      answer
    end

    private

    # A forked process has an order of its own.
    def order_addresses
      @addresses = @settings.addresses unless @process == Process.pid
      @process = Process.pid
    end

    # Each address gets its share of the time. After temporary failures, a publish makes further
    # rounds, and the last one keeps half of the time.
    def first(request)
      deadline = now + @timeout
      may_retry = request.kind == :publish && now >= @outage_until
      last_round = now + [RETRY_SECONDS, @timeout / 2.0].min
      loop do
        failures = {}
        answer = round(request, deadline, failures)
        return answer if answer
        raise Faults.no_node(failures) unless may_retry && temporary?(failures)

        if now >= last_round
          @outage_until = now + OUTAGE_SECONDS
          raise Faults.no_node(failures)
        end
        sleep((last_round - now).clamp(0, pause))
      end
    end

    def round(request, deadline, failures)
      addresses = @addresses
      addresses.each_with_index do |address, index|
        share = left(deadline) / (addresses.size - index)
        # No other node gets a publish that this one may have.
        return attempt(address, request, share, request.kind == :publish ? left(deadline) : share)
      rescue Unreached => e
        failures[address] = e.reason
      end
      nil
    end

    # Tries a publish with keys on the nodes in turn, until it has a result or the time is up.
    # During an outage, it makes one round, unless a node may have carried it out.
    def repeat(request)
      deadline = now + [@timeout, ONCE_SECONDS].min
      is_outage = now < @outage_until
      failures = {}
      partial = unknown = nil
      loop do
        address = (@addresses - failures.keys).first || @addresses.first
        begin
          # A node that hangs leaves half of the time to the others.
          seconds = left(deadline) / [@addresses.size, 2].min
          partial = attempt(address, request, seconds, seconds)
          return partial unless (failures[address] = temporary_error(partial))

          try_last(address)
        rescue Unreached => e
          failures[address] = e.reason
        rescue Error => e
          # A refusal would hide that an earlier try may have succeeded.
          (partial || unknown ? break : raise) unless e.code == "outcome_unknown"
          failures[address] = unknown = e
        end
        break if is_outage && !partial && !unknown && failures.size == @addresses.size
        break unless wait_for_next_try(failures, deadline)
      end
      @outage_until = now + OUTAGE_SECONDS if !partial && !unknown && temporary?(failures)
      partial && !unknown ? partial : raise(unknown || Faults.no_node(failures))
    end

    # Returns false if another try is useless.
    def wait_for_next_try(failures, deadline)
      have_all_failed = failures.size == @addresses.size
      seconds = have_all_failed ? pause / @addresses.size : 0
      return false if have_all_failed && !temporary?(failures)

      now + seconds + SECONDS_MIN < deadline && sleep(seconds)
    end

    def temporary_error(answer)
      errors = answer.fetch("results", []).filter_map { _1["error"] }
      errors.find { TEMPORARY_CODES.include?(_1["code"]) }&.then { Faults.of_node(_1) }
    end

    def attempt(address, request, seconds, answer_seconds)
      answer_seconds = [answer_seconds, request.patience].max
      built = build(address, request)
      response = @connections.request(address, built, seconds, answer_seconds)
      value(address, response, request)
    rescue *Faults::OF_NETWORK => e
      try_last(address)
      raise Unreached, e if request.kind == :repeatable || !built.sent? || Faults.unprocessed?(e)

      reason, step = Faults.diagnose(e)
      raise Faults.unknown_outcome("#{address}: #{reason}", step)
    rescue Unreached, Error => e
      try_last(address) if e.is_a?(Unreached) || e.code == "outcome_unknown"
      raise
    end

    def build(address, request)
      key = @settings.key
      headers = { "host" => address.authority, "user-agent" => "waxwing-ruby/#{VERSION}",
                  "accept" => "application/json", "accept-encoding" => "identity",
                  "content-type" => "application/json", **request.headers }
      headers["authorization"] = "Bearer #{key}" unless key.empty?
      Connections::Request.new(request.verb, !request.body.nil?, true,
                               address.path + request.path, headers)
                          .tap { _1.body = request.body }
    end

    def value(address, response, request)
      return success(address, response.body.to_s, request) if response.is_a?(Net::HTTPSuccess)

      error = Faults.refusal(address, response)
      if request.kind != :repeatable && error.code.empty? && %w[502 503 504].include?(response.code)
        raise Faults.unknown_outcome(error.message, "see the log of the proxy")
      end

      # The database may have started the jobs, so the worker must abandon this take.
      if request.kind == :take && error.code == "database_down"
        try_last(address)
        raise error
      end
      raise Unreached, error if response.code == "503" && error.code != "outcome_unknown"

      raise error
    end

    # Net::HTTP returns the start of a cut answer without an error.
    def success(address, body, request)
      answer = request.kind == :take ? jobs(body) : Faults.json(body)
      return answer if answer
      if request.kind != :repeatable && (body.empty? || body.start_with?("{"))
        raise Faults.unknown_outcome("#{address}: #{Faults::CUT.first}", Faults::CUT.last)
      end

      raise Error.new("#{address} has not answered like a node", hint: Faults::PORT)
    end

    def jobs(body)
      Codec.work(body).then { _1 if _1.is_a?(Hash) }
    rescue JSON::ParserError
      nil
    end

    # Lets later requests of all threads prefer the other addresses.
    def try_last(address) = @addresses = [*(@addresses - [address]), address]

    def temporary?(failures) = failures.values.any? { Faults.temporary?(_1) }

    def pause = Random.rand(0.5..1.0) * PAUSE_SECONDS_MAX

    def left(deadline) = [deadline - now, SECONDS_MIN].max

    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  end
  private_constant :Transport
end
