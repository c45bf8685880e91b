# frozen_string_literal: true

require "waxwing"

# Publishes from four forked processes with eight threads each, until stdin ends. Prints each
# confirmed message, and "failed" with each error.
$stdout.sync = true
Waxwing.client.count("load") # The children inherit an open connection.
children = Array.new(4) do |process|
  fork do
    stop = Thread.new { $stdin.read }
    threads = Array.new(8) do |thread|
      Thread.new do
        (1..).each do |number|
          text = "#{process}-#{thread}-#{number}"
          begin
            Waxwing.client.publish("load", text, confirm: "cluster", once: text)
            $stdout.write("#{text}\n")
          rescue Waxwing::Error => e
            $stdout.write("failed #{e.message.tr("\n", ' ')}\n")
          end
          break if stop.join(0.02)
        end
      end
    end
    threads.each(&:join)
  end
end
exit(children.all? { Process.wait2(_1).last.success? })
