class ClockChannel < ApplicationCable::Channel
  periodically :tick, every: 0.5.seconds

  def subscribed = @ticks = 0

  private

  def tick
    return if @ticks == params[:ticks]

    record "tick", @ticks += 1
    transmit({ tick: @ticks })
  end
end
