# frozen_string_literal: true

require "openssl"

module Waxwing
  # Encrypts with AES-GCM, and a key that Rails derives from `secret_key_base` and a label.
  class Cipher
    def initialize(label) = @label = label

    # Only the same `purpose` decrypts the result.
    def encrypt(text, purpose = "")
      nonce = OpenSSL::Random.random_bytes(12)
      cipher = start(:encrypt, nonce, purpose)
      data = cipher.update(text) + cipher.final
      nonce + cipher.auth_tag + data
    end

    # The bytes of the text, or nil if they are changed or have another key or purpose.
    def decrypt(bytes, purpose = "")
      nonce, tag, data = bytes.unpack("a12a16a*")
      return if data.empty?

      cipher = start(:decrypt, nonce, purpose)
      cipher.auth_tag = tag
      cipher.update(data) + cipher.final
    rescue OpenSSL::Cipher::CipherError
      nil
    end

    private

    def start(direction, nonce, purpose)
      cipher = OpenSSL::Cipher.new("aes-256-gcm").public_send(direction)
      cipher.key = ::Rails.application.key_generator.generate_key(@label, 32)
      cipher.iv = nonce
      cipher.auth_data = purpose
      cipher
    end
  end
  private_constant :Cipher
end
