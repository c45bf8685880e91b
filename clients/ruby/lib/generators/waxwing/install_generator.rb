# frozen_string_literal: true

require "rails/generators"

module Waxwing
  module Generators
    # Makes the edits of the recipe for Rails.
    #
    # Invariants: a second run changes nothing, and each edit that is left out has a line "todo".
    class InstallGenerator < ::Rails::Generators::Base
      desc "Sends Turbo Streams and Active Job's jobs through Waxwing. Run `waxwing init` first."

      APP_FILE = "waxwing.app.toml"
      LAYOUT = "app/views/layouts/application.html.erb"
      ADAPTER = "config.active_job.queue_adapter = :waxwing unless Rails.env.test?"
      # A line that sets the adapter, and no other statement.
      ADAPTER_LINE = /^([ \t]*)(config\.active_job\.queue_adapter\s*=[ \t]*[:"']\w+["']?
                      (?:[ \t]+(?:if|unless)\b[^;\n]*|[ \t]*\#.*)?)[ \t]*(?=\r?$)/x
      private_constant :APP_FILE, :LAYOUT, :ADAPTER, :ADAPTER_LINE

      def check_direction
        raise Thor::Error, "Revert the edits with version control." if behavior == :revoke
      end

      def set_address
        return unless read(".env")

        # The default of `waxwing init` is not the port of Rails.
        edit(".env") { _1.sub(%r{^(APP_URL=http://localhost):8000(?=\r?$)}, '\1:3000') }
      end

      def install_streams
        return todo("config/cable.yml is missing, so Turbo Streams stay as they are") unless cable

        if (file = channel_file)
          return todo("#{file} needs Ruby, so the sockets stay with Rails; see \"Keep Action " \
                      "Cable\" in the recipe")
        end

        edit("config/cable.yml") { adapt(adapt(_1, "development"), "production") }
        edit(LAYOUT, "add <%= action_cable_meta_tag %> to the head of your layouts") do |text|
          next text if text.include?("action_cable_meta_tag")

          text.dup.sub!(%r{^([ \t]*)</head>}, "\\1  <%= action_cable_meta_tag %>\n\\0")
        end
        edit_app_file("add [app.turbo] with refresh = true") do |text|
          next text if text.match?(/^\s*(\[app\.turbo\]|turbo\s*[=.])/)

          "#{text.chomp}\n\n[app.turbo]\n#{'refresh = true'.ljust(36)}" \
            "# a page that loses updates refreshes itself; needs Turbo 8\n"
        end
      end

      def install_jobs
        unless read("config/database.yml")&.match?(/^[^#\n]*postg/)
          return todo("jobs need PostgreSQL, which config/database.yml does not name, so they " \
                      "stay as they are")
        end

        edit_app_file("add pull_jobs = true to [[app]]") do |text|
          next text if text.match?(/^\s*pull_jobs\s*=/)

          line = "#{'pull_jobs = true'.ljust(36)}# bin/rails waxwing:work takes the jobs\n"
          text.dup.sub!(/^\s*\[\[app\]\].*\n(name\b.*\n)?/) { "#{_1}#{line}" }
        end
        set_adapter
        return unless read("config/recurring.yml")&.match?(/^[^#\n]*\bschedule:/)

        todo("Waxwing does not read config/recurring.yml; make each task an [[app.cron]] of " \
             "#{APP_FILE}")
      end

      def show_next_steps
        say "\nNext, run `waxwing dev --database URL`, `bin/rails server` and " \
            "`bin/rails waxwing:work`."
      end

      private

      def set_adapter
        edit("config/application.rb", "add #{ADAPTER}") do |text|
          next text if text.match?(/^[^#\n]*queue_adapter\s*=\s*:waxwing/)

          text = without_adapter("config/application.rb", text)
          text.dup.sub!(/^([ \t]*)class .*< (::)?Rails::Application.*\n/, "\\0\\1  #{ADAPTER}\n\n")
        end
        files("config/{environments,initializers}/**/*.rb").each do |file|
          next if file.end_with?("environments/test.rb") || !read(file).include?("queue_adapter")

          edit(file) { without_adapter(file, _1) }
        end
      end

      def without_adapter(file, text)
        text = text.gsub(ADAPTER_LINE) do |line|
          next line if line.include?("waxwing")

          todo("let the adapter in #{file} finish its jobs before you stop its workers")
          line.sub(/\S/, '# \0')
        end
        if text.match?(/^[^#\n]*queue_adapter\s*=(?![=\s]*[:"']waxwing)/)
          todo("#{file} sets another queue_adapter; remove that")
        end
        text
      end

      # Replaces the section of an environment in cable.yml.
      def adapt(text, environment)
        section = /^#{environment}:[ \t]*\r?\n(?:(?:[ \t]*\r?\n|#.*\n)*[ \t]+\S.*(?:\n|\z))*/
        return text if text[section]&.match?(/^\s+adapter:\s*["']?waxwing/)

        replacement = "#{environment}:\n  adapter: waxwing\n"
        return "#{text.chomp}\n\n#{replacement}" unless text.match?(/^#{environment}:/)
        # Other sections may use an anchor, and the lines of a template belong together.
        return text.sub(section, replacement) if text[section]&.match?(/\A(?!.*(&\w|<%[^=]))/m)

        todo("set adapter: waxwing for #{environment} in config/cable.yml")
        text
      end

      def cable = read("config/cable.yml")

      # The first file with code that nodes would skip.
      def channel_file
        files("app/channels/**/*.rb").find do |file|
          !file.include?("/application_cable/") || read(file).match?(/^\s*def\s/)
        end
      end

      def edit_app_file(advice)
        unless read(APP_FILE)
          @has_advised ||= todo("#{APP_FILE} is missing; run `waxwing init`, then this again")
          return
        end
        edit(APP_FILE, advice) { yield _1 if _1.scan(/^\s*\[\[app\]\]/).one? }
      end

      # The block returns the new text, or nil if it finds no place for its edit.
      def edit(file, advice = nil)
        before = read(file)
        after = yield before if before
        return todo("#{file}: #{advice}") unless after
        return say_status(:identical, file, :blue) if after == before

        File.binwrite(File.join(destination_root, file), after) unless options[:pretend]
        say_status(:edit, file)
      end

      def read(file)
        path = File.join(destination_root, file)
        File.binread(path) if File.file?(path)
      end

      def files(pattern) = Dir.glob(pattern, base: destination_root)

      def todo(text)
        say_status(:todo, text, :yellow)
        true
      end
    end
  end
end
