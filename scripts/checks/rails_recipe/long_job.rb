# frozen_string_literal: true

# Runs until a row releases it.
class LongJob < ApplicationJob
  queue_as :long

  def perform(name)
    Run.create!(name:)
    sleep 0.2 until Run.uncached { Run.exists?(name: "release #{name}") }
  end
end
