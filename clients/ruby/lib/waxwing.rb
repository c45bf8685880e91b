# frozen_string_literal: true

require_relative "waxwing/endpoint"
require_relative "waxwing/http"

# The client for Waxwing. It needs only the standard library:
#
#   Waxwing.client.publish("room:1", "hello")
module Waxwing
  autoload :Fake, "waxwing/fake"
  autoload :Outbox, "waxwing/outbox"
  autoload :Worker, "waxwing/worker"

  # Interrupts a job that has not returned after the request to stop. A plain `rescue` lets it pass.
  class Stopped < Exception; end # rubocop:disable Lint/InheritException

  @stopping = false

  class << self
    # Replaces the shared client, for example with a Fake.
    attr_writer :client

    # The client that all threads share. It reads WAXWING_APP at its first use.
    def client
      @client ||= Http.new
    end

    # Whether the job of this thread should return: its process ends, or the job was cancelled, has
    # lost its ticket or has passed the worker's `timeout`.
    def stopping?
      job = Thread.current.thread_variable_get(:waxwing_job)
      @stopping || (job ? !job.reason.nil? : PushedJobs.stopping?)
    end

    # Whether the job of this thread was cancelled or has lost its ticket. Nodes ignore its answer.
    def lost? = Thread.current.thread_variable_get(:waxwing_job)&.reason == :lost

    # Makes `stopping?` true in all threads of this process. A signal handler may call it.
    def stop! = @stopping = true

    # Returns a proc that runs the block for the current tenant, in any thread or fiber:
    #
    #   Thread.new(&Waxwing.with_tenant { Waxwing.client.publish("room:1", "done") })
    def with_tenant(&block)
      namespace = Tenant.current
      proc { |*values, **options| Tenant.with(namespace) { block.call(*values, **options) } }
    end
  end
end

require_relative "waxwing/railtie" if defined?(Rails::Railtie)
