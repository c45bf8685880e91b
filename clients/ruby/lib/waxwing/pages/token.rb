# frozen_string_literal: true

require "openssl"
require_relative "../codec"

module Waxwing
  module Pages
    # Carries a page's cookies and site to nodes on another host, which receive no cookies.
    #
    # Invariant: only the Rails application can read or make a token.
    module Token
      PARAMETER = "waxwing_token"
      CIPHER = "aes-256-gcm"
      IV_BYTES = 12
      TAG_BYTES = 16
      # Nodes accept addresses of up to 8 KiB.
      COOKIES_MAX = 5900
      private_constant :CIPHER, :IV_BYTES, :TAG_BYTES, :COOKIES_MAX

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
          cipher = OpenSSL::Cipher.new(CIPHER).encrypt
          cipher.key = key
          iv = cipher.random_iv
          text = [Time.now.to_f + lifetime, site, cookies].map { _1.to_s.b }.join("\n")
          encrypted = cipher.update(text) + cipher.final
          Codec.base64url(iv + cipher.auth_tag + encrypted)
        end

        # The site and the cookies, or nil if the token is invalid or expired.
        def read(token)
          bytes = token.tr("-_", "+/").unpack1("m")
          iv, tag, encrypted = bytes.unpack("a#{IV_BYTES}a#{TAG_BYTES}a*")
          return if encrypted.empty?

          cipher = OpenSSL::Cipher.new(CIPHER).decrypt
          cipher.key = key
          cipher.iv = iv
          cipher.auth_tag = tag
          expiry, *content = (cipher.update(encrypted) + cipher.final).split("\n", 3)
          content if Time.now.to_f < expiry.to_f
        rescue OpenSSL::Cipher::CipherError
          nil
        end

        private

        def key = ::Rails.application.key_generator.generate_key("waxwing/page token", 32)
      end
    end
  end
end
