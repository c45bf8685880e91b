# frozen_string_literal: true

require "time"

module Waxwing
  module Pages
    # Writes into each stream's tag the time from which the nodes replay its updates.
    #
    # Invariant: the time precedes the queries for the page. Only finished HTML gets it, so a cached
    # fragment has the time of the request that uses it.
    module Stamp
      # Quotes are escaped in JSON and JavaScript, so neither pattern matches there.
      SOCKET_TAG = /<turbo-cable-stream-source(?:\ waxwing-since="[^"<>]*")?
                    (?=[^<>]*\ signed-stream-name=")/x
      EVENTS_TAG = %r{(<turbo-stream-source\ src="[^"<>]*/v1/events\?app=[\w.%-]+
                      &amp;signed_stream_name=[\w%-]+)(?:&amp;since=[\w:.-]+)?(?=")}x
      private_constant :SOCKET_TAG, :EVENTS_TAG

      # Stamps responses, and the partials of broadcasts.
      module Controller
        def render_to_body(options = {})
          # `send_data` passes a file as the body.
          return super if options[:body] || options[:plain]

          time = Stamp.start || Time.now
          Stamp.apply(super, time)
        end
      end

      # Notes the time before a job loads its records.
      module Job
        def perform_now = Stamp.starting { super() }
      end

      class << self
        # When the current request or job began.
        def start = Thread.current[:waxwing_start]

        def starting
          outer = start
          Thread.current[:waxwing_start] = Time.now
          yield
        ensure
          Thread.current[:waxwing_start] = outer
        end

        def apply(html, time)
          return html unless html.is_a?(String) && html.valid_encoding? &&
                             html.encoding.ascii_compatible? && html.include?("-stream-source ")

          since = time.getutc.iso8601(3)
          stamped = html.to_str
                        .gsub(SOCKET_TAG, %(<turbo-cable-stream-source waxwing-since="#{since}"))
                        .gsub(EVENTS_TAG, "\\1&amp;since=#{since}")
          html.html_safe? ? stamped.html_safe : stamped
        end
      end
    end
  end
end
