# frozen_string_literal: true

require_relative "app"
require_relative "tenant"

# Signed tokens, which give the users of an application rights of their own.
module Waxwing
  # Returns the pattern that matches only this topic. Without it, a user who names a room "*" gets a
  # token for all rooms.
  def self.literal(topic) = topic.gsub(/[*?\[\]\\]/) { "\\#{_1}" }

  # Signs tokens with a secret, or with a private Ed25519 key in PEM format.
  class Signer
    SECRET_LENGTH_MIN = 32
    TOKEN_LENGTH_MAX = 8192
    PATTERNS_MAX = 256

    def initialize(secret, issuer, kid)
      @secret = secret.strip
      @issuer = issuer
      @kid = kid && Codec.identifier("kid", kid)
    end

    def token(user, subscribe: nil, publish: nil, presence: nil, lease: nil, expires: 3600,
              info: nil, namespace: nil, audience: "waxwing", claims: {})
      rights = { subscribe:, publish:, presence:, lease: }.compact.to_h do |right, patterns|
        [right, [patterns].flatten.map { Codec.identifier(right, _1) }]
      end
      check_count(rights.values.sum(&:size))
      now = Time.now.to_i
      payload = { iss: @issuer, aud: audience, iat: now, exp: now + seconds(expires), namespace:,
                  sub: (Codec.identifier("user", user) unless user.nil?), info:, **rights }
      sign(payload.compact.merge(claims))
    end

    def inspect = "#<#{self.class} #{@issuer}>"

    private

    # A Time would give a token for decades.
    def seconds(expires)
      return expires.to_i if expires.is_a?(Numeric)

      raise SettingError.new("expires", "it is a #{expires.class}; pass seconds, such as 3600")
    end

    def check_count(count)
      hint = "nodes accept at most #{PATTERNS_MAX} in all rights together; use broader ones"
      raise Error.new("the token has #{count} patterns", hint:) if count > PATTERNS_MAX
    end

    def sign(payload)
      is_pem = @secret.include?("-----BEGIN")
      header = { alg: is_pem ? "EdDSA" : "HS256", typ: "JWT", kid: @kid }.compact
      text = [header, payload].map { Codec.base64url(Codec.dump(_1)) }.join(".")
      token = "#{text}.#{Codec.base64url(is_pem ? ed25519(text) : hmac(text))}"
      return token if token.size <= TOKEN_LENGTH_MAX

      hint = "nodes accept at most #{TOKEN_LENGTH_MAX}; use patterns, or less info"
      raise TokenTooLongError.new("the token has #{token.size} bytes", hint:)
    end

    def hmac(text)
      return OpenSSL::HMAC.digest("SHA256", @secret, text) if @secret.bytesize >= SECRET_LENGTH_MIN

      raise Error.new("the secret has less than #{SECRET_LENGTH_MIN} characters",
                      hint: "create one with: head -c 32 /dev/urandom | base64")
    end

    def ed25519(text)
      key = OpenSSL::PKey.read(@secret, "")
      key.oid == "ED25519" ? key.sign(nil, text) : raise(OpenSSL::PKey::PKeyError)
    rescue OpenSSL::PKey::PKeyError
      raise Error.new("the secret is no private Ed25519 key",
                      hint: "create one with: openssl genpkey -algorithm ed25519")
    end
  end
  private_constant :Signer
end
