# frozen_string_literal: true

require "generators/waxwing/install_generator"
require "tmpdir"
require_relative "helper"

class GeneratorTest < Minitest::Test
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
    "app/channels/application_cable/connection.rb" => "class Connection\nend\n",
    "app/views/layouts/application.html.erb" => "<html>\n  <head>\n  </head>\n</html>\n"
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
    files, = install
    assert_equal({ "development" => "waxwing", "test" => "test", "production" => "waxwing" },
                 YAML.safe_load(files["config/cable.yml"]).transform_values { _1.values.join })
    { ".env" => /:3000$/,
      "waxwing.app.toml" => /"shop"\npull_jobs = true.*\[app.turbo\]\nrefresh/m,
      "config/application.rb" => /Application\n    config.active_job.queue_adapter = :waxwing/,
      "config/environments/production.rb" => /\A  # config/,
      "config/environments/test.rb" => /\A  config/,
      "app/views/layouts/application.html.erb" => %r{meta_tag %>\n  </head>} }
      .each { |name, pattern| assert_match pattern, files[name] }
  end

  def test_each_omitted_edit_is_named
    layout = "app/views/layouts/application.html.erb"
    [["waxwing.app.toml", nil, "waxwing init"], [layout, nil, "action_cable_meta_tag"],
     ["waxwing.app.toml", "[[app]]\n[[app]]\n", "pull_jobs"], [layout, "<p>", layout],
     ["config/cable.yml", "production: &live\n  adapter: redis\n", "for production"],
     ["config/application.rb", "", "queue_adapter = :waxwing"],
     ["config/environments/staging.rb", "config.active_job.queue_adapter = pick(\n)", "staging"],
     ["config/recurring.yml", "production:\n  a:\n    schedule: every hour\n", "recurring.yml"]]
      .each { |name, text, advice| assert_includes install(name => text).last, advice }
  end

  def test_login_check_keeps_action_cable
    { "application_cable/connection.rb" => "  def connect\n", "room_channel.rb" => "" }
      .each do |name, text|
      files, todo = install("app/channels/#{name}" => text)
      assert_equal FILES["config/cable.yml"], files["config/cable.yml"]
      assert_includes todo, name
    end
  end

  def test_other_database_keeps_its_adapter
    files, todo = install("config/database.yml" => "default:\n  adapter: sqlite3\n")
    assert_equal FILES["config/application.rb"], files["config/application.rb"]
    assert_includes todo, "PostgreSQL"
  end
end
