# frozen_string_literal: true

require "minitest/autorun"

# Runs in the application, with the recipe's settings for the Redis port.
class RedisTest < Minitest::Test
  def test_subscriber_receives_a_broadcast
    received = Queue.new
    broadcast = -> { ActionCable.server.broadcast("lobby", "hello") }
    ActionCable.server.pubsub.subscribe("lobby", received.method(:push), broadcast)
    assert_equal '"hello"', Timeout.timeout(60) { received.pop }
  end
end
