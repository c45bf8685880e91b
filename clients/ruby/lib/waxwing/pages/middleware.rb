# frozen_string_literal: true

require "digest"
require_relative "stamp"
require_relative "token"

module Waxwing
  module Pages
    # Serves the script and its tokens, and puts a first token into Action Cable's meta tag.
    #
    # Invariant: no cache and no other site receives a token. The middleware sits outside Rails'
    # own for cookies, so a token has the cookies that its response sets.
    class Middleware
      SCRIPT = File.read(File.join(__dir__, "script.js"), encoding: "UTF-8").freeze
      SCRIPT_PATH = "/waxwing-pages/script.js"
      TOKEN_PATH = "/waxwing-pages/token"
      VERSION = Digest::SHA256.hexdigest(SCRIPT)[0, 12]
      TAG = /<meta name="action-cable-url" content="([^"]*)"/
      # Only the classes of an application read cookies.
      HOST_FOR_CLASSES = %r{\A(?:\w+:)?//(\[[\h:.]+\]|[\w.-]+).*[?&]classes=1}
      private_constant :SCRIPT, :SCRIPT_PATH, :TOKEN_PATH, :VERSION, :TAG, :HOST_FOR_CLASSES

      SCRIPT_URL = "#{SCRIPT_PATH}?#{VERSION}".freeze
      # Set in the Rack env if the response has the meta tag.
      HAS_TAG = "waxwing.has_meta_tag"

      def initialize(app)
        @app = app
      end

      def call(env)
        case [env["REQUEST_METHOD"], env["PATH_INFO"]]
        when ["GET", SCRIPT_PATH] then script(env)
        when ["POST", TOKEN_PATH] then token(env)
        else
          response = Stamp.starting { @app.call(env) }
          env[HAS_TAG] ? with_token(ActionDispatch::Request.new(env), *response) : response
        end
      end

      private

      def script(env)
        # During a deployment, a page can request another version.
        cache = env["QUERY_STRING"] == VERSION ? "public, max-age=31536000, immutable" : "no-store"
        reply(200, SCRIPT, "text/javascript", cache)
      end

      def token(env)
        unless env.fetch("HTTP_SEC_FETCH_SITE", "same-origin") == "same-origin"
          return reply(403, "only the pages of this site get a token")
        end

        reply(200, Token.issue(ActionDispatch::Request.new(env).base_url, env["HTTP_COOKIE"]))
      end

      def reply(status, text, type = "text/plain", cache = "no-store")
        headers = { "content-type" => "#{type}; charset=utf-8", "cache-control" => cache,
                    "x-content-type-options" => "nosniff" }
        [status, headers, [text]]
      end

      # This token is for a client without the script, which requests its own.
      def with_token(request, status, headers, body)
        named = headers.to_h.transform_keys(&:downcase)
        return [status, headers, body] unless needs_token?(request) && private_page?(named)

        page = read(body).sub(TAG) do
          url = Regexp.last_match(1)
          token = Token.issue(request.base_url, cookies(request, named["set-cookie"]))
          %(<meta name="action-cable-url" content="#{url}&amp;#{Token::PARAMETER}=#{token}")
        end
        page.force_encoding(Encoding::UTF_8)
        headers.keys.grep(/\Acontent-length\z/i) { headers[_1] = page.bytesize.to_s }
        # Closing the body ends the request for the inner middleware.
        [status, headers, Rack::BodyProxy.new([page]) { body.close if body.respond_to?(:close) }]
      end

      def needs_token?(request)
        host = ActionCable.server.config.url.to_s[HOST_FOR_CLASSES, 1]
        host && !host.casecmp?(request.host)
      end

      # A streamed response has no entity tag.
      def private_page?(headers)
        headers["content-type"]&.start_with?("text/html") && headers["etag"] &&
          headers["cache-control"]&.match?(/private|no-store/) && !headers["content-encoding"]
      end

      def read(body)
        "".b.tap { |page| body.each { page << _1.b } }
      end

      # The cookies that the browser has after the response.
      def cookies(request, set)
        pairs = request.get_header("HTTP_COOKIE").to_s.b.split(/; */)
        Array(set).flat_map { _1.b.split("\n") }.each do |line|
          pair = line[/[^;]*/]
          pairs.reject! { _1[/[^=]*/] == pair[/[^=]*/] }
          pairs << pair unless pair.end_with?("=") && pair.count("=") == 1
        end
        pairs.join("; ")
      end
    end
  end
end
