# frozen_string_literal: true

require_relative "behaviour"

class FakeTest < Minitest::Test
  include Behaviour

  def client = @client ||= Waxwing::Fake.new

  def test_outbox_needs_no_database
    Waxwing.client = client
    Waxwing::Outbox.publish("orders", "created", { id: 7 })
    assert_equal 1, Waxwing::Outbox.enqueue("mail", "receipt", { id: 7 }, group: 3)
    assert_equal([["created", { "id" => 7 }]], client.messages.map { [_1.event, _1.json] })
    assert_equal [{ queue: "mail", kind: "receipt", group: "3", payload: { "id" => 7 } }],
                 client.jobs
  ensure
    Waxwing.client = nil
  end

  def test_remove_ends_presences_and_is_recorded
    client.present(topic, 7)
    assert_empty client.remove(7)
    assert_equal [[["7", nil]], 0], [client.removed, client.count(topic)]
  end
end
