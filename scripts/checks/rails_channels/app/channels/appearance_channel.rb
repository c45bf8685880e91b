class AppearanceChannel < ApplicationCable::Channel
  def subscribed
    @others = User.excluding(current_user).order(:id).to_a
    @state = { status: :online }
    record "subscribed"
    stream_for current_user
    announce "#{current_user.name} is online"
  end

  def away
    @state[:status] = :away
    record "away"
    announce "#{current_user.name} is away"
  end

  def unsubscribed
    record "unsubscribed", @state[:status].inspect
    announce "#{current_user.name} was #{@state[:status]} and has left"
  end

  private

  def announce(text) = @others.each { broadcast_to(_1, text) }
end
