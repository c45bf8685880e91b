# frozen_string_literal: true

require_relative "helper"

class PagesTest < Minitest::Test
  Pages = Waxwing::Pages
  NODES = "wss://live.example.com/cable/shop?classes=1"
  PRIVATE = { "content-type" => "text/html", "etag" => "1", "cache-control" => "private" }.freeze

  def connect(token)
    Rack::MockRequest.env_for("http://live.example.com/cable/shop?a=1&waxwing_token=#{token}",
                              "HTTP_COOKIE" => "other=1", "HTTP_X_FORWARDED_HOST" => "proxy",
                              "HTTP_X_FORWARDED_PROTO" => "http")
  end

  def restored(token)
    env = connect(token)
    ActionDispatch::Request.new(env) if Pages.restore(env)
  end

  # The status and the body of a request to the site, whose page has the meta tag.
  def request(path = "/", url: NODES, headers: {}, **env)
    page = lambda do |inner|
      inner[Pages::Middleware::HAS_TAG] = true
      [200, PRIVATE.merge(headers), [%(<meta name="action-cable-url" content="#{url}" />)]]
    end
    env = Rack::MockRequest.env_for("https://example.com#{path}",
                                    method: path == "/" ? "GET" : "POST",
                                    "HTTP_COOKIE" => "a=1; b=2; c=3", **env)
    ActionCable.server.config.stub(:url, url) do
      status, _, body = Pages::Middleware.new(page).call(env)
      [status, body.to_ary.join]
    end
  end

  def render(erb) = ActionController::Base.render(inline: erb)

  def test_token_replaces_cookies_and_site
    request = restored(Pages::Token.issue("https://example.com:8443", "user=7; b=\xFF"))
    assert_equal "https://example.com:8443/cable/shop?a=1", request.url
    assert_equal "user=7; b=\xFF".b, request.get_header("HTTP_COOKIE")
  end

  def test_wrong_or_expired_token_is_refused
    token = Pages::Token.issue("https://example.com", "user=7")
    edited = token.dup.tap { _1[50] = _1[50] == "A" ? "B" : "A" }
    ["", "%FF", token[0, 20], token[0..-3], edited].each { assert_nil restored(_1) }
    Time.stub(:now, Time.now + Pages::Token.lifetime + 1) { assert_nil restored(token) }
  end

  def test_connect_without_token_stays_unchanged
    env = { "QUERY_STRING" => "classes=1", "HTTP_COOKIE" => "user=7" }.freeze
    assert Pages.restore(env)
  end

  def test_tag_has_cookies_of_its_response
    [["a=new; path=/", "b=; max-age=0"], "a=new; path=/\nb=; max-age=0"].each do |set|
      token = request(headers: { "set-cookie" => set }).last[/waxwing_token=([\w-]+)/, 1]
      assert_equal({ "a" => "new", "c" => "3" }, restored(token).cookies)
    end
  end

  def test_tag_lacks_needless_or_cacheable_token
    [{ url: "wss://example.com:7404/cable/shop?classes=1" }, { url: "/cable/shop?classes=1" },
     { url: "wss://live.example.com/cable/shop" }, { headers: { "cache-control" => "public" } }]
      .each { refute_includes request(**_1).last, "waxwing_token" }
  end

  def test_only_own_pages_get_fresh_tokens
    path = "/waxwing-pages/token"
    assert_equal "1", restored(request(path).last).cookies["a"]
    assert_equal 403, request(path, "HTTP_SEC_FETCH_SITE" => "same-site").first
  end

  def test_tags_get_start_of_their_request
    old = render("<%= turbo_stream_from :a %><%= waxwing_stream_from :a %>")
    page = Pages::Stamp.stub(:start, Time.utc(2040)) { render("<%= #{old.inspect}.html_safe %>") }
    assert_equal ["2040-01-01T00:00:00.000Z"] * 2, page.scan(/since="?([\w:.-]+)/).flatten
  end

  def test_tags_in_data_stay_unchanged
    tag = '<turbo-cable-stream-source signed-stream-name="a">'
    assert_equal tag, ActionController::Base.render(body: tag)
    assert_equal [tag], JSON.parse(ActionController::Base.render(json: JSON.generate([tag])))
  end
end
