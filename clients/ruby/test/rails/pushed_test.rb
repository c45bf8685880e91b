# frozen_string_literal: true

require "net/http"
require "puma"
require "puma/server"
require_relative "helper"

# Pushes jobs to a Puma with three threads. A job runs until the test releases it.
class PushedTest < Minitest::Test
  KEY = "key"

  def setup
    @started = Queue.new
    @release = Queue.new
    routes = Waxwing::Routes.new.job("q", "k") do |call|
      @started << call.id
      @release.pop&.call
    end
    endpoint = Waxwing::Endpoint.new(routes, secret: [KEY].pack("m0"))
    @server = Puma::Server.new(endpoint, Puma::Events.try(:null), max_threads: 3)
    @port = @server.add_tcp_listener("127.0.0.1", 0).addr[1]
    @server.run
  end

  def teardown
    @release.close
    @server.stop(true)
  end

  def push(id)
    body = { type: "job", id:, uid: name, queue: "q", kind: "k", timeout: 30 }.to_json
    time = Time.now.to_i.to_s
    signature = OpenSSL::HMAC.base64digest("SHA256", KEY, ".#{time}.#{body}")
    headers = { "webhook-timestamp" => time, "webhook-signature" => "v1,#{signature}",
                "content-type" => "application/json" }
    answer = Net::HTTP.start("127.0.0.1", @port, nil, read_timeout: 20) do |http|
      http.post("/", body, headers)
    end
    JSON.parse(answer.body)["status"]
  end

  def start(id)
    Thread.new { push(id) }.tap { assert_equal id, Timeout.timeout(20) { @started.pop } }
  end

  def test_repeated_job_waits_for_the_first_result
    first = start("job_1")
    assert_equal "later", push("job_1")
    @release << nil
    assert_equal %w[done done], [first.value, push("job_1")]
    assert_empty @started
  end

  def test_job_runs_again_after_an_error
    @release << -> { raise "busy" } << nil
    assert_equal [%w[error done], 2], [Array.new(2) { push("job_1") }, @started.size]
  end

  def test_late_failure_is_answered_once
    jobs = Waxwing.const_get(:PushedJobs).new
    call = Waxwing::Call.new(id: "job_1", uid: name, timeout: 30)
    arrived = Process.clock_gettime(Process::CLOCK_MONOTONIC) - 31
    answers = %w[failed done done].map { |status| jobs.answer(call, arrived) { { status: } } }
    assert_equal %w[failed failed done], answers.pluck(:status)
  end

  def test_jobs_leave_a_thread_for_pages
    running = [start("job_1"), start("job_2")]
    assert_equal "later", push("job_3")
    @release.close
    assert_equal %w[done done done], [*running.map(&:value), push("job_3")]
  end

  def test_job_learns_that_puma_stops
    job = start("job_1")
    adapter = Waxwing::JobAdapter.new
    @server.stop
    @release << lambda do
      Timeout.timeout(15) { sleep 0.01 until adapter.stopping? }
      raise Waxwing::Stopped
    end
    assert_equal ["later", false], [job.value, adapter.stopping?]
  end
end
