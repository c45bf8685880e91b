module ApplicationCable
  class Channel < ActionCable::Channel::Base
    private

    def record(*words) = Calls.record(current_user, channel_name, *words)
  end
end
