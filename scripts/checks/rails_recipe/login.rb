# frozen_string_literal: true

# The stock client waits 6 seconds before it reconnects.
Waxwing::Pages::Token.lifetime = 5

module ApplicationCable
  # Replaces the application's empty class.
  class Connection < ActionCable::Connection::Base
    identified_by :user

    def connect
      self.user = cookies.encrypted[:user] || reject_unauthorized_connection
    end
  end
end
