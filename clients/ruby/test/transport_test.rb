# frozen_string_literal: true

require "socket"
require_relative "helper"

class TransportTest < Minitest::Test
  OK = '{"id":"1","keys":3}'

  # Answers each request with the block's status and body. It sends any other result as it is, and
  # ends the connection.
  class Server
    attr_reader :url, :heads, :sockets

    def initialize(&answer)
      @listener = TCPServer.new("127.0.0.1", 0)
      @url = "http://127.0.0.1:#{@listener.addr[1]}"
      @heads = []
      @sockets = []
      @thread = Thread.new { loop { Thread.new(@listener.accept) { serve(_1, answer) } } }
    end

    def close = [@thread.kill.join, @listener.close]

    def serve(socket, answer)
      @sockets << socket
      while (head = socket.gets("\r\n\r\n"))
        socket.read(head[/^content-length: (\d+)/i, 1].to_i)
        @heads << head
        status, body = answer.call
        break socket.write(status) unless body

        socket.write("HTTP/1.1 #{status} -\r\ncontent-length: #{body.size}\r\n\r\n#{body}")
      end
      socket.close
    end
  end

  def server(&) = Server.new(&).tap { (@servers ||= []) << _1 }

  def teardown = @servers&.each(&:close)

  def client(*servers, **options) = Waxwing::Http.new(servers.map(&:url), timeout: 1, **options)

  def test_only_safe_requests_reach_the_next_node
    draining = [503, '{"error":{"code":"draining","message":"-","hint":"-"}}']
    { nil => false, [502, "-"] => false, [503, "No server is available"] => true,
      draining => true }.each do |answer, is_safe|
      bad = server { answer }
      good = server { [200, OK] }
      assert_equal 3, client(bad, good).count("a") unless answer&.first == 502
      assert_equal "1", client(bad, good).publish("a", "b", once: "k").id
      next assert_equal("1", client(bad, good).publish("a", "b").id) if is_safe

      good.heads.clear
      assert_code("outcome_unknown") { client(bad, good).publish("a", "b") }
      assert_empty good.heads
    end
  end

  def test_publish_with_broken_answer_is_not_repeated
    ["HTTP/1.1 2\r\n", "\r\n", "HTTP/1.1 200 OK\r\nbroken\r\n\r\n", "HTTP/1.1 200 OK\r\n",
     "HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\n{",
     "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n1\r\n{\r\n"].each do |answer|
      nodes = [server { answer }, server { [200, OK] }]
      assert_code("outcome_unknown") { client(*nodes).publish("a", "b") }
      assert_empty nodes.last.heads
      assert_equal "1", client(*nodes).publish("a", "b", once: "k").id
    end
    assert_equal "1", client(server { "-ERR\r\n" }, server { [200, OK] }).publish("a", "b").id
  end

  def test_only_handshake_alerts_allow_a_repeat
    { "certificate required" => true, "unknown ca" => true, "internal error" => false,
      "bad record mac" => false }.each do |alert, is_safe|
      error = OpenSSL::SSL::SSLError.new("SSL_read: tlsv1 alert #{alert}")
      assert_equal is_safe, Waxwing.const_get(:Faults).unprocessed?(error), alert
    end
  end

  def test_each_process_keeps_a_random_node
    nodes = Array.new(3) { |number| server { [200, %({"keys":#{number}})] } }
    list = nodes.map { _1.url.delete_prefix("http://") }.join("+")
    app = VECTORS["without_tls"].sub(/,http=[^,]+/, ",http=#{list}")
    (inherited = Waxwing::Http.new(app:)).count("a")
    clients = -> { [inherited, inherited, Waxwing::Http.new(app:)] }
    chosen = Array.new(20) do
      child = fork { exit!(clients.call.map { _1.count("a") }.uniq.then { _1.one? ? _1[0] : 9 }) }
      Process.wait2(child).last.exitstatus
    end
    assert_empty chosen - [0, 1, 2]
    assert_operator chosen.uniq.size, :>, 1
    nodes.each_index { assert_equal _1, client(*nodes.rotate(_1), app:).count("a") }
  end

  def test_incomplete_publish_reaches_the_next_node
    listener = TCPServer.new("127.0.0.1", 0)
    Thread.new { listener.accept.tap { _1.read(1) }.close }
    urls = ["http://127.0.0.1:#{listener.addr[1]}", server { [200, OK] }.url]
    assert_equal "1", Waxwing::Http.new(urls).publish("a", "x" * (20 << 20)).id
  ensure
    listener.close
  end

  def test_silent_node_leaves_time_for_others
    waxwing = client(silent = server { Queue.new.pop }, server { [200, OK] })
    2.times { assert_equal "1", waxwing.publish("a", "b", once: _1).id }
    assert_equal 1, silent.heads.size
  end

  def test_error_names_each_address
    gone = Array.new(2) { server { nil }.tap(&:close) }
    error = assert_raises(Waxwing::NoNodeError) { client(*gone).publish("a", "b") }
    gone.each { assert_includes error.message, "#{_1.url}: connection refused" }
  end

  def test_outage_ends_further_tries
    [nil, "key"].each do |once|
      down = server { [503, "No server is available"] }
      waxwing = client(down)
      assert_code("no_node") { waxwing.publish("a", "b", once:) }
      assert_operator down.heads.size, :>, 1
      down.heads.clear
      assert_code("no_node") { waxwing.publish("a", "b", once:) }
      assert_equal 1, down.heads.size
    end
  end

  def test_child_leaves_connection_to_its_parent
    waxwing = client(node = server { [200, OK] })
    waxwing.count("a")
    assert_predicate Process.wait2(fork { exit!(waxwing.count("a") == 3) }).last, :success?
    waxwing.count("a")
    assert_equal [3, 2], [node.heads.size, node.sockets.size]
  end

  def test_requests_carry_the_current_trace
    script = <<~RUBY
      module OpenTelemetry
        def self.propagation = self
        def self.inject(headers) = headers.update("traceparent" => "00-a-b-01", "baggage" => "c")
      end
      Waxwing::Http.new(ARGV[0]).publish("a", "b")
    RUBY
    node = server { [200, OK] }
    client(node).publish("a", "b")
    assert system(RbConfig.ruby, "-I#{__dir__}/../lib", "-rwaxwing", "-e", script, node.url)
    assert_equal([[], ["00-a-b-01"]],
                 node.heads.map { _1.scan(/^(?:traceparent|baggage): (\S+)/i).flatten })
  end

  def test_client_follows_its_key_file
    Dir.mktmpdir do |folder|
      File.write(key_file = "#{folder}/key", "one\n")
      waxwing = client(node = server { [200, OK] }, key_file:)
      assert_output("", /keeps the last good file/) do
        ["one", "\uFEFFtwo\r\n", ""].each { File.write(key_file, _1) && waxwing.count("a") }
      end
      assert_equal(%w[one two two], node.heads.map { _1[/Bearer (\w+)/, 1] })
    end
  end
end
