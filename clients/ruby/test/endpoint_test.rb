# frozen_string_literal: true

require "stringio"
require_relative "helper"

class EndpointTest < Minitest::Test
  SECRET = VECTORS["means"]["handler_secret"]

  def setup
    @routes = Waxwing::Routes.new
    @calls = []
    @routes.join("room:*") do |call|
      @calls << call
      call.user == "ann" || Waxwing::Handlers.refuse("stranger")
    end
  end

  def post(call, age: 0, secret: SECRET, sent: nil)
    body = call.is_a?(String) ? call : JSON.generate(call)
    time = (Time.now.to_i - age).to_s
    digest = OpenSSL::HMAC.digest("SHA256", secret[6..].unpack1("m"), "1.#{time}.#{body}")
    env = { "REQUEST_METHOD" => "POST", "rack.input" => StringIO.new((sent || body).b),
            "HTTP_WEBHOOK_ID" => "1", "HTTP_WEBHOOK_TIMESTAMP" => time,
            "HTTP_WEBHOOK_SIGNATURE" => "v1,old v1,#{[digest].pack('m0')}" }
    status, _, (answer, *) = Waxwing::Endpoint.new(@routes, secret: SECRET).call(env)
    status == 200 ? JSON.parse(answer) : status
  end

  def join(user = "ann", topic: "room:1/ä") = { type: "join", topic:, user:, client: "c" }

  def test_forged_or_outdated_call_is_refused
    [{ secret: "whsec_#{'A' * 44}" }, { age: 310 }, { age: -310 },
     { sent: JSON.generate(join("eve")) }].each { assert_equal 401, post(join, **_1), _1 }
    assert_equal 401, Waxwing::Handlers.respond({}, "{}", secret: SECRET) { flunk }.first
    assert_empty @calls
  end

  def test_list_gets_answers_in_order
    answers = post([join, join("eve"), join(topic: "hall"), { type: "probe" }, { type: "leave" }])
    assert_equal([nil, "stranger", "no_route", nil, nil],
                 answers.map { _1.dig("response", "reason") })
  end

  def test_unreadable_payload_fails_only_its_call
    deep = %({"type":"join","event":"}\\"{","payload":#{'[' * 100_000}#{']' * 100_000}})
    answers = post("[#{deep},#{JSON.generate(join)}]")
    assert_equal(["bad_payload", nil], answers.map { _1.dig("response", "reason") })
  end

  def test_only_an_explicit_answer_accepts
    result = nil
    @routes.join("hall") { result }.event("hall", "*") { result }
    %w[join event].product([nil, false, true]).each do |type, value|
      result = value
      assert_equal value ? "ok" : "error", post({ type:, topic: "hall" })["status"], [type, value]
    end
    result = Object.new
    assert_raises(TypeError) { post(join(topic: "hall")) }
  end

  def test_event_answers_with_effects
    @routes.event("room:[!1]", "say") do |call|
      Waxwing::Handlers.accept(Waxwing::Handlers.push("echo", call.payload), count: 1)
    end
    effects = [{ "type" => "push", "event" => "echo", "payload" => "hi" }]
    assert_equal({ "status" => "ok", "response" => { "count" => 1 }, "effects" => effects },
                 post({ type: "event", topic: "room:1", event: "say", data: "aGk=" }))
  end

  def test_job_ends_by_its_exception
    @routes.job("mail", "send") { |call| raise "busy \xFF\0" if call.attempt == 1 }
    job = { type: "job", queue: "mail", kind: "send" }
    answers = post([{ **job, attempt: 1 }, { **job, attempt: 2 }, { **job, kind: "other" }])
    assert_equal(%w[error done error], answers.map { _1["status"] })
    assert_equal "RuntimeError: busy \uFFFD\uFFFD", answers.first["error"]
  end

  def test_client_follows_the_tenant_of_call
    fake = Waxwing::Fake.new
    @routes.leave("*") { fake.publish("log", "left") }
    post({ type: "leave", topic: "room:1", namespace: "acme" })
    fake.publish("log", "later")
    assert_equal([%w[left], %w[later]], [fake.messages_of("acme"), fake.messages].map do
                                          _1.map(&:text)
                                        end)
  end

  def test_with_tenant_carries_tenant_into_thread
    fake = Waxwing::Fake.new
    log = nil
    @routes.leave("*") { (log = Waxwing.with_tenant { fake.publish("log", _1) }).nil? }
    post({ type: "leave", topic: "room:1", namespace: "acme" })
    Thread.new do
      log.call("left")
      fake.publish("log", "later")
    end.join
    assert_equal %w[left], fake.messages_of("acme").map(&:text)
    assert_equal %w[later], fake.messages.map(&:text)
  end
end
