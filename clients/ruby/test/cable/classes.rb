# frozen_string_literal: true

# The classes of the application in calls_test.rb.
ActiveRecord::Base.connection.create_table(:cable_users, force: true) { _1.string :name }

class CableUser < ActiveRecord::Base; end

class Current < ActiveSupport::CurrentAttributes
  attribute :user
end

EVENTS = [] # rubocop:disable Style/MutableConstant

# Some gems do this.
ActionCable::Connection::Base.identified_by :current_user

module ApplicationCable
  class Connection < ActionCable::Connection::Base
    rescue_from(ZeroDivisionError) { EVENTS << [:rescued, @current_user.name] }
    try(:around_command) do |_, command|
      Current.user = @visits
      command.call
    end

    def connect
      id = cookies.signed[:user] || cookies.encrypted[:secret] || env["login"].call
      self.current_user = CableUser.find_by(id:) || reject_unauthorized_connection
      @visits = 0
      logger.add_tags("user #{id}")
      instance_eval(request.params["code"].to_s)
    end

    def disconnect = EVENTS << [:disconnect, @current_user&.id]

    def visit = @visits += 1
  end
end

# Runs the code of the test.
class CodeChannel < ActionCable::Channel::Base
  rescue_from(KeyError) { transmit({ rescued: true }) }

  def subscribed = instance_eval(params[:code].to_s)
  def receive(data) = instance_eval(data["code"])
end

class LeavingChannel < CodeChannel
  def unsubscribed = instance_eval(params[:leave])
end

class CallbackChannel < CodeChannel
  after_unsubscribe { EVENTS << :left }
end

class TimerChannel < CodeChannel
  periodically(every: 2.seconds) { transmit({ ticks: @ticks += 1 }) }
  periodically :name, every: 0.5

  private

  def name = transmit({ name: @user.name })
end

class FilterChannel < CodeChannel
  private

  def transmit(*) = nil
end

class ServiceChannel < CodeChannel
  def initialize(*)
    super
    @service = Object.new
  end
end
