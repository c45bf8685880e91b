# frozen_string_literal: true

# The job of the recipe.
class ReceiptJob < ApplicationJob
  def perform(order) = Run.create!(name: order.name)
end
