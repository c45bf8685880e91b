# frozen_string_literal: true

require_relative "errors"

module Waxwing
  # A value that follows the files of keys or certificates. Threads can share it.
  #
  # Invariant: a bad file never replaces a good value. Only the first load raises its error.
  class FromFiles
    # `files` maps the names of arguments to paths or nil. The block receives the contents.
    def initialize(files, &load)
      @files = files.compact.transform_values { File.expand_path(_1) }
      @load = load
      contents = read
      @last = [contents, load.call(contents)]
      # A pipe can be read only once.
      @files = {} unless @files.values.all? { File.file?(_1) }
    end

    def value
      return @last[1] if @files.empty?

      contents = read
      @last = [contents, @load.call(contents)] unless contents == @last[0]
      @warning = nil
      @last[1]
    rescue SettingError => e
      warn("waxwing: the client keeps the last good file: #{e.message}") if e.message != @warning
      @warning = e.message
      @last[1]
    end

    def inspect = "#<#{self.class}>"

    private

    def read
      @files.to_h do |name, path|
        content = File.binread(path).delete_prefix("\uFEFF".b)
        raise SettingError.new(name, "the file #{path} is empty") if content.strip.empty?

        [name, content]
      rescue Errno::ENOENT
        raise MissingFileError.new(name, "the file #{path} does not exist")
      rescue SystemCallError => e
        raise SettingError.new(name, "can't read the file: #{e.message}")
      end
    end
  end
  private_constant :FromFiles
end
