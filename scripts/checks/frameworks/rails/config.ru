# A Rails application for Puma. rails.mjs adds the views and the recipe's settings to a copy.
require "rails"
require "active_record/railtie"
require "active_job/railtie"
require "action_controller/railtie"
require "action_cable/engine"
require_relative "lib/turbo.rb"

class Shop < Rails::Application
  config.load_defaults 6.1
  config.root = __dir__
  config.eager_load = false
  config.cache_classes = true
  config.logger = Logger.new($stderr)
  config.log_level = :warn
  config.active_job.queue_adapter = :inline
  instance_eval File.read("config/recipe.rb")
  routes.append { resources :orders, only: %i[show create destroy] }
end
Shop.initialize!
ActiveRecord::Base.connection.create_table(:orders) { |table| table.string :name }

class Order < ActiveRecord::Base
  broadcasts_to ->(_order) { "orders" }
end

class ApplicationController < ActionController::Base; end

class OrdersController < ApplicationController
  skip_forgery_protection

  def show = render(params[:id])

  def create = render(plain: Order.create!(name: params[:name]).id)

  def destroy = Order.destroy(params[:id])
end

run Rails.application
