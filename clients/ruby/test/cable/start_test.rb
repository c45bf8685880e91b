# frozen_string_literal: true

require "open3"
require_relative "helper"

# Starts an application for each case.
class StartTest < Minitest::Test
  PLAIN = "ws://shop.test:3/cable/shop"
  CLASSES = "#{PLAIN}?classes=1".freeze
  CONNECTION = "app/channels/application_cable/connection.rb"
  CHANNEL = { "app/channels/room_channel.rb" =>
              "class RoomChannel < ActionCable::Channel::Base; end" }.freeze
  # Prints the pages' address, and whether Turbo's key needs the check.
  SHOW = <<~RUBY
    plain = Waxwing::App.find.turbo_secret
    keys = { plain => "plain", OpenSSL::HMAC.hexdigest("SHA256", plain, "checked by Rails") => "checked" }
    puts [ActionCable.server.config.url, keys.fetch(Turbo.signed_stream_verifier_key, "other")].join(" ")
  RUBY

  def connection(code)
    { CONNECTION => "class ApplicationCable::Connection < ActionCable::Connection::Base\n" \
                    "#{code}\nend" }
  end

  def start(files, before: "", after: SHOW, variables: {})
    Dir.mktmpdir do |root|
      code = "require '#{__dir__}/application'\n#{before}\nShop.initialize!\n#{after}"
      printed, = Open3.capture2e(Folder.write(root, files).merge(variables), RbConfig.ruby, "-W0",
                                 "-I#{__dir__}/../../lib", "-e", code, chdir: root)
      printed.strip
    end
  end

  def test_classes_decide_address_and_key
    patch = "Shop.config.after_initialize { Turbo::StreamsChannel.before_subscribe { reject } }"
    hook = "ActiveSupport.on_load(:action_cable_connection) do\n" \
           "prepend(Module.new { def handle_open = close })\nend"
    { { "config/initializers/cable.rb" => hook } => "#{CLASSES} checked",
      connection("") => "#{PLAIN} plain", CHANNEL => "#{CLASSES} plain",
      connection("def disconnect = nil") => "#{CLASSES} plain",
      connection("def connect = nil") => "#{CLASSES} checked",
      { "config/initializers/turbo.rb" => patch } => "#{CLASSES} checked" }
      .each { |files, expected| assert_equal expected, start(files), files }
  end

  def test_other_adapter_signs_checked_names
    files = connection("def connect = nil")
            .merge("config/cable.yml" => "production: { adapter: async }")
    key = "Shop.config.turbo.signed_stream_verifier_key = Waxwing::App.find.turbo_secret"
    { "" => "other", key => "checked",
      "#{key}; Shop.config.action_cable.url = '#{PLAIN}'" => "#{CLASSES} checked" }
      .each { |before, expected| assert_equal expected, start(files, before:), before }
  end

  def test_missing_route_stops_only_servers
    files = connection("def connect = nil").merge("config/routes.rb" => nil)
    assert_match(/route to run ApplicationCable::Connection; add `mount/, start(files))
    assert_match(/route to run RoomChannel/, start(CHANNEL.merge("config/routes.rb" => nil)))
    [{ before: "APP_PATH = ''" }, { variables: { "RAILS_ENV" => "test" } },
     { before: "require 'rake'; Rake.application.init('rails', ['assets:precompile'])" }]
      .each { assert_equal "#{CLASSES} checked", start(files, **_1), _1 }
  end

  def test_reload_follows_a_new_check
    edit = connection("def connect = nil")[CONNECTION]
    after = "#{SHOW}File.write('#{CONNECTION}', #{edit.inspect})\nShop.reloader.reload!\n#{SHOW}"
    assert_equal "#{PLAIN} plain\n#{CLASSES} checked",
                 start(connection(""), after:, variables: { "RAILS_ENV" => "development" })
  end

  def test_adapter_may_come_from_a_variable
    files = { "config/cable.yml" => "production: { adapter: <%= ENV['ADAPTER'] %> }" }
    assert_equal "#{PLAIN} plain", start(files, variables: { "ADAPTER" => "waxwing" })
  end

  def test_empty_namespace_is_refused
    files = { "config/cable.yml" => "production:\n  adapter: waxwing\n  namespace: <%= nil %>" }
    assert_match(/namespace: it is empty/, start(files))
  end

  def test_console_disconnects_a_user
    after = <<~RUBY
      Waxwing.client = fake = Waxwing::Fake.new
      ActionCable.server.remote_connections.where(user: "7").disconnect
      puts fake.messages.map { "\#{_1.topic} \#{_1.json['type']}" }
    RUBY
    assert_equal "action_cable/7 disconnect", start(connection("identified_by :user"), after:)
  end
end
