# Tests Action Cable's unmodified Redis adapter. Two servers use a node each, as two Rails processes
# would.
#
#     action_cable.rb --smoke HOST:PORT HOST:PORT        exit code 0 if all messages arrive
require "logger"
require "timeout"
require "active_support"
require "active_support/core_ext"
require "action_cable"
require "action_cable/subscription_adapter/redis"

abort "usage: action_cable.rb --smoke HOST:PORT HOST:PORT" unless ARGV.size == 3 && ARGV[0] == "--smoke"

def server(address)
  config = ActionCable::Server::Configuration.new
  config.cable = { "adapter" => "redis", "url" => "redis://#{address}/1" }
  config.logger = Logger.new($stderr, level: Logger::WARN)
  ActionCable::Server::Base.new(config: config)
end

def take(queue)
  Timeout.timeout(20) { queue.pop }
end

there, here = ARGV[1..].map { |address| server(address) }
came, subscribed = Queue.new, Queue.new
heard = ->(message) { came << ActiveSupport::JSON.decode(message) }
there.pubsub.subscribe("room", heard, -> { subscribed << true })
take(subscribed)
100.times { |number| here.broadcast("room", { number: number, text: "é\u0000" }) }
# Action Cable passes messages to a thread pool, which does not keep their order.
got = Array.new(100) { take(came) }.sort_by { |message| message["number"] }
expected = Array.new(100) { |number| { "number" => number, "text" => "é\u0000" } }
abort "received #{got.inspect}, expected #{expected.inspect}" unless got == expected

there.pubsub.subscribe("other", heard, -> { subscribed << true })
take(subscribed)
there.pubsub.unsubscribe("room", heard)
here.broadcast("other", { number: 1 })
abort "wrong message after unsubscribing from room" unless take(came) == { "number" => 1 }
there.pubsub.shutdown
here.pubsub.shutdown
puts "ok (Action Cable #{ActionCable.version})"
