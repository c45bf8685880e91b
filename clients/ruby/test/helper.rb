# frozen_string_literal: true

require "minitest/autorun"
require "tmpdir"
require "waxwing"

VECTORS = JSON.parse(File.read("#{__dir__}/../../../testdata/app-variable.json"))

module Minitest
  class Test
    def with_variables(variables)
      before = ENV.to_h
      ENV.update(variables)
      yield
    ensure
      ENV.replace(before)
    end

    def assert_code(code, &)
      assert_raises(Waxwing::Error, &).tap { assert_equal code, _1.code, _1.message }
    end

    def claims_of(token) = JSON.parse(token.split(".")[1].tr("-_", "+/").unpack1("m"))
  end
end
