# frozen_string_literal: true

# An update of a stream.
class Note < ApplicationRecord; end
