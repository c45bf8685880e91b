# frozen_string_literal: true

require "digest"

module Waxwing
  # Maps the names of Active Job's queues to those that nodes accept. A valid name stays as it is.
  module QueueName
    VALID = /\A[A-Za-z0-9.-][\w.-]{0,63}\z/

    module_function

    def of(name)
      name = name.to_s
      return name if name.b.match?(VALID)

      mapped = name.b.gsub(/\A_|[^\w.-]/n, ".").force_encoding(Encoding::UTF_8)
      return mapped if name.ascii_only? && mapped.match?(VALID)

      "#{mapped[0, 55]}-#{Digest::SHA256.hexdigest(name)[0, 8]}"
    end
  end
  private_constant :QueueName
end
