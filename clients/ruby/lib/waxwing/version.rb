# frozen_string_literal: true

module Waxwing
  VERSION = "0.7.0"
end
