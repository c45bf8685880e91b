# frozen_string_literal: true

require_relative "helper"

class TokensTest < Minitest::Test
  def client = Waxwing::Http.new(app: VECTORS["value"])

  def test_token_has_the_given_claims
    claims = claims_of(client.token(7, subscribe: "room:*", expires: 60, namespace: "acme"))
    assert_equal 60, claims.delete("exp") - claims.delete("iat")
    assert_equal({ "iss" => "shop", "aud" => "waxwing", "sub" => "7", "namespace" => "acme",
                   "subscribe" => ["room:*"] }, claims)
  end

  def test_private_key_signs_with_ed25519
    key = OpenSSL::PKey.generate_key("ED25519")
    token = Waxwing::Http.new(secret: key.private_to_pem, issuer: "login").token("ann")
    text, _, signature = token.rpartition(".")
    assert key.verify(nil, signature.tr("-_", "+/").unpack1("m"), text)
  end

  def test_unusable_token_is_refused
    assert_raises(Waxwing::TokenTooLongError) { client.token("ann", info: { a: "x" * 8000 }) }
    assert_raises(TypeError) { client.token(Object.new) }
    assert_raises(TypeError) { client.token("ann", subscribe: { room: 1 }) }
    assert_code("invalid") { client.token("ann", expires: Time.now + 60) }
    assert_code("") { client.token("ann", subscribe: Array.new(257, "a")) }
    assert_code("") { Waxwing::Http.new(secret: "short", issuer: "login").token("ann") }
  end

  def test_literal_escapes_patterns
    assert_equal 'a\\*\\?\\[b\\]\\\\', Waxwing.literal("a*?[b]\\")
  end
end
