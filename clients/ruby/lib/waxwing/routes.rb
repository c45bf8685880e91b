# frozen_string_literal: true

require_relative "executor"
require_relative "handlers"
require_relative "jobs"

module Waxwing
  # Passes each call to the first block whose type, pattern and event match.
  #
  #   routes.join("room:*") { |call| member?(call.user) }
  #
  # A block for a join or an event accepts it with true or Handlers.accept. It refuses with nil,
  # false or Handlers.refuse. A call without a route is refused with the reason "no_route".
  class Routes
    # The calls whose answer decides nothing.
    NOTICES = %w[leave occupied vacated member_added member_removed].freeze
    private_constant :NOTICES

    def initialize
      @routes = []
      @jobs = {}
    end

    def join(pattern, &) = add("join", pattern, "*", &)

    # The name "*" stands for all events.
    def event(pattern, event, &) = add("event", pattern, event, &)

    NOTICES.each do |type|
      define_method(type) { |pattern, &block| add(type, pattern, "*", &block) }
    end

    # The job is done when the block returns. After an exception, the nodes run it again.
    def job(queue, kind, &block)
      @jobs[[queue.to_s, kind.to_s]] = block or raise ArgumentError, "a route needs a block"
      self
    end

    # The queues that a worker serves, or nil for all. Active Job invents the names of its queues.
    def queues = (@jobs.keys.map(&:first).uniq unless defined?(::ActiveJob))

    # The kinds that a worker serves in these queues, or nil for all.
    def kinds(queues = nil)
      return if defined?(::ActiveJob)

      @jobs.keys.filter_map { |queue, kind| kind if !queues || queues.include?(queue) }.uniq
    end

    # Returns the answer to a call.
    def call(call)
      return Executor.wrap { run_job(call) } if call.type == "job"
      # A refusal would drop a stored event, and its sender may read no reply.
      return { status: "failed", error: "Routes has no topics with state" } if stored?(call)

      *, block = @routes.find { |*route, _| matches?(call, *route) }
      if NOTICES.include?(call.type)
        block&.call(call)
        return
      end
      block ? block.call(call) : Handlers.refuse("no_route", "the handler has no such route")
    end

    private

    def add(type, pattern, event, &block)
      raise ArgumentError, "a route needs a block" unless block

      # File.fnmatch? has the patterns of nodes, except that it reads "[!" like "[^".
      @routes << [type, pattern.b.gsub(/\\.|\[!/n) { _1 == "[!" ? "[\\!" : _1 }, event.to_s, block]
      self
    end

    def stored?(call) = call.version && call.client.to_s.empty?

    def matches?(call, type, pattern, event)
      type == call.type && ["*", call.event].include?(event) &&
        File.fnmatch?(pattern, call.topic.b.tr("\0", "\1"), File::FNM_DOTMATCH)
    end

    def run_job(call)
      block = @jobs[[call.queue, call.kind]]
      return Jobs.answer("error") { block.call(call) } if block
      return Jobs.run_active_job(call) if defined?(::ActiveJob)

      { status: "error", error: "the handler has no route for this kind of job" }
    end
  end
end
