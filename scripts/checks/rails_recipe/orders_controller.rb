# frozen_string_literal: true

# The page that receives new orders.
class OrdersController < ApplicationController
  def index
    render(inline: '<%= turbo_stream_from "orders" %><ul id="orders"></ul>', layout: true)
  end
end
