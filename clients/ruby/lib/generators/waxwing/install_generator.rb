# frozen_string_literal: true

require "rails/generators"

module Waxwing
  module Generators
    # Makes the edits of the recipe for Rails.
    #
    # Invariants: a second run changes nothing, and each edit that is left out has a line "todo".
    class InstallGenerator < ::Rails::Generators::Base
      desc "Moves Action Cable's sockets and Active Job to Waxwing. Run `waxwing init` first."

      APP_FILE = "waxwing.app.toml"
      LAYOUT = "app/views/layouts/application.html.erb"
      ADAPTER = "config.active_job.queue_adapter = :waxwing unless Rails.env.test?"
      # A line that sets the adapter, and no other statement.
      ADAPTER_LINE = /^([ \t]*)(config\.active_job\.queue_adapter\s*=[ \t]*[:"']\w+["']?
                      (?:[ \t]+(?:if|unless)\b[^;\n]*|[ \t]*\#.*)?)[ \t]*(?=\r?$)/x
      ROUTE = 'mount Waxwing::Endpoint.new, at: "/waxwing"'
      HANDLER = 'handler = "${APP_URL}/waxwing"'
      META_TAG = "<%= action_cable_meta_tag %>"
      # Code of channels that needs the socket in its own process, with its replacement.
      UNSUPPORTED = {
        /\bstream_(from|for|or_reject_for)\b.*(\sdo\b|\)\s*\{|->|[(,]\s*&|\b(lambda|proc)\b)/ =>
          "a stream can't have a block; broadcast the final message",
        /\bThread\.(new|start)\b/ => "a thread can't reach the socket; use periodically, or a job",
        /\bserver\.connections\b/ => "Rails has no list of the sockets; store who is connected"
      }.freeze
      private_constant :APP_FILE, :LAYOUT, :ADAPTER, :ADAPTER_LINE, :ROUTE, :HANDLER, :META_TAG,
                       :UNSUPPORTED

      def check_direction
        raise Thor::Error, "Revert the edits with version control." if behavior == :revoke
      end

      def set_address
        return unless read(".env")

        # The default of `waxwing init` is not the port of Rails.
        edit(".env") { _1.sub(%r{^(APP_URL=http://localhost):8000(?=\r?$)}, '\1:3000') }
      end

      def add_route
        routes = files("config/routes{.rb,/**/*.rb}")
        return if routes.any? { read(_1).match?(/^[^#\n]*Waxwing::Endpoint/) }

        edit("config/routes.rb", "add #{ROUTE}") do |text|
          text.dup.sub!(/^([ \t]*)\S*routes\.draw do[ \t]*(#.*)?\r?\n/, "\\0\\1  #{ROUTE}\n\n")
        end
      end

      def install_streams
        return todo("config/cable.yml is missing, so Turbo Streams stay as they are") unless cable

        reasons = unsupported_code
        reasons << "config/cable.yml uses the nodes as Redis" if cable.include?("WAXWING_REDIS_URL")
        if reasons.each { todo(_1) }.any?
          return todo("the sockets stay with Rails; change that, then run this again")
        end

        edit("config/cable.yml") { adapt(adapt(_1, "development"), "production") }
        add_meta_tag
        add_handler
        turn_on_streams
      end

      def install_jobs
        unless read("config/database.yml")&.match?(/^[^#\n]*postg/)
          return todo("jobs need PostgreSQL, which config/database.yml does not name, so they " \
                      "stay as they are")
        end

        edit_app_file("add pull_jobs = true to [[app]]") do |text|
          next text if text.match?(/^\s*pull_jobs\s*=/)

          with_setting(text, setting("pull_jobs = true", "bin/rails waxwing:work takes the jobs"))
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

      # Action Cable's client must load after the tag's script.
      def add_meta_tag
        edit(LAYOUT, "put #{META_TAG} before the scripts of your layouts") do |text|
          tag = text.index("action_cable_meta_tag")
          next text if tag && !text[0, tag].match?(/<script|javascript_\w+/)

          text = text.sub(/^[ \t]*#{META_TAG}[ \t]*\r?\n/o, "")
          next if text.include?("action_cable_meta_tag")

          head = /^([ \t]*)<head(\s.*)?>\s*?\n([ \t]*<meta charset.*\n)?/
          text.sub!(head, "\\0\\1  #{META_TAG}\n")
        end
      end

      def add_handler
        edit_app_file("add #{HANDLER} to [[app]]") do |text|
          # The `handler` of a rule is a list.
          next text if text.match?(/^\s*handler\s*=\s*["']/)
          next unless "#{text}#{read('.env')}".match?(/^[^#\n]*APP_URL/)

          with_setting(text, setting(HANDLER, "runs the connection class and the channels"))
        end
      end

      def turn_on_streams
        edit_app_file("add [app.turbo] with refresh = true, and a rule with history") do |text|
          unless text.match?(/^\s*(\[app\.turbo\]|turbo\s*[=.])/)
            refresh = setting("refresh = true", "a page that loses updates reloads; needs Turbo 8")
            text = "#{text.chomp}\n\n[app.turbo]\n#{refresh}"
          end
          todo("set refresh = true in [app.turbo]") unless text.match?(/^[^#\n]*refresh\s*=/)
          rule = text.split(/^\s*\[/).grep(/^\s*pattern\s*=\s*["']\*["']/).first
          if rule
            todo('give the rule "*" a history') unless rule.match?(/^\s*history\s*=/)
            next text
          end

          history = setting('history = "100 5m"', "a page receives the updates that it has missed")
          "#{text.chomp}\n\n[[app.rule]]\npattern = \"*\"\n#{history}"
        end
      end

      def unsupported_code
        files("app/channels/**/*.rb").flat_map do |file|
          read(file).each_line.with_index(1).filter_map do |line, number|
            code = line.sub(/(^|\s)#(?!\{).*/, "")
            _, advice = UNSUPPORTED.find { |pattern, _| code.match?(pattern) }
            "#{file}:#{number}: #{advice}" if advice
          end
        end
      end

      def setting(line, comment) = "#{line.ljust(36)}# #{comment}\n"

      def with_setting(text, line)
        text.dup.sub!(/^\s*\[\[app\]\].*\n(name\b.*\n)?/) { "#{_1}#{line}" }
      end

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
