# frozen_string_literal: true

require_relative "state"

module Waxwing
  module Cable
    # Restores and packs the instance variables of the connection and the channels of one call.
    #
    # Invariant: a record of the connection is either in its variable, or waits to be loaded.
    class Variables
      # Rails sets these again in each call.
      OF_CONNECTION = %i[@_waxwing @_internal_subscriptions @coder @env @logger @message_buffer
                         @protocol @request @server @socket @subscriptions @websocket
                         @worker_pool].freeze
      OF_CHANNEL = %i[@_streams @active_periodic_timers @connection @identifier @parameter_filter
                      @params @defer_subscription_confirmation_counter
                      @subscription_confirmation_claimed].freeze

      # A call that leaves continues with nil for a variable that no longer fits the application.
      def initialize(is_leaving)
        @is_leaving = is_leaving
        @state = State.new
        @unloaded = {}
        @initial = {}.compare_by_identity
      end

      # Whether this call has raised State::Stale. The application may have rescued that.
      def stale? = @is_stale

      def deleted_record? = @state.deleted?

      # `initialize` runs in each call, so its objects need no packing.
      def note_initial(object)
        object.instance_variables.each { @initial[object.instance_variable_get(_1)] = true }
      end

      def restore(object, variables)
        variables.each do |name, packed|
          object.instance_variable_set(name, @state.unpack(packed))
        rescue State::Stale, NameError, *"ActiveJob::DeserializationError".safe_constantize => e
          raise_stale("#{name} of #{object.class}: #{e.message}") unless @is_leaving
          object.instance_variable_set(name, nil)
        end
      end

      # Leaves the variables with records to `load`.
      def restore_connection(connection, variables)
        lazy, plain = variables.partition { State.records?(_2) }
        restore(@connection = connection, plain)
        @unloaded = lazy.to_h
      end

      def load(names)
        return if @unloaded.empty?

        (names.include?(:all) ? @unloaded.keys : names.map(&:to_s)).each do |name|
          packed = @unloaded.delete(name) or next
          load_record(name, packed)
        end
      end

      # These two yield an error for each variable that can't be packed. It keeps its `old` value.

      def of_connection(connection, old, &)
        pack(connection, OF_CONNECTION + @unloaded.keys.map(&:to_sym), old, &).merge(@unloaded)
      end

      def of_channel(channel, old, &)
        has_own_params = channel.params != ::ActiveSupport::JSON.decode(channel.identifier)
        pack(channel, has_own_params ? OF_CHANNEL - [:@params] : OF_CHANNEL, old, &)
      end

      private

      def load_record(name, packed)
        restore(@connection, name => packed)
        return if @is_leaving || !@state.deleted?(packed)

        is_identifier = @connection.identifiers.any? { name == "@#{_1}" }
        raise_stale("the record in #{name} is deleted") if is_identifier
      rescue StandardError
        # The next call needs the record, also if the database has failed in this one.
        @unloaded[name] = packed unless @connection.instance_variable_defined?(name)
        raise
      end

      def raise_stale(reason)
        @is_stale = true
        raise State::Stale, reason
      end

      def pack(object, skipped, old)
        (object.instance_variables - skipped).each_with_object({}) do |name, packed|
          value = object.instance_variable_get(name)
          packed[name.name] = @state.pack(value)
        rescue TypeError => e
          next if @initial.key?(value)

          packed.update(old.slice(name.name)) if old
          yield Error.new("#{name} of #{object.class} has #{e.message}, which nodes can't keep " \
                          "between calls", code: "unsupported", hint: State::ADVICE)
        end
      end
    end
  end
end
