# frozen_string_literal: true

require "action_cable"
require "securerandom"
require "waxwing"

module ActionCable
  module SubscriptionAdapter
    # Sends broadcasts to the nodes, which hold the sockets of the pages.
    class Waxwing < Base
      # The key lets the client repeat the broadcast on another node.
      def broadcast(stream, payload)
        ::Waxwing.client.publish(stream, payload, confirm: "cluster", once: SecureRandom.uuid)
      end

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
