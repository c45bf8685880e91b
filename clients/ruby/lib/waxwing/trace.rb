# frozen_string_literal: true

module Waxwing
  # Passes the current trace on, if the application has loaded OpenTelemetry.
  module Trace
    module_function

    # The `traceparent` of the current span, or nil.
    def parent
      return unless defined?(::OpenTelemetry.propagation)

      {}.tap { ::OpenTelemetry.propagation.inject(_1) }["traceparent"]
    end

    # Runs the block in a trace, unless an instrumented web server has continued that trace.
    def with(traceparent, &block)
      return yield unless traceparent && defined?(::OpenTelemetry.propagation)
      return yield if parent&.split("-")&.at(1) == traceparent.split("-")[1]

      context = ::OpenTelemetry.propagation.extract({ "traceparent" => traceparent })
      ::OpenTelemetry::Context.with_current(context) { |_context| block.call }
    end
  end
  private_constant :Trace
end
