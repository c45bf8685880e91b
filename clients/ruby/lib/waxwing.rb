# frozen_string_literal: true

require_relative "waxwing/endpoint"
require_relative "waxwing/http"

# The client for Waxwing. It needs only the standard library:
#
#   Waxwing.client.publish("room:1", "hello")
module Waxwing
  autoload :Fake, "waxwing/fake"
  autoload :Outbox, "waxwing/outbox"

  class << self
    # Replaces the shared client, for example with a Fake.
    attr_writer :client

    # The client that all threads share. It reads WAXWING_APP at its first use.
    def client
      @client ||= Http.new
    end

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
