# frozen_string_literal: true

# Pages list each new order.
class Order < ApplicationRecord
  broadcasts_to ->(_order) { "orders" }
end
