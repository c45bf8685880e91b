# frozen_string_literal: true

require "stringio"

module Waxwing
  # Leaves the schema `waxwing` out of Rails' dumps, because `waxwing database migrate` owns it.
  module SchemaDumps
    # For db/structure.sql.
    module Structure
      # The triggers of `waxwing.watch` need the functions and rows of the schema.
      TRIGGERS = /^(--\n--\ Name:\ .*\ !?waxwing_\w+;\ Type:\ TRIGGER;.*\n--\n\n)?
                  (CREATE|ALTER\ TABLE\ .*)\ TRIGGER\ "?!?waxwing_(roles_)?\d+_\w+.*;\n+/x

      def structure_dump(filename, flags)
        super(filename, [*flags, "--exclude-schema=waxwing"])
        File.binwrite(filename, File.binread(filename).gsub(TRIGGERS, ""))
      end
    end

    # For db/schema.rb, which lists schemas since Rails 7.1, and their tables since 8.1.
    module Schema
      def dump(...)
        @dump_schemas -= ["waxwing"] if defined?(@dump_schemas)
        super
      end

      private

      def schemas(stream)
        all = StringIO.new
        super(all)
        others = all.string.lines.grep_v(/\A\s*create_schema "waxwing"/).join
        stream.print(others) unless others.strip.empty?
      end
    end

    def self.install
      ActiveSupport.on_load(:active_record) do
        ActiveRecord::Tasks::PostgreSQLDatabaseTasks.prepend(Structure)
      end
      ActiveSupport.on_load(:active_record_postgresqladapter) do
        ActiveRecord::ConnectionAdapters::PostgreSQL::SchemaDumper.prepend(Schema)
      end
    end
  end
  private_constant :SchemaDumps
end
