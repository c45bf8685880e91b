# frozen_string_literal: true

module Waxwing
  VERSION = "0.8.0"
end
