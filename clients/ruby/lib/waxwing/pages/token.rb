# frozen_string_literal: true

require_relative "../cipher"
require_relative "../codec"

module Waxwing
  module Pages
    # Carries a page's cookies and site to nodes on another host, which receive no cookies.
    #
    # Invariant: only the Rails application can read or make a token.
    module Token
      PARAMETER = "waxwing_token"
      # Nodes accept addresses of up to 8 KiB.
      COOKIES_MAX = 5900
      private_constant :COOKIES_MAX

      @lifetime = 60

      class << self
        # The seconds for which a token opens sockets.
        attr_accessor :lifetime

        # `site` is a scheme with a host. `cookies` is the value of the header.
        def issue(site, cookies)
          if cookies.to_s.bytesize > COOKIES_MAX
            ::Rails.logger.error("waxwing: a page has over #{COOKIES_MAX} bytes of cookies, so " \
                                 "its socket may not open; serve the nodes on the site's host")
          end
          text = [Time.now.to_f + lifetime, site, cookies].map { _1.to_s.b }.join("\n")
          Codec.base64url(cipher.encrypt(text))
        end

        # The site and the cookies, or nil if the token is invalid or expired.
        def read(token)
          expiry, *content = cipher.decrypt(token.tr("-_", "+/").unpack1("m"))&.split("\n", 3)
          content if Time.now.to_f < expiry.to_f
        end

        private

        def cipher = Cipher.new("waxwing/page token")
      end
    end
  end
end
