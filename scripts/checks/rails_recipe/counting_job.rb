# frozen_string_literal: true

# Records each run, and raises `error` in the first `failures` of them.
class CountingJob < ApplicationJob
  queue_as ENV.fetch("QUEUE", "counting")
  retry_on IOError, wait: 0, attempts: 3
  discard_on KeyError

  def perform(name, error: nil, failures: 100)
    Run.create!(name:)
    raise error.constantize, "Grüße" if error && executions <= failures
  end
end
