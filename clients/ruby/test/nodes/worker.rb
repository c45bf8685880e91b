# frozen_string_literal: true

require "waxwing"

# A worker for scripts/checks/ruby_worker.py. Its arguments are a folder, and its options as JSON.
# Each job appends its events to the file "events", and waits for the file "go-NAME".
FOLDER = ARGV.fetch(0)

def note(call, event)
  row = { event:, name: call.payload["name"], pid: Process.pid, attempt: call.attempt,
          tenant: Waxwing.const_get(:Tenant).current, lost: Waxwing.lost? }
  File.write("#{FOLDER}/events", "#{JSON.generate(row)}\n", mode: "a")
end

def hold(call)
  until File.exist?("#{FOLDER}/go-#{call.payload['name']}")
    yield if block_given?
    sleep 0.02
  end
end

JOBS = {
  quick: proc {},
  hold: proc { hold(_1) },
  obey: proc { |call| hold(call) { raise Waxwing::Stopped if Waxwing.stopping? } },
  watch: proc { |call| hold(call) { note(call, "stopping") && hold(call) if Waxwing.stopping? } },
  deaf: proc { |call| Thread.handle_interrupt(Object => :never) { hold(call) } },
  crash: proc { |call| Process.kill("KILL", hold(call) || Process.pid) },
  raise: proc { raise "on purpose" },
  exit: proc { exit },
  thread_exit: proc { Thread.exit },
  # This power of large numbers takes many minutes, and lets no other thread run.
  block: proc { |call| hold(call) || 3.pow((1 << 2_000_000) - 1, (1 << 2_000_000) + 1) },
  spawn: proc do |call|
    fork { note(call, "forked") && hold(call) }
    hold(call)
  end
}.freeze

# Answers with the payload's `answer`, in which it repeats each "x" for a size of 20 MB.
class Answers < Waxwing::Routes
  def call(call)
    answer = call.payload["answer"] or return super

    JSON.parse(JSON.generate(answer).gsub('"x"') { %("#{'x' * 20_000_000}") })
  end
end

# Notes that a node has asked for a result again.
class Client < Waxwing::Http
  def work(...)
    super.tap do |answer|
      note(Waxwing::Call.new(payload: { "name" => "again" }), "again") if answer["again"].any?
    end
  end
end

Waxwing.client = Client.new
routes = Answers.new
JOBS.each do |kind, job|
  routes.job("work", kind) do |call|
    note(call, "start")
    job.call(call)
  ensure
    note(call, "end")
  end
end
routes.job("pushed", "quick") { nil }
options = { queues: "work", **JSON.parse(ARGV.fetch(1), symbolize_names: true) }
Waxwing::Worker.new(options[:queues] ? routes : ->(call) { routes.call(call) }, **options).run
