# frozen_string_literal: true

require "action_cable"
require "securerandom"
require "waxwing"
require "waxwing/cable"

module ActionCable
  module SubscriptionAdapter
    # Sends broadcasts to the nodes, which hold the sockets of the pages.
    class Waxwing < Base
      # The key lets the client repeat the broadcast on another node.
      def broadcast(stream, payload)
        ::Waxwing.client.publish(stream, payload, confirm: "cluster", once: SecureRandom.uuid)
      end

      def subscribe(*) = ::Waxwing::Cable.unsupported!("pubsub.subscribe", "use stream_from")

      def unsubscribe(*) = nil

      def shutdown = nil
    end
  end
end
