# frozen_string_literal: true

require_relative "lib/waxwing/version"

Gem::Specification.new do |spec|
  spec.name = "waxwing-client"
  spec.version = Waxwing::VERSION
  spec.summary = "Publish, presence and tokens for Waxwing, with Turbo Streams and jobs for Rails"
  spec.authors = ["The Waxwing authors"]
  spec.license = "Apache-2.0"
  spec.required_ruby_version = ">= 3.1"
  spec.files = Dir["README.md", "lib/**/*.{rb,js}", "sig/**/*.rbs", base: __dir__]
end
