# frozen_string_literal: true

require "json"
require "set"
require_relative "../cipher"

module Waxwing
  module Cable
    # Converts instance variables to the encrypted texts that nodes keep, for one call.
    #
    # Invariant: a packed value is a plain JSON value, or an array that begins with its type.
    class State
      CIPHER = Cipher.new("waxwing/cable state")
      BYTES_MAX = 32 << 10
      ADVICE = "keep an id or a saved record, use a local variable, or add a serializer of " \
               "Active Job"

      # The state does not fit this version of the application.
      class Stale < Error; end

      class << self
        def records?(packed) = packed.is_a?(Array) && packed.flatten.include?("Record")

        # `purpose` keeps the state of one subscription from passing for that of another.
        def encrypt(value, purpose)
          text = [CIPHER.encrypt(JSON.generate(value), purpose)].pack("m0")
          return text if text.size < BYTES_MAX

          raise Error.new("the state of #{purpose} has #{text.size} bytes, and nodes keep " \
                          "#{BYTES_MAX}", hint: "keep large values in the database or the cache")
        end

        def decrypt(text, purpose)
          bytes = CIPHER.decrypt(text.unpack1("m"), purpose)
          raise Stale, "the state of #{purpose} is from another secret_key_base" unless bytes

          JSON.parse(bytes.force_encoding(Encoding::UTF_8))
        end
      end

      def initialize
        @records = {}
        @deleted = []
      end

      # Whether this call has met a deleted record, in `packed` or anywhere.
      def deleted?(packed = @deleted) = [packed].flatten.intersect?(@deleted)

      def pack(value)
        return value if plain?(value)

        case value
        when Symbol then ["Symbol", value.name]
        when Float then ["Float", [value].pack("G").unpack1("H*")]
        when String then ["String", [value].pack("m0"), value.encoding.name, value.html_safe?]
        when Array then ["Array", *value.map { pack(_1) }]
        when Set then ["Set", *value.map { pack(_1) }]
        when Hash then pack_hash(value)
        else pack_object(value)
        end
      end

      def unpack(packed)
        case packed
        in ["Symbol", name] then name.to_sym
        in ["Float", bytes] then [bytes].pack("H*").unpack1("G")
        in ["String", bytes, encoding, is_html]
          bytes.unpack1("m0").force_encoding(encoding).then { is_html ? _1.html_safe : _1 }
        in ["Array", *items] then items.map { unpack(_1) }
        in ["Set", *items] then items.to_set { unpack(_1) }
        in ["Hash", is_indifferent, default, *items]
          hash = Hash.new(unpack(default)).update(items.map { unpack(_1) }.each_slice(2).to_h)
          is_indifferent ? hash.with_indifferent_access : hash
        in ["Time", text] then Time.iso8601(text)
        in ["Record", id, is_destroyed] then @records[id] ||= locate(id, is_destroyed)
        in ["Argument", argument] then ::ActiveJob::Arguments.deserialize([argument]).first
        else packed
        end
      end

      private

      def plain?(value)
        case value
        when nil, true, false, Integer then true
        when Float then value.finite?
        when String
          !value.html_safe? &&
            (value.ascii_only? || (value.encoding == Encoding::UTF_8 && value.valid_encoding?))
        end
      end

      def pack_hash(hash)
        raise TypeError, "a Hash with a block" if hash.default_proc

        is_indifferent = hash.is_a?(::ActiveSupport::HashWithIndifferentAccess)
        ["Hash", is_indifferent, pack(hash.default), *hash.flatten.map { pack(_1) }]
      end

      def pack_object(value)
        return ["Time", value.iso8601(9)] if value.instance_of?(Time)

        if value.respond_to?(:to_global_id)
          raise TypeError, "an unsaved #{value.class}" if value.try(:new_record?)

          return ["Record", value.to_global_id.to_s, value.try(:destroyed?)]
        end
        raise ArgumentError unless defined?(::ActiveJob)

        require "active_job/arguments"
        ["Argument", ::ActiveJob::Arguments.serialize([value]).first]
      rescue ArgumentError
        raise TypeError, "an instance of #{value.class}"
      end

      def locate(text, is_destroyed)
        id = ::GlobalID.parse(text)
        model = id.model_name.safe_constantize or raise Stale, "#{id.model_name} no longer exists"
        begin
          (::GlobalID::Locator.locate(id) unless is_destroyed) || stand_in(model, id, is_destroyed)
        rescue *"ActiveRecord::RecordNotFound".safe_constantize
          stand_in(model, id, false)
        end
      end

      # Action Cable would still have the object of a deleted record. This one has only its id.
      def stand_in(model, id, is_destroyed)
        @deleted << id.to_s
        record = model.try(:instantiate, Array(model.try(:primary_key)).zip([*id.model_id]).to_h)
        record&.tap { _1.instance_variable_set(:@destroyed, true) if is_destroyed }
      end
    end
  end
end
