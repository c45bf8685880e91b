class ChatChannel < ApplicationCable::Channel
  before_subscribe { record "before_subscribe" }
  after_subscribe :greet, unless: :subscription_rejected?
  after_unsubscribe { record "after_unsubscribe" }
  rescue_from(KeyError) { transmit({ error: "#{_1.key} is missing" }) }

  def subscribed
    @room = params[:room]
    @lines = []
    record "subscribed", @room
    @room == "staff" ? reject : stream_from("chat:#{@room}")
  end

  def unsubscribed = record("unsubscribed", @room, *@lines)

  def speak(data)
    @lines << data.fetch("text")
    record "speak", @lines.last
    line = { from: current_user.name, text: @lines.last, number: @lines.size }
    ActionCable.server.broadcast("chat:#{@room}", line)
  end

  def move(data)
    record "move", @room, data["room"]
    stop_stream_from "chat:#{@room}"
    @room = data["room"]
    stream_from "chat:#{@room}"
    greet
  end

  private

  def greet = transmit({ room: @room })
end
