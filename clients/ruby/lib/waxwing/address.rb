# frozen_string_literal: true

require "ipaddr"
require "uri"
require_relative "errors"

module Waxwing
  # Where a node, or a load balancer in front of nodes, serves the HTTP API.
  Address = Struct.new(:secure, :host, :port, :path) do
    # Reads an address such as "http://127.0.0.1:7402" or "a.example.com:7402".
    def self.parse(text, secure:)
      url = URI.parse(text.include?("://") ? text : "http#{'s' if secure}://#{text}")
      is_valid = url.is_a?(URI::HTTP) && url.hostname && url.port.between?(1, 65_535)
      raise URI::InvalidURIError unless is_valid

      if url.userinfo || url.query || url.fragment
        raise SettingError.new("nodes", "an address has a user, ? or #; remove it, and pass key:")
      end

      new(url.scheme == "https", url.hostname.downcase, url.port, url.path.chomp("/"))
    rescue URI::InvalidURIError
      reason = "#{text.inspect} is not a node's address; write http://127.0.0.1:7402"
      raise SettingError.new("nodes", reason)
    end

    def authority = host.include?(":") ? "[#{host}]:#{port}" : "#{host}:#{port}"

    def loopback?
      host == "localhost" || IPAddr.new(host).loopback?
    rescue IPAddr::Error
      false
    end

    def to_s = "http#{'s' if secure}://#{authority}#{path}"
  end
  private_constant :Address
end
