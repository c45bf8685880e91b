# frozen_string_literal: true

require "minitest/autorun"

# The names that options.rb, a block of the recipe, uses.
class IndexJob < ApplicationJob; end
class ReportJob < ApplicationJob; end

def post = 3
def order = 9

# Runs in the application, while the nodes run.
class ApplicationTest < Minitest::Test
  def test_options_of_the_recipe_apply
    Run.transaction do
      2.times { load "options.rb" }
      ExportJob.perform_later("acme")
      kinds = Run.lease_connection.select_values(<<~SQL)
        SELECT kind FROM waxwing.jobs WHERE kind ~ '(Index|Receipt|Report|Export)Job' ORDER BY id
      SQL
      assert_equal %w[Index Receipt Report Report Export], kinds.map { _1[/(\w+)Job/, 1] }
      raise ActiveRecord::Rollback
    end
  end

  def test_refusal_has_its_code
    error = assert_raises(Waxwing::Error) { CountingJob.perform_later("x" * 300_000) }
    assert_equal "payload_too_large", error.code
  end

  def test_process_of_one_tenant_stays_in_it
    FileUtils.cp("config/cable.yml", "cable.saved")
    File.write("config/cable.yml", "development: { adapter: waxwing, namespace: acme }")
    printed = IO.popen(["bin/rails", "runner", "tenant.rb"], &:read)
    assert_equal %w[shop.acme 1 acme acme other_tenant], printed.split
  ensure
    FileUtils.mv("cable.saved", "config/cable.yml")
  end

  def test_message_follows_its_transaction
    Run.transaction do
      Waxwing::Outbox.publish("room:1", "dropped")
      raise ActiveRecord::Rollback
    end
    Waxwing::Outbox.publish("room:1", "kept", Run.new(name: "a"))
    messages = []
    Timeout.timeout(60) do
      sleep 0.05 until (messages = Waxwing.client.history("room:1", since: 1.hour).messages).any?
    end
    assert_equal([%w[kept a]], messages.map { [_1.event, _1.json["name"]] })
  end
end
