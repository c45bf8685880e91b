module ApplicationCable
  # The login that Rails 8 generates, with a record of its calls.
  class Connection < ActionCable::Connection::Base
    identified_by :current_user

    def connect
      self.current_user = Session.find_by(id: cookies.signed[:session_id])&.user
      Calls.record(current_user, "connect")
      current_user || reject_unauthorized_connection
    end

    def disconnect = Calls.record(current_user, "disconnect")
  end
end
