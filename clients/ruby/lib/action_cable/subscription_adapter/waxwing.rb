# frozen_string_literal: true

require "action_cable"
require "waxwing"
require "waxwing/turbo"

module ActionCable
  module SubscriptionAdapter
    # Sends broadcasts to the nodes, which hold the sockets of the pages.
    class Waxwing < Base
      def initialize(server)
        super
        cable = server.config.cable
        if cable[:channel_prefix].present?
          reason = "pages receive no stream with a prefix; remove it from config/cable.yml"
          raise ::Waxwing::SettingError.new("channel_prefix", reason)
        end
        @turbo = ::Waxwing::Turbo.new(cable)
      end

      def broadcast(stream, payload) = @turbo.broadcast(stream, payload)

      # Action Cable calls this in a pool of threads that would hide an exception.
      def subscribe(stream, *)
        logger.error("waxwing: a socket of Rails gets no broadcasts of #{stream.inspect}; add " \
                     "action_cable_meta_tag to the layout, or use the adapter redis for channels")
      end

      def unsubscribe(*) = nil

      def shutdown = nil
    end
  end
end
