# frozen_string_literal: true

require_relative "../waxwing"
require_relative "worker/pool"
require_relative "worker/tickets"

module Waxwing
  # A supervisor that takes jobs from pull queues, and runs them in the threads of forked children.
  #
  #   Waxwing::Worker.new(routes, threads: 5).run
  #
  # Invariant: only the thread of `run` changes the state, and it waits for no node and no child.
  class Worker
    # The time for a job to obey a request to stop, or an interrupt, and for a child to exit.
    RETURN_SECONDS = 2.0
    # The time for the last results of a worker that stops.
    STORE_SECONDS = 3.0
    # The pause after a failure.
    PAUSE_SECONDS = 1.0
    CHECK_SECONDS = 0.1
    # The most jobs in a request.
    LIST_MAX = 1000
    SIGNALS = %w[TERM INT].freeze
    NEVER = Float::INFINITY

    # Prints the lines of a worker without a logger. Ruby 4.0 has no Logger among its default gems.
    module Stderr
      def self.info(text) = $stderr.write("#{text}\n")
      def self.warn(text) = info(text)
    end

    # - `routes` is a Routes, or anything else whose `call` returns the answer to a job.
    # - `queues` must be pull queues. Default: those of the routes, or all with Active Job.
    # - `threads` is the number of jobs that each of the `processes` children runs at a time.
    # - `grace` is how many seconds running jobs have after SIGTERM, until they are handed back.
    # - `timeout` stops a job after these seconds, as a failed attempt.
    # - `namespace` limits the worker to one tenant. Default: all of the application.
    def initialize(routes, queues: nil, threads: 5, processes: 1, grace: 20, timeout: nil,
                   namespace: nil, logger: nil, client: Waxwing.client)
      check(threads, processes, grace, timeout)
      @routes = routes
      @queues = Array(queues).map { Codec.identifier("queues", _1) }.uniq
      @namespace = namespace && Tenant.check(namespace)
      @sizes = { threads:, processes: }
      @grace = grace.to_f
      @timeout = timeout&.to_f || NEVER
      @logger = logger || Stderr
      @client = client
      @stop_at = NEVER
    end

    # Works until `stop`, SIGTERM or SIGINT. While no node answers, the worker keeps trying. It
    # stops, and raises an Error, if the nodes refuse its key or its queues.
    def run
      scope = find_scope
      @pool = Pool.new(@routes, **@sizes, grace: @grace, timeout: @timeout, log: method(:log))
      @tickets = Tickets.new(@client, scope, @namespace, log: method(:log), wake: @pool.waker)
      handlers = SIGNALS.to_h { [_1, trap(_1) { stop }] }
      announce(scope[:queues])
      step until done?
      log("no node has stored #{@tickets.size} results; the jobs run again") unless @tickets.empty?
      raise @tickets.refusal if @tickets.refusal
    ensure
      @tickets&.close
      @pool&.close
      handlers&.each { |signal, handler| trap(signal, handler) }
    end

    # Takes no more jobs, and begins the grace period. A second call ends that period.
    def stop
      @stop_at = [@stop_at, Clock.now + (stopping? ? 0 : @grace)].min
      nil
    end

    def inspect = "#<#{self.class}>"

    private

    def check(threads, processes, grace, timeout)
      unless [threads, processes].all? { _1.is_a?(Integer) && _1.positive? } &&
             threads * processes <= LIST_MAX
        raise SettingError.new("threads, processes", "pass integers for 1 to 1,000 threads in all")
      end

      { grace:, timeout: timeout || 1 }.each do |name, value|
        next if value.is_a?(Numeric) && value.to_f.finite? && value >= (name == :grace ? 0 : 0.001)

        raise SettingError.new(name, "it is #{value.inspect}; pass a number of seconds, such as 20")
      end
    end

    def find_scope
      known = @routes.queues if @routes.respond_to?(:queues)
      queues = @queues.empty? ? known : @queues
      if known && (missing = queues.empty? ? "default" : (queues - known).first)
        raise SettingError.new("queues", "the routes have no job in #{missing}; call routes.job")
      end

      kinds = @routes.kinds(queues) if @routes.respond_to?(:kinds)
      { queues:, kinds: (kinds if kinds && kinds.size <= LIST_MAX) }.compact
    end

    def announce(queues)
      tenant = (@namespace || Tenant.only)&.then { " of the tenant #{_1}" }
      @logger.info("waxwing: the worker takes jobs#{tenant} from " \
                   "#{queues&.join(', ') || 'all pull queues'}")
    end

    def step
      @pool.wait
      @pool.add(@tickets.receive)
      stop if (@tickets.refusal || Waxwing.stopping?) && !stopping?
      @tickets.stop_taking if stopping?
      @stop_at = [@stop_at, Clock.now - RETURN_SECONDS].min if stopping? && @tickets.empty?
      @pool.tend(@stop_at)
      @tickets.request(@pool.room)
    end

    def stopping? = @stop_at < NEVER

    def done?
      stopping? && (@tickets.idle? || Clock.now > @stop_at + RETURN_SECONDS + STORE_SECONDS)
    end

    def log(text) = @logger.warn("waxwing: #{text}")

    private_constant(*constants)
  end
end
