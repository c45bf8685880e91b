# frozen_string_literal: true

require "minitest/mock"
require_relative "helper"

root = Dir.mktmpdir
Minitest.after_run { FileUtils.remove_entry(root) }
ENV.update(Folder.write(root, {}))
require_relative "application"

# Like Warden, it needs the session, and finds the user only when the application asks.
Login = Struct.new(:app) do
  def call(env)
    return [429, {}, []] if env["HTTP_BLOCKED"]

    app.call(env.update("login" => -> { env["rack.session"]["user"] }))
  end
end
Shop.config.middleware.use(Login)
Shop.initialize!
require_relative "classes"
Waxwing::Cable.forget_classes

# Sends the calls of a node through the application's middleware and route.
class CallsTest < Minitest::Test
  STALE = { "type" => "disconnect", "reason" => "server_restart", "reconnect" => true }.freeze

  def setup
    Waxwing.client = Waxwing::Fake.new
    EVENTS.clear
    LOG.string = +""
    @user = CableUser.create!(name: "ann")
    @cookie = cookie { _1.signed[:user] = @user.id }
  end

  def cookie
    jar = ActionDispatch::Request.new(Rails.application.env_config.dup).cookie_jar
    yield jar
    jar.map { |name, value| "#{name}=#{Rack::Utils.escape(value)}" }.join("; ")
  end

  def post(calls)
    body = calls.map { { id: "1", type: "cable", namespace: "default", **_1 } }.to_json
    time = Time.now.to_i.to_s
    key = Waxwing::App.find.handler_secret.delete_prefix("whsec_").unpack1("m")
    signature = OpenSSL::HMAC.base64digest("SHA256", key, ".#{time}.#{body}")
    response = Rack::MockRequest.new(Rails.application).post(
      "/waxwing", input: body, "CONTENT_TYPE" => "application/json", "HTTP_HOST" => "rails:3000",
                  "HTTP_WEBHOOK_TIMESTAMP" => time, "HTTP_WEBHOOK_SIGNATURE" => "v1,#{signature}"
    )
    assert_equal 200, response.status, LOG.string
    JSON.parse(response.body)
  end

  # Keeps the states of the answer, as the node does.
  def call(command, **members)
    row = { command:, connection: @connection, identifier: @identifier, state: @state, **members }
    post([row.compact.merge(@members.to_h)]).first.tap do |answer|
      @connection = answer.fetch("connection", @connection)
      @state = answer.fetch("state", @state)
    end
  end

  def connect(code = "", query: "", **headers)
    headers = { host: "shop.test", origin: "http://shop.test", cookie: @cookie, **headers }
    call("connect", url: "/cable/shop?#{{ code: }.to_query}#{query}", headers: headers.compact,
                    address: "10.0.0.9", secure: false)
  end

  def subscribe(code = "", channel: "CodeChannel", **params)
    connect unless @connection
    @identifier = { channel:, code:, **params }.to_json
    @state = nil
    call("subscribe")
  end

  def perform(code) = call("message", data: { code: }.to_json)

  def messages(answer) = answer.fetch("frames", []).map { _1["message"] }

  def value(code) = messages(perform("transmit({ it: #{code} })")).dig(0, "it")

  def queries(&)
    all = []
    ActiveSupport::Notifications.subscribed(->(*, it) { all << it[:sql] }, "sql.active_record", &)
    all.grep(/cable_users/)
  end

  def test_each_kind_of_login_connects
    session = { "session_id" => "a" * 32, "user" => @user.id }
    [@cookie, cookie { _1.encrypted[:secret] = @user.id },
     cookie { _1.encrypted[:_shop_session] = { value: session } }].each do |cookie|
      assert_equal({ "status" => "ok", "streams" => ["action_cable/#{@user.to_gid_param}"],
                     "leave" => true, "checks_turbo" => Rails.version >= "7.1" },
                   connect(cookie:).except("connection"))
    end
  end

  def test_visitor_is_rejected_and_disconnected
    frame = { "type" => "disconnect", "reason" => "unauthorized", "reconnect" => false }
    assert_equal({ "status" => "rejected", "frames" => [frame] }, connect(cookie: nil))
    assert_equal [[:disconnect, nil]], EVENTS
  end

  def test_only_the_site_may_connect
    { { origin: "http://other.test" } => "rejected", { origin: nil } => "rejected",
      { origin: "https://shop.test" } => "rejected", { blocked: "1" } => "rejected",
      { origin: "https://shop.test", "x-forwarded-proto": "https" } => "ok",
      { host: "shop.test:7403" } => "ok",
      { host: "shop.test:7403", origin: "http://shop.test:3000" } => "ok",
      { host: "shop.test:7403", origin: "http://shop.test:4000" } => "rejected",
      { query: "&#{Waxwing::Pages.const_get(:Token)::PARAMETER}=old" } => "rejected" }
      .each { |headers, status| assert_equal status, connect(**headers)["status"], headers }
  end

  def test_failed_connect_lets_no_page_in
    ["raise NotImplementedError", "@lock = Mutex.new", "@text = 'a' * 40_000"]
      .each { assert_equal({ "status" => "failed" }, connect(_1)) }
  end

  def test_later_calls_have_the_request
    connect("x-forwarded-for": "198.51.100.1")
    subscribe
    assert_equal ["10.0.0.9", @user.id, true],
                 value("[connection.send(:request).remote_ip, connection.send(:cookies)" \
                       ".signed[:user], connection.env.key?('login')]")
    perform("logger.info('hello')")
    assert_includes LOG.string, "[user #{@user.id}] hello"
  end

  def test_cookies_stay_out_of_log_and_state
    @cookie += "; plain=needle"
    subscribe("@text = 'needle'.upcase")
    ["connection.missing", "missing"].each { perform(_1) }
    assert_includes LOG.string, "NameError"
    refute_includes LOG.string, "plain=needle"
    [@connection, @state].each { refute_match(/needle/i, _1.unpack1("m")) }
  end

  def test_streams_start_and_stop
    answer = subscribe("stream_from 'a'; stream_for current_user; transmit({ n: 1 })")
    own = "code:#{@user.to_gid_param}"
    assert_equal ["ok", ["a", own], false], answer.values_at("status", "streams", "leave")
    assert_equal [{ "identifier" => @identifier, "message" => { "n" => 1 } }], answer["frames"]
    { "stream_from :b" => ["a", own, "b"], "stop_stream_for current_user" => %w[a b], "1" => nil,
      "stop_all_streams" => [] }.each { assert_equal [_2], [perform(_1)["streams"]], _1 }
  end

  def test_broadcast_to_new_stream_is_echoed
    send = ->(name) { "ActionCable.server.broadcast('#{name}', { to: '#{name}' })" }
    echoes = subscribe("stream_from 'a'; #{send['a']}; #{send['b']}")["echoes"]
    assert_equal [{ "identifier" => @identifier, "message" => { "to" => "a" } }], echoes
    assert_equal({ "status" => "ok" }, perform(send["a"]))
    assert_equal({ "status" => "rejected" }, subscribe("stream_from 'a'; #{send['a']}; reject"))
  end

  def test_broadcast_reaches_earlier_calls_of_its_list
    connect
    { 1 => [1, nil], 200_000 => [nil, [STALE]] }.each do |size, expected|
      rows = ["stream_from 'a'", "ActionCable.server.broadcast('a', 'a' * #{size})"].map do |code|
        { command: "subscribe", connection: @connection,
          identifier: { channel: "CodeChannel", code: }.to_json }
      end
      first, = Process.stub(:clock_gettime, 1) { post(rows) }
      assert_equal expected, [first["echoes"]&.size, first["frames"]]
    end
  end

  def test_process_serves_only_its_tenant
    tenant = Waxwing.const_get(:Tenant)
    { [nil, nil] => "ok", [nil, "a"] => "failed", %w[a a] => "ok", ["a", nil] => "failed",
      %w[a b] => "failed" }.each do |(own, name), status|
      @members = { tenant: name, namespace: name || "default" }
      capture_io { tenant.stub(:only, own) { assert_equal status, connect["status"], [own, name] } }
    end
  end

  def test_rejected_channel_unsubscribes_at_once
    ["EVENTS << :left", "EVENTS << :left; raise"].each do |leave|
      code = "stream_from 'a'; stream_or_reject_for nil"
      answer = subscribe(code, channel: "LeavingChannel", leave:)
      assert_equal({ "status" => "rejected" }, answer)
    end
    assert_equal %i[left left], EVENTS
  end

  def test_variables_keep_their_values
    values = "[nil, 1.5, Float::INFINITY, :a, 'ü', 255.chr, '<b>'.html_safe, Set[1], " \
             "{ 1 => [2] }, Hash.new(0), { a: 1 }.with_indifferent_access, 2.days, " \
             "Time.at(1, 5, :nsec), Date.new(2020), ['Symbol', 'a'], current_user]"
    subscribe("@values = #{values}; params[:more] = 1")
    assert_equal [true, true, 0, 1], value("[@values == #{values}, @values.map(&:class) == " \
                                           "#{values}.map(&:class), @values[9][:a], params[:more]]")
    assert_equal [1, 2], Array.new(2) { value("connection.visit") }
    assert_equal({ "status" => "ok" }, perform("current_user"))
  end

  def test_identifier_loads_only_when_used
    subscribe
    assert_empty(queries { assert_equal 1, value("connection.visit") })
    assert_equal 1, queries { assert_equal "ann", value("current_user.name") }.size
  end

  def test_unsupported_code_names_the_alternative
    { "stream_from('a') { 1 }" => /final message/, "stream_for('a', -> { 1 })" => /final message/,
      "@user = CableUser.new" => /@user of CodeChannel has an unsaved CableUser.*keep an id/,
      "@users = [CableUser.all]" => /@users.*keep an id/, "@a = 'a' * 40_000" => /the cache/,
      "2.times { transmit({ a: 'a' * 300_000 }) }" => /fetch the data/,
      "ActionCable.server.restart" => /drain the nodes/,
      "ActionCable.server.connections" => /remote_connections/,
      "connection.subscriptions.identifiers" => /variable of the connection/,
      "start_periodic_timer(-> {}, every: 1)" => /periodically/ }.each do |code, advice|
      LOG.string = +""
      status = code.start_with?("@") ? "rejected" : "failed"
      assert_equal [status, nil], subscribe(code).values_at("status", "streams"), code
      assert_match advice, LOG.string
    end
    assert_equal "failed", subscribe("stream_from 'a'", channel: "FilterChannel")["status"]
    subscribe("EVENTS << self")
    assert_raises(Waxwing::Error) { EVENTS.last.send(:transmit, {}) }
  end

  def test_unpackable_variable_spares_the_others
    assert_equal "ok", subscribe("@a = 1", channel: "ServiceChannel")["status"]
    assert_equal "failed", perform("@a = Object.new; @b = 2")["status"]
    assert_equal [1, 2], value("[@a, @b]")
  end

  def test_too_large_state_reconnects_the_page
    subscribe
    assert_equal [STALE], perform("@text = 'a' * 40_000")["frames"]
  end

  def test_action_needs_its_own_subscription
    subscribe
    state = @state
    subscribe("@a = Object.new")
    assert_equal({ "status" => "failed" }, perform("EVENTS << :ran"))
    @state = state
    assert_equal [STALE], perform("EVENTS << :ran")["frames"]
    assert_empty EVENTS
  end

  def test_records_load_inside_command_callbacks
    skip "needs Rails 7.1" if Rails.version < "7.1"
    subscribe("@user = current_user; connection.visit")
    seen = []
    find = ->(*) { @user.tap { seen << Current.user } }
    GlobalID::Locator.stub(:locate, find) { perform("current_user") }
    assert_equal [1], seen
  end

  def test_handlers_receive_exceptions
    subscribe
    assert_equal [{ "rescued" => true }], messages(perform("{}.fetch(1)"))
    perform("1 / 0")
    assert_equal [[:rescued, "ann"]], EVENTS
  end

  def test_channel_closes_its_connection
    subscribe
    answer = perform("connection.close(reason: 'bye', reconnect: false); transmit({})")
    assert_equal [true, [{ "type" => "disconnect", "reason" => "bye", "reconnect" => false }]],
                 answer.values_at("close", "frames")
  end

  def test_timers_tick_until_stopped
    assert_equal [2000, 500], subscribe("@ticks = 0", channel: "TimerChannel")["timers"]
    assert_equal [[{ "ticks" => 1 }], [{ "ticks" => 2 }]],
                 Array.new(2) { messages(call("tick", timer: 0)) }
    assert_equal [], perform("stop_periodic_timers")["timers"]
  end

  def test_changed_code_reconnects_the_page
    subscribe("@ticks = 0", channel: "TimerChannel")
    TimerChannel.stub(:periodic_timers, TimerChannel.periodic_timers.drop(1)) do
      assert_equal [true, [STALE]], call("tick", timer: 0).values_at("close", "frames")
    end
    Object.const_set(:OldChannel, Class.new(CodeChannel))
    subscribe(channel: "OldChannel")
    Object.send(:remove_const, :OldChannel)
    assert_equal [true, [STALE]], perform("1").values_at("close", "frames")
  end

  def test_deleted_record_keeps_its_id
    other = CableUser.create!(name: "bob")
    subscribe("@user = CableUser.find(#{other.id})", channel: "TimerChannel")
    other.destroy
    assert_equal other.id, value("@user.id")
    assert_equal [STALE], call("tick", timer: 1)["frames"]
  end

  def test_deleted_user_leaves_but_does_not_act
    subscribe("@user = current_user", channel: "LeavingChannel",
                                      leave: "EVENTS << [@user.id, current_user.id]")
    @user.destroy
    assert_equal [STALE], perform("EVENTS << current_user")["frames"]
    call("disconnect", subscriptions: [{ identifier: @identifier, state: @state }])
    assert_equal [[@user.id, @user.id], [:disconnect, @user.id]], EVENTS
  end

  def test_failing_channel_lets_the_others_leave
    subscriptions = [{ channel: "LeavingChannel", leave: "raise" }, { channel: "CallbackChannel" }]
                    .map do |params|
      assert subscribe(**params)["leave"]
      { identifier: @identifier, state: @state }
    end
    call("disconnect", subscriptions:)
    assert_equal [:left, [:disconnect, @user.id]], EVENTS
    assert_equal "ok", call("unsubscribe")["status"]
    assert_equal :left, EVENTS.last
  end

  def test_calls_of_a_list_are_independent
    subscribe
    row = { command: "message", connection: @connection, identifier: @identifier, state: @state }
    rows = ["Current.user = 'ann'; raise Exception", "stream_from 255.chr"]
           .map { row.merge(data: { code: _1 }.to_json) }
    rows.insert(1, { command: "connect", address: "::1", headers: { cookie: @cookie, host: "a",
                                                                    origin: "http://a" },
                     url: "/?#{{ code: 'EVENTS << Current.user' }.to_query}" })
    answers = Process.stub(:clock_gettime, 1) { post([*rows, { command: "probe" }]) }
    assert_equal [%w[failed ok failed ok], [nil]], [answers.pluck("status"), EVENTS]
  end

  def test_long_list_frees_the_thread
    subscribe
    row = { command: "message", connection: @connection, identifier: @identifier, state: @state }
    time = 0
    EVENTS << -> { time += 1 }
    ["EVENTS.first.call", "transmit({ a: 'a' * 300_000 })"].each do |code|
      rows = [row.merge(data: { code: }.to_json)] * 2
      answers = Process.stub(:clock_gettime, ->(*) { time }) { post(rows) }
      assert_equal %w[ok again], answers.pluck("status")
    end
  end

  def test_busy_threads_leave_room_for_actions
    connect
    subscribe
    busy = Array.new(Waxwing::Cable::Batch::THREADS.max) { Waxwing::Cable::Batch.new({}) }
    busy.each { _1.answer({ "command" => "tick" }) }
    assert_equal "again", call("unsubscribe")["status"]
    assert_equal 7, value("7")
    refused = Waxwing::Cable::Batch.new({ "puma.socket" => nil })
    refused.answer({ "command" => "tick" })
    assert_equal [{}, { "connection" => "close" }], [busy.first.headers, refused.headers]
    busy.pop.finish
    assert_equal "ok", call("unsubscribe")["status"]
  ensure
    busy&.each(&:finish)
  end

  def test_mount_of_rails_names_the_tag
    assert_equal 404, Rack::MockRequest.new(Rails.application).get("/cable").status
    assert_includes LOG.string, "action_cable_meta_tag"
  end
end
