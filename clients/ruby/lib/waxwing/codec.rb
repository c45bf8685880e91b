# frozen_string_literal: true

require "json"
require "strscan"
require "time"
require_relative "errors"
require_relative "model"

module Waxwing
  # Converts between Ruby's values and the bytes and JSON of the nodes.
  module Codec
    # Far below the depth at which the stack of a thread overflows.
    DEPTH_MAX = 256

    module_function

    # The bytes of a message. Other values than strings become JSON.
    def encode(data)
      return dump(data) unless data.is_a?(String)

      data.encoding == Encoding::BINARY ? data : utf8(data)
    end

    def dump(value) = JSON.generate(plain(value, 0), max_nesting: false)

    def parse(bytes) = JSON.parse(bytes.dup.force_encoding(Encoding::UTF_8), max_nesting: DEPTH_MAX)

    # The bytes of each outermost object, in JSON that `parse` may refuse.
    def objects_of(list)
      scanner = StringScanner.new(list)
      depth = 0
      bounds = []
      while scanner.skip_until(/[{}]|"(?:[^"\\]++|\\.)*+"/n)
        bounds << (scanner.pos - 1) if scanner.matched == "{" && (depth += 1) == 1
        bounds << scanner.pos if scanner.matched == "}" && (depth -= 1).zero?
      end
      bounds.each_slice(2).map { |from, to| list.byteslice(from...to) }
    end

    # The answer of /v1/work. A job lacks its payload if `parse` refuses that.
    def work(bytes)
      parse(bytes)
    rescue JSON::ParserError
      jobs = objects_of(bytes.b.delete_prefix("{")).map do |job|
        parse(job)
      rescue JSON::ParserError
        parse(job.sub(/,"payload":.*/mn, "}"))
      end
      parse("{#{bytes.b[/"lost":[^{}]*\}\s*\z/n]}").merge("jobs" => jobs)
    end

    # Strings without a real encoding, as from sockets or under LANG=C, are taken for UTF-8.
    def utf8(text)
      is_raw = [Encoding::BINARY, Encoding::US_ASCII].include?(text.encoding)
      is_raw ? String.new(text, encoding: Encoding::UTF_8) : text.encode(Encoding::UTF_8)
    end

    # The value with only the types of JSON. JSON.generate would send "#<Order>" for an object.
    def plain(value, depth)
      raise SettingError.new("data", "it has over #{DEPTH_MAX} levels") if depth > DEPTH_MAX

      case value
      when String then valid_text("data", value)
      when Integer, Symbol, true, false, nil then value
      when Float then value.finite? ? value : nil
      when Time then value.iso8601(3)
      when Array then value.map { plain(_1, depth + 1) }
      when Hash then value.to_h { |name, it| [plain(name.to_s, depth), plain(it, depth + 1)] }
      else plain(convert(value), depth + 1)
      end
    end

    def convert(value)
      return value.as_json if value.respond_to?(:as_json)
      return value.iso8601 if value.respond_to?(:iso8601)
      return value.to_s if value.is_a?(Numeric)

      raise TypeError, "JSON can't hold a #{value.class}; pass a Hash, or define as_json"
    end

    def valid_text(argument, value)
      text = utf8(value)
      return text if text.valid_encoding?

      raise SettingError.new(argument, "it has bytes that are not UTF-8; pass valid text")
    end

    # The text of a name. Other objects are refused, because their text is no identity.
    def identifier(argument, value)
      case value
      when String, Symbol, Integer then valid_text(argument, value.to_s)
      else raise TypeError, "#{argument} is a #{value.class}; pass a String or an Integer"
      end
    end

    def base64url(bytes) = [bytes].pack("m0").tr("+/", "-_").delete("=")

    def escape(name) = name.b.gsub(/[^\w.~-]/n) { format("%%%02X", _1.ord) }

    def message_row(message, once)
      text = String.new(encode(message.data), encoding: Encoding::UTF_8)
      # JSON needs six bytes for a control character.
      is_text = text.valid_encoding? && !text.match?(/[\x00-\x08\x0b\x0e-\x1f]/)
      payload = is_text ? { payload: text } : { payload_base64: [text].pack("m0") }
      { topic: identifier("topic", message.topic), event: identifier("event", message.event),
        headers: message.headers, once:, **payload }.compact
    end

    def message(topic, row)
      data = row["payload"] || row["payload_base64"].unpack1("m")
      Message.new(topic:, data:, event: row.fetch("event", ""), id: row["id"],
                  time: Time.iso8601(row["time"]), headers: row.fetch("headers", {}))
    end

    def published(row) = Published.new(**row.transform_keys(&:to_sym).slice(*Published.members))

    def presence(row)
      meta = row.key?("meta_base64") ? meta(row["meta_base64"].unpack1("m")) : row["meta"]
      Presence.new(id: row["id"], meta:, node: row["node"], since: Time.iso8601(row["since"]),
                   ref: row["ref"])
    end

    # The metadata of a presence: a JSON value, else text, else bytes.
    def meta(bytes)
      text = String.new(bytes, encoding: Encoding::UTF_8)
      return bytes.b unless text.valid_encoding?

      parse(text) unless text.empty?
    rescue JSON::ParserError
      text
    end
  end
  private_constant :Codec
end
