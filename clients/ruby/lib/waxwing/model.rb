# frozen_string_literal: true

require "json"

module Waxwing
  # A message of a topic. `data` has its bytes.
  Message = Struct.new(:topic, :data, :event, :id, :time, :headers, keyword_init: true) do
    def initialize(topic:, data:, event: "", id: "", time: nil, headers: {}) = super

    # The data as text. Bytes that are not UTF-8 become U+FFFD.
    def text = data.dup.force_encoding(Encoding::UTF_8).scrub

    def json = JSON.parse(text)
  end

  # The answer to a published message, with the members of the HTTP API.
  # rubocop:disable Lint/StructNewOverride
  Published = Struct.new(:id, :subscriptions, :members, :unknown, :copies, :stored, :repeated,
                         keyword_init: true) do
    def initialize(id:, subscriptions: 0, members: 0, unknown: 0, copies: 0, stored: false,
                   repeated: false)
      super
    end
  end
  # rubocop:enable Lint/StructNewOverride

  # A page of kept messages, the oldest first. The next page begins at `position`. Unless
  # `recovered`, messages may be missing, and `reason` has the cause.
  History = Struct.new(:messages, :position, :more, :recovered, :reason, keyword_init: true)

  # One presence of a person, for example a browser tab. `meta` is a JSON value or a string.
  Presence = Struct.new(:id, :meta, :node, :since, :ref, keyword_init: true)

  # A key that is present in a topic, with all its presences.
  Person = Struct.new(:key, :presences, keyword_init: true)
end
