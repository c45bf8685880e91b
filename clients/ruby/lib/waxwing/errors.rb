# frozen_string_literal: true

module Waxwing
  # A request that failed. The message has the reason and the next step.
  class Error < StandardError
    # The name of the error in the nodes' answers, such as "forbidden" or "no_history".
    attr_reader :code
    # What to do, if it is known.
    attr_reader :hint
    # Seconds to wait before the next try, if the node has sent them.
    attr_reader :retry_after

    def initialize(message, code: "", hint: "", retry_after: nil)
      super(hint.empty? ? message : "#{message} (#{hint})")
      @code = code
      @hint = hint
      @retry_after = retry_after
    end
  end

  # No node has answered. The message has the reason for each address.
  class NoNodeError < Error; end

  # An argument or a variable has a wrong value. The message begins with its name.
  class SettingError < Error
    def initialize(name, reason)
      super("#{name}: #{reason}", code: "invalid")
    end
  end

  # An argument or a variable names a file that does not exist.
  class MissingFileError < SettingError; end

  # A token has more bytes than nodes accept.
  class TokenTooLongError < Error; end
end
