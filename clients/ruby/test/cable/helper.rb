# frozen_string_literal: true

# These tests start Rails themselves. They use SQLite, or the database of DATABASE_URL.
require "fileutils"
require "json"
require "minitest/autorun"
require "tmpdir"

module Folder
  APP = "app=shop,grpc=node:1,http=node:2,pages=http://shop.test:3,ca=none,secret=" \
        "#{'A' * 43}".freeze
  ROUTES = 'Rails.application.routes.draw { mount Waxwing::Endpoint.new, at: "/waxwing" }'
  FILES = { "config/routes.rb" => ROUTES,
            "config/cable.yml" => "<%= Rails.env %>: { adapter: waxwing }" }.freeze

  # Writes the application's files, and returns its variables.
  def self.write(root, files)
    FILES.merge(files).compact.each do |name, text|
      FileUtils.mkdir_p(File.dirname(path = "#{root}/#{name}"))
      File.write(path, text)
    end
    { "ROOT" => root, "RAILS_ENV" => "production", "WAXWING_APP" => APP,
      "DATABASE_URL" => ENV.fetch("DATABASE_URL", "sqlite3:#{root}/db") }
  end
end
