# frozen_string_literal: true

# The job of the recipe's cron entry.
class DigestJob < ApplicationJob
  def perform(*, **) = Run.create!(name: "digest")
end
