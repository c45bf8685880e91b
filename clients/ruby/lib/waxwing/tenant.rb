# frozen_string_literal: true

require_relative "codec"

module Waxwing
  # The current tenant: the namespace of the job or handler call that runs in this fiber.
  module Tenant
    class << self
      # The only tenant of this process, from config/cable.yml.
      attr_accessor :only
    end

    module_function

    def current = Thread.current[:waxwing_tenant] || Tenant.only

    def with(namespace)
      before = Thread.current[:waxwing_tenant]
      Thread.current[:waxwing_tenant] = namespace
      yield
    ensure
      Thread.current[:waxwing_tenant] = before
    end

    # The text of a namespace. An empty one must not stand for the default namespace.
    def check(namespace)
      name = Codec.identifier("namespace", namespace)
      return name if name.match?(/\A[!-~]{1,1024}\z/)

      reason = "#{name[0, 40].inspect} is not a valid name; pass a tenant or nil"
      raise SettingError.new("namespace", reason)
    end
  end
  private_constant :Tenant
end
