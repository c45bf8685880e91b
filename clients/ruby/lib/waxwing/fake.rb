# frozen_string_literal: true

require_relative "http"

module Waxwing
  # A client with the methods of Http that keeps everything in memory, for an application's tests.
  #
  #   Waxwing.client = fake = Waxwing::Fake.new
  #   greet("room:1")
  #   assert_equal ["hello"], fake.messages.map(&:text)
  #
  # All topics have history. Presences stay until `absent` or `remove`, whatever their `ttl` is.
  class Fake < Http
    Memory = Struct.new(:messages, :keys, :presences, :removed)
    private_constant :Memory

    # What Outbox.enqueue has received: hashes with :queue, :kind, :payload and the options.
    attr_reader :jobs

    def initialize
      super("http://fake.invalid", app: "", key: "", secret: "fake" * 8, issuer: "fake")
      @pages = ["http://fake.invalid"]
      @memories = Hash.new { |all, name| all[name] = Memory.new([], {}, {}, []) }
      @jobs = []
      @lock = Mutex.new
    end

    # What was published without a namespace, the oldest first.
    def messages = messages_of("default")

    def messages_of(namespace) = memory(namespace, &:messages)

    # The user and the topic of each call of `remove`.
    def removed(namespace = "default") = memory(namespace, &:removed)

    def who(topic, namespace: nil)
      rows = memory(namespace) { |it| it.presences.select { |(of, *), _| of == topic.to_s } }
      people(rows.transform_keys { _1.drop(1) })
    end

    def count(topic, namespace: nil) = who(topic, namespace:).size

    def present(topic, key, meta = nil, id: "1", ttl: 30, namespace: nil)
      seconds("ttl", ttl)
      meta = Codec.meta(Codec.encode(meta)) unless meta.nil?
      presence = Presence.new(id: id.to_s, meta:, node: "fake", since: Time.now.utc, ref: "")
      memory(namespace) { _1.presences[names(topic:, key:, id:)] = presence }
      nil
    end

    def absent(topic, key, id: "1", namespace: nil)
      memory(namespace) { _1.presences.delete(names(topic:, key:, id:)) }
      nil
    end

    # `since` is a position or a number of messages. A time or an age selects all messages.
    def history(topic, since: "", limit: 100, namespace: nil)
      rest = memory(namespace) { |it| it.messages.select { _1.topic == topic.to_s } }
      since = since_text(since)
      rest = rest.last(since.to_i) if since.match?(/\A\d+\z/)
      rest = rest.select { _1.id > since } if since.start_with?("fake")
      page = rest.first(limit)
      History.new(messages: page, position: page.last&.id || since[/\Afake.*/] || "fake",
                  more: rest.size > limit, recovered: true, reason: "")
    end

    def remove(user, topic = nil, refuse_for: nil, namespace: nil)
      seconds("refuse_for", refuse_for) if refuse_for
      user = Codec.identifier("user", user)
      memory(namespace) do |it|
        it.removed << [user, topic&.to_s]
        it.presences.delete_if { |(of, key, _), _| key == user && (!topic || of == topic.to_s) }
      end
      []
    end

    # Takes a call of Outbox at once, whether or not its transaction commits.
    def record(function, arguments)
      arguments => { payload: }
      if function == "publish"
        return publish(arguments[:topic], payload, **arguments.slice(:event, :namespace))
      end

      job = arguments.transform_keys(grp: :group).merge(payload: Codec.parse(payload))
      @lock.synchronize { (@jobs << job).size }
    end

    private

    def direct?(*) = false

    def send_messages(messages, keys, _confirm, namespace)
      messages.zip(keys).map do |message, key|
        row = Codec.parse(JSON.generate(Codec.message_row(message, key)))
        memory(namespace) { keep(_1, row) }
      end
    end

    def keep(memory, row)
      known = memory.keys[row.values_at("topic", "once")]
      return Published.new(id: known, repeated: true) if known

      id = format("fake%020d", memory.messages.size + 1)
      memory.keys[row.values_at("topic", "once")] = id if row["once"]
      row = row.merge("id" => id, "time" => Time.now.utc.iso8601(3))
      memory.messages << Codec.message(row["topic"], row)
      Published.new(id:)
    end

    def names(**values) = values.map { |name, value| Codec.identifier(name, value) }

    def memory(namespace)
      name = namespace_of(namespace) || "default"
      @lock.synchronize { yield @memories[name] }
    end
  end
end
