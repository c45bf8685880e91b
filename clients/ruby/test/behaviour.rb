# frozen_string_literal: true

require "securerandom"
require_relative "helper"

# What the fake and real nodes have in common. The topics room:* need history.
module Behaviour
  def topic = @topic ||= "room:#{SecureRandom.hex(4)}/ä ?"

  def publish(data, **options) = client.publish(topic, data, confirm: "cluster", **options)

  def test_history_returns_what_was_published
    publish("Grüße".encode("ISO-8859-1"), event: "grüß")
    publish("\xFF\0".b, headers: { from: "ann" })
    publish({ at: Time.utc(2027), ratio: Float::NAN, tags: [:a] }, event: " line\n")
    text, bytes, json = client.history(topic).messages
    assert_equal %w[Grüße grüß], [text.text, text.event]
    assert_equal ["\xFF\0".b, { "from" => "ann" }], [bytes.data.b, bytes.headers]
    assert_equal({ "at" => "2027-01-01T00:00:00.000Z", "ratio" => nil, "tags" => ["a"] }, json.json)
    assert_equal " line\n", json.event
  end

  def test_history_continues_at_its_position
    client.publish_many(%w[a b c].map { [topic, _1] }, confirm: "cluster")
    page = client.history(topic, limit: 2)
    assert page.more
    assert_equal %w[c], client.history(topic, since: page.position).messages.map(&:text)
    assert_equal %w[b c], client.history(topic, since: 2).messages.map(&:text)
  end

  def test_key_drops_the_repeat
    refute publish("a", once: '"ä"').repeated
    assert client.publish_many([[topic, "a"]], once: ['"ä"']).first.repeated
    assert_equal 1, client.history(topic).messages.size
  end

  def test_who_lists_people_until_they_leave
    client.present(topic, "bob", "text")
    [2, 1].each { client.present(topic, "a/b", { tab: _1 }, id: _1) }
    people = client.who(topic).to_h { |it| [it.key, it.presences.map(&:meta)] }
    assert_equal [["a/b", [{ "tab" => 1 }, { "tab" => 2 }]], ["bob", ["text"]]], people.to_a
    client.absent(topic, "bob")
    assert_equal 1, client.count(topic)
  end

  def test_wrong_arguments_are_refused
    assert_code("invalid") { publish("a", once: "") }
    assert_code("invalid") { client.publish(topic, "a", confirm: "all") }
    assert_code("invalid") { client.publish_many([[topic, "a"]], once: "key") }
    assert_raises(TypeError) { publish(Object.new) }
  end
end
