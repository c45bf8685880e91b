# frozen_string_literal: true

# Renders the page of one way to receive a stream.
class OrdersController < ApplicationController
  def show = render(params[:view])
end
