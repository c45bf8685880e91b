# frozen_string_literal: true

# Bundler loads the file with the name of the gem.
require_relative "waxwing"
