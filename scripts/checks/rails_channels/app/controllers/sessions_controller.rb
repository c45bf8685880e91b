class SessionsController < ActionController::Base
  skip_forgery_protection

  def show = render(inline: "<%= action_cable_meta_tag %>")

  def create
    id = User.find_by!(name: params[:name]).sessions.create!.id
    cookies.signed.permanent[:session_id] = { value: id, httponly: true, same_site: :lax }
    head :ok
  end

  def destroy
    user = Session.find(cookies.signed[:session_id]).destroy!.user
    ActionCable.server.remote_connections.where(current_user: user).disconnect
    head :ok
  end
end
