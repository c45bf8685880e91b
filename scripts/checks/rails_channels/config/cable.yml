production:
  adapter: <%= ENV.fetch("ADAPTER") %>
