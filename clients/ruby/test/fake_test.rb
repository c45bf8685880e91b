# frozen_string_literal: true

require_relative "behaviour"

class FakeTest < Minitest::Test
  include Behaviour

  def client = @client ||= Waxwing::Fake.new

  def test_remove_ends_presences_and_is_recorded
    client.present(topic, 7)
    assert_empty client.remove(7)
    assert_equal [[["7", nil]], 0], [client.removed, client.count(topic)]
  end
end
