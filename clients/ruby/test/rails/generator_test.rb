# frozen_string_literal: true

require "generators/waxwing/install_generator"
require "tmpdir"
require_relative "helper"

class GeneratorTest < Minitest::Test
  LAYOUT = "app/views/layouts/application.html.erb"
  FILES = {
    ".env" => "APP_URL=http://localhost:8000\n",
    "waxwing.app.toml" => "# Größe\n[[app]]\nname = \"shop\"\n\n[[app.rule]]\npattern = \"a\"\n",
    "config/database.yml" => "default:\n  adapter: postgresql\n",
    "config/cable.yml" => <<~YAML,
      development:
        adapter: async

      test:
        adapter: test

      production:
        adapter: solid_cable
        connects_to:
          database: { writing: cable }

      # A comment
        channel_prefix: shop
    YAML
    "config/application.rb" => "module Shop\n  class Application < Rails::Application\n",
    "config/environments/production.rb" => "  config.active_job.queue_adapter = :solid_queue\n",
    "config/environments/test.rb" => "  config.active_job.queue_adapter = :test\n",
    "config/routes.rb" => "Rails.application.routes.draw do\n  get \"*all\"\nend\n",
    "app/channels/application_cable/connection.rb" => "class Connection\n  def connect\n",
    "app/channels/room_channel.rb" => "stream_from \"room:\#{id}\" # as others do\n",
    LAYOUT => "<html>\n  <head>\n    <%= javascript_include_tag :all %>\n  </head>\n</html>\n"
  }.freeze

  # Returns the files and the lines "todo" of the first run.
  def install(changes = {})
    files = FILES.merge(changes).compact
    Dir.mktmpdir do |folder|
      paths = files.to_h { |name, _| [name, Pathname(folder).join(name)] }
      paths.each { |name, path| path.tap { _1.dirname.mkpath }.write(files[name]) }
      first, second = Array.new(2) do
        printed, = capture_io do
          Waxwing::Generators::InstallGenerator.start([], destination_root: folder)
        end
        [paths.transform_values { _1.read(encoding: "UTF-8") }, printed.lines.grep(/todo/).join]
      end
      assert_equal first.first, second.first, "a second run changes nothing"
      first
    end
  end

  def test_new_application_gets_all_edits
    files, todo = install
    refute_match(/channels|#{LAYOUT}|routes/o, todo)
    assert_equal({ "development" => "waxwing", "test" => "test", "production" => "waxwing" },
                 YAML.safe_load(files["config/cable.yml"]).transform_values { _1.values.join })
    { ".env" => /:3000$/,
      "waxwing.app.toml" => /"shop"\npull_jobs.*\nhandler.*turbo\]\nrefresh.*"\*"\nhistory/m,
      "config/routes.rb" => /draw do\n  mount Waxwing::Endpoint/,
      "config/application.rb" => /Application\n    config.active_job.queue_adapter = :waxwing/,
      "config/environments/production.rb" => /\A  # config/,
      "config/environments/test.rb" => /\A  config/,
      LAYOUT => /<head>\n    <%= action_cable_meta_tag %>\n/ }
      .each { |name, pattern| assert_match pattern, files[name] }
  end

  def test_each_omitted_edit_is_named
    [["waxwing.app.toml", nil, "waxwing init"], [LAYOUT, nil, "action_cable_meta_tag"],
     ["waxwing.app.toml", "[[app]]\n[[app]]\n", "pull_jobs"], [LAYOUT, "<p>", LAYOUT],
     [LAYOUT, "<head>\n<script></script><%= action_cable_meta_tag if a %>", "before the scripts"],
     ["config/routes.rb", nil, "Waxwing::Endpoint"], [".env", nil, "handler"],
     ["waxwing.app.toml", "[[app]]\n[app.turbo]\n", "refresh = true"],
     ["waxwing.app.toml", "[[app]]\n[[app.rule]]\npattern = \"*\"\n", "a history"],
     ["config/cable.yml", "production: &live\n  adapter: redis\n", "for production"],
     ["config/application.rb", "", "queue_adapter = :waxwing"],
     ["config/environments/staging.rb", "config.active_job.queue_adapter = pick(\n)", "staging"],
     ["config/recurring.yml", "production:\n  a:\n    schedule: every hour\n", "recurring.yml"]]
      .each { |name, text, advice| assert_includes install(name => text).last, advice }
  end

  def test_unsupported_code_keeps_action_cable
    channel = "app/channels/room_channel.rb"
    [[channel, "\nstream_from \"a\" do |message|", "#{channel}:2: a stream"],
     [channel, "stream_for(room) { transmit _1 }", "block"], [channel, "Thread.new {}", "thread"],
     ["config/cable.yml", "production:\n  url: WAXWING_REDIS_URL\n", "as Redis"]]
      .each do |name, text, advice|
      files, todo = install(name => text)
      refute_includes files["config/cable.yml"], "adapter: waxwing"
      assert_includes todo, advice
    end
  end

  def test_meta_tag_moves_before_the_scripts
    script = "  <script></script>\n"
    tag = "  <%= action_cable_meta_tag %>\n"
    files, = install(LAYOUT => "<head>\n#{script}#{tag}</head>")
    assert_equal "<head>\n#{tag}#{script}</head>", files[LAYOUT]
  end

  def test_other_database_keeps_its_adapter
    files, todo = install("config/database.yml" => "default:\n  adapter: sqlite3\n")
    assert_equal FILES["config/application.rb"], files["config/application.rb"]
    assert_includes todo, "PostgreSQL"
  end
end
