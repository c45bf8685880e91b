Rails.application.routes.draw do
  resource :session, only: %i[show create destroy]
  mount Waxwing::Endpoint.new, at: "/waxwing" if ENV["ADAPTER"] == "waxwing"
end
