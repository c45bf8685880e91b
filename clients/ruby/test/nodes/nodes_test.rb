# frozen_string_literal: true

require_relative "../behaviour"

# scripts/checks/ruby_gem.py starts three nodes with TLS, and sets WAXWING_APP.
class NodesTest < Minitest::Test
  include Behaviour

  def client = Waxwing.client

  def test_nodes_accept_token_until_its_removal
    user = SecureRandom.hex(4)
    page = Waxwing::Http.new(key: client.token(user, subscribe: Waxwing.literal(topic)))
    publish("a")
    assert_equal %w[a], page.history(topic).messages.map(&:text)
    assert_code("forbidden") { page.history("room:other") }
    assert_empty client.remove(user, refuse_for: 3600)
    assert_raises(Waxwing::Error) { page.history(topic) }
  end

  def test_errors_have_the_codes_of_nodes
    assert_includes assert_code("unauthenticated") { Waxwing::Http.new(key: "x").count("a") }.hint,
                    "WAXWING_APP"
    assert_code("no_history") { client.history("other") }
    [2, 40].each { |size| assert_code("payload_too_large") { publish("x" * (size << 20)) } }
    bad, good = client.publish_many([["x" * 2000, "a"], [topic, "b"]])
    assert_equal [Waxwing::Error, Waxwing::Published], [bad.class, good.class]
  end

  def test_who_reads_all_pages
    1001.times { client.present(topic, _1, ttl: 300) }
    assert_equal 1001, client.who(topic).size
  end

  def test_client_without_app_trusts_authority_of_commands
    app = Waxwing::App.find
    count = -> { Waxwing::Http.new("https://#{app.http.first}", app: "", key: app.key).count("a") }
    Dir.mktmpdir do |folder|
      with_variables("WAXWING_TLS_CA" => "#{folder}/ca.pem") do
        assert_includes assert_code("no_node", &count).message, "the certificate is not trusted"
        File.write("#{folder}/ca.pem", app.authorities.map(&:to_pem).join)
        assert_equal 0, count.call
      end
    end
  end

  def test_node_of_another_authority_is_refused
    address = Waxwing::App.find.http.first
    error = assert_code("no_node") { Waxwing::Http.new(address, app: VECTORS["value"]).count("a") }
    assert_includes error.message, "the certificate is not trusted"
    error = assert_code("no_node") { Waxwing::Http.new("http://#{address}", app: "").count("a") }
    assert_includes error.message, "https://"
  end
end
