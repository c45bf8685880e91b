# redis-rb for sentinel.py, whose header describes the arguments and the output.
# Like a short job, each round has a new client.
require "redis"

$stdout.sync = true
name, password, *addresses = ARGV
sentinels = addresses.map { _1.split(":") }.map { |host, port| { host:, port: port.to_i, password: } }

loop do
  client = Redis.new(url: "redis://#{name}", sentinels:, password:, timeout: 1)
  time = (Time.now.to_f * 1000).to_i
  client.publish("redis-rb", time)
  puts "redis-rb accepted #{time}"
# redis-rb 4 does not wrap the reset of a new connection, which the kill of any server can cause.
rescue Redis::BaseError, Errno::ECONNRESET => error
  puts "redis-rb failed #{error.message}"
ensure
  client&.close
  sleep 0.1
end
