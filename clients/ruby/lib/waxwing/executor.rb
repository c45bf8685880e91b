# frozen_string_literal: true

module Waxwing
  # Gives each job its own run of Rails' executor, so that it inherits no Current and no cached
  # queries, and returns its connections.
  module Executor
    module_function

    def wrap(&)
      app = ::Rails.application if defined?(::Rails.application)
      return yield unless app&.initialized?

      app.executor.active? ? nested(app.executor.new, &) : outermost(app.reloader, &)
    end

    # The executor would report the stop of a deployment as an error of the application.
    def outermost(reloader)
      result = reloader.wrap do
        yield
      rescue Stopped => e
        e
      end
      result.is_a?(Stopped) ? raise(result) : result
    end

    # A request already runs the executor, whose `wrap` would do nothing.
    def nested(run)
      run.run_callbacks(:run)
      begin
        yield
      ensure
        ::ActiveRecord::Base.clear_query_caches_for_current_thread if defined?(::ActiveRecord::Base)
        run.run_callbacks(:complete)
      end
    end
  end
  private_constant :Executor
end
