# frozen_string_literal: true

require_relative "settings"
require_relative "tokens"
require_relative "trace"
require_relative "transport"

module Waxwing
  # A client for the HTTP API of the nodes. Threads can share it, and it works after a fork.
  #
  # With the variable WAXWING_APP, it needs no argument. Each call takes a tenant as `namespace`.
  class Http
    # Nodes wait 8 s for the messages that other nodes keep, and 10 s for a removal.
    HISTORY_SECONDS = 10
    REMOVE_SECONDS = 15
    # A take may last this much longer than its `wait`.
    TAKE_SECONDS = 5
    ONCE_BYTES = (1..255)
    # A longer topic or event name travels in the body of a publish.
    NAME_BYTES_MAX = 1024
    private_constant :HISTORY_SECONDS, :REMOVE_SECONDS, :TAKE_SECONDS, :ONCE_BYTES, :NAME_BYTES_MAX

    # - `app` replaces the value of WAXWING_APP. With "", the client ignores the variable.
    # - `nodes` (WAXWING_URL, with commas) are tried in their order. Default: `waxwing dev`. Each
    #   process tries those of WAXWING_APP in a random order of its own.
    # - `key` (WAXWING_KEY) is a key or a token, and `key_file` (WAXWING_KEY_FILE) its file.
    # - `ca` (WAXWING_CA) is the file of the nodes' authority. `cert` and `cert_key` are for nodes
    #   that require a certificate. The client follows changes of all files.
    # - `namespace` is for calls that name none. Without it, they use the tenant of the running job
    #   or handler, unless the client has a key of another kind than an app's.
    # - `timeout` is how many seconds a request may take.
    # - `secret`, `issuer` and `kid` let `token` sign for an issuer of your own.
    def initialize(*nodes, app: nil, key: nil, key_file: nil, ca: nil, cert: nil, cert_key: nil,
                   namespace: nil, timeout: 4, secret: nil, issuer: nil, kid: nil)
      settings = Settings.new(nodes.flatten, app:, key:, key_file:, ca:, cert:, cert_key:)
      found = settings.app
      @transport = Transport.new(settings, seconds("timeout", timeout))
      @pages = found&.pages
      @namespace = namespace && Tenant.check(namespace)
      @follows_tenant = settings.key.empty? || settings.key.start_with?("wx_app-#{own_name(found)}")
      if found && !secret && !issuer
        secret = found.token_secret
        issuer = found.name
      end
      @signer = (Signer.new(secret, issuer, kid) if secret && issuer)
    end

    # The address that pages connect to.
    def pages_url = pages_urls.first

    # All addresses for pages, if WAXWING_APP has several.
    def pages_urls
      reason = "it is not set, but has the address for pages; #{App::COPY}"
      @pages&.dup or raise SettingError.new(App::VARIABLE, reason)
    end

    # Closes the idle connections. A later call opens a new one.
    def close = @transport.close

    # Publishes a string, or anything that JSON can hold.
    #
    # With `once`, subscribers receive one message for a topic and key within 5 minutes, and the
    # client repeats the publish until its `timeout`. Without it, no message is sent twice: if the
    # connection breaks before the answer, the error has the code "outcome_unknown".
    def publish(topic, data, event: "", headers: {}, confirm: "node", once: nil, namespace: nil)
      message = Message.new(topic:, data:, event:, headers:)
      key = once_key(once) unless once.nil?
      return send_message(message, key, check_confirm(confirm), namespace) if direct?(message, key)

      result = publish_many([message], confirm:, once: [key], namespace:).first
      result.is_a?(Error) ? raise(result) : result
    end

    # Publishes up to 1,000 messages in one request: [["room:1", "hello"], ...].
    #
    # A Message can also have an event and headers. The result of a message is an Error if only this
    # message has failed. `once` lists a key for each message.
    def publish_many(messages, confirm: "node", once: nil, namespace: nil)
      messages = messages.map { message_of(_1) }
      send_messages(messages, once_keys(once, messages.size), check_confirm(confirm), namespace)
    end

    # Returns who is present in a topic, ordered by key.
    def who(topic, namespace: nil)
      presences = {}
      query = ""
      while query
        page = request("GET", "#{path(topic)}/presence#{query}", namespace)
        page["keys"].each do |row|
          row["metas"].each { presences[[row["key"], _1["id"]]] = Codec.presence(_1) }
        end
        query = page["next_page"] && "?page=#{Codec.escape(page['next_page'])}"
      end
      people(presences)
    end

    # Returns how many people are present in a topic.
    def count(topic, namespace: nil)
      request("GET", "#{path(topic)}/presence/count", namespace)["keys"]
    end

    # Lists `key` as present for `ttl` seconds, 1 to 3,600. Call it again before they end.
    def present(topic, key, meta = nil, id: "1", ttl: 30, namespace: nil)
      query = "?ttl=#{(seconds('ttl', ttl) * 1000).round}ms"
      body = meta.nil? ? "" : Codec.encode(meta)
      request("PUT", presence_path(topic, key, id) + query, namespace, body:)
      nil
    end

    # Ends a presence at once.
    def absent(topic, key, id: "1", namespace: nil)
      request("DELETE", presence_path(topic, key, id), namespace)
      nil
    end

    # Returns the messages that the nodes keep, the oldest first. `since` is a position, a Time, an
    # age such as "5m" or 5.minutes, or a number of messages.
    def history(topic, since: "", limit: 100, namespace: nil)
      query = URI.encode_www_form(since: since_text(since), limit:)
      page = request("GET", "#{path(topic)}/history?#{query}", namespace, patience: HISTORY_SECONDS)
      History.new(messages: page["messages"].map { Codec.message(topic.to_s, _1) },
                  position: page["position"], more: page["more"], recovered: page["recovered"],
                  reason: page["reason"].to_s)
    end

    # Removes a user from a topic, or from all topics, and refuses the user's earlier tokens.
    #
    # Returns the nodes that have not confirmed it. Call it again if there are any. The refusal
    # lasts `refuse_for` seconds, which must cover these tokens. Default: the app's token_lifetime.
    def remove(user, topic = nil, refuse_for: nil, namespace: nil)
      row = { user: Codec.identifier("user", user),
              topic: topic && Codec.identifier("topic", topic),
              refuse_for: refuse_for && "#{seconds('refuse_for', refuse_for).ceil}s" }
      body = Codec.dump(row.compact)
      request("POST", "/v1/remove", namespace, body:, patience: REMOVE_SECONDS)["unconfirmed"]
    end

    # Returns a signed token for a page.
    #
    # - `subscribe`, `publish`, `presence` and `lease` are patterns, such as ["room:*", "news"].
    #   Pass a topic with text from a user through Waxwing.literal.
    # - `expires` is in seconds, 3600 by default. `info` is what others see of the user.
    # - `claims` are further claims, such as deny_subscribe.
    def token(user = nil, namespace: nil, **options)
      hint = "set #{App::VARIABLE}: #{App::COPY}; or pass secret: and issuer:"
      raise Error.new("the client can't sign tokens", hint:) unless @signer

      @signer.token(user, namespace: namespace_of(namespace), **options)
    end

    # Sends a request of Worker. `wait` is how many seconds the node may need beyond the usual.
    def work(body, namespace:, takes:, wait:) # :nodoc:
      options = { kind: takes ? :take : :repeatable, patience: wait ? wait + TAKE_SECONDS : 0 }
      request("POST", "/v1/work", namespace, body:, **options).tap do |answer|
        next if answer.values_at("jobs", "lost", "again").all?(Array)

        raise Error.new("the answer is not that of a node", hint: Faults::PORT)
      end
    end

    def inspect = "#<#{self.class}>"

    private

    # The key of another app has other tenants.
    def own_name(found)
      found && App.find&.then { "#{_1.name}_" }
    rescue SettingError
      nil
    end

    # Whether the names arrive unchanged in a path or a header, also through a proxy.
    def direct?(message, key)
      names = [message.topic, message.event, key.to_s].map { Codec.identifier("a name", _1) }
      message.headers.empty? && !["", ".", ".."].include?(names.first) &&
        names.all? { _1.bytesize <= NAME_BYTES_MAX && !_1.match?(/[[:cntrl:]]|\A\s|\s\z/) }
    end

    # Unlike a list, this request gets a status and Retry-After for each refusal.
    def send_message(message, key, confirm, namespace)
      # The node removes one pair of quotes.
      headers = { "idempotency-key" => key && "\"#{key}\"".b,
                  "waxwing-event" => Codec.utf8(message.event.to_s).b.then { _1 unless _1.empty? } }
      answer = request("POST", "#{path(message.topic)}/publish?confirm=#{confirm}", namespace,
                       headers:, body: Codec.encode(message.data), kind: key ? :keyed : :publish)
      Codec.published(answer)
    end

    def check_confirm(confirm)
      return confirm if %w[none node cluster].include?(confirm.to_s)

      raise SettingError.new("confirm", "it is #{confirm.inspect}; pass none, node or cluster")
    end

    def send_messages(messages, keys, confirm, namespace)
      body = JSON.generate(messages.zip(keys).map do |message, key|
                             Codec.message_row(message, key)
                           end)
      kind = keys.any? && keys.all? ? :keyed : :publish
      rows = request("POST", "/v1/publish?confirm=#{confirm}", namespace, body:, kind:)["results"]
      rows.map { _1.key?("error") ? Faults.of_node(_1["error"]) : Codec.published(_1) }
    end

    def request(verb, path, namespace, headers: {}, **options)
      headers = { "waxwing-namespace" => namespace_of(namespace), "traceparent" => Trace.parent,
                  **headers }.compact
      @transport.request(verb, path, headers:, **options)
    end

    # nil stands for the default namespace of the key.
    def namespace_of(namespace)
      return Tenant.check(namespace) unless namespace.nil?

      @namespace || (@follows_tenant ? Tenant.current : Tenant.only)
    end

    def message_of(message)
      case message
      in Message then message
      in [topic, data] then Message.new(topic:, data:)
      else raise TypeError, "a message is a #{message.class}; pass [topic, data] or a Message"
      end
    end

    def once_keys(once, count)
      return [nil] * count if once.nil?
      return once.map { once_key(_1) unless _1.nil? } if once.is_a?(Array) && once.size == count

      raise SettingError.new("once", "pass a list with a key for each of the #{count} messages")
    end

    def once_key(once)
      key = Codec.identifier("once", once)
      return key if ONCE_BYTES.cover?(key.bytesize)

      raise SettingError.new("once", "it has #{key.bytesize} bytes; pass 1 to 255 bytes, or nil")
    end

    def seconds(name, value)
      return value.to_f if value.is_a?(Numeric) && value.to_f.finite? && value >= 0

      raise SettingError.new(name, "it is #{value.inspect}; pass a number of seconds, such as 5")
    end

    def since_text(since)
      return since.getutc.iso8601(3) if since.is_a?(Time)

      # The text of a duration of Rails is a bare number, which would count messages.
      since.respond_to?(:in_seconds) ? "#{since.to_i}s" : since.to_s
    end

    def people(presences)
      presences.sort_by(&:first).group_by { |(key, _), _| key }
               .map { |key, rows| Person.new(key:, presences: rows.map(&:last)) }
    end

    def path(topic) = "/v1/topics/#{Codec.escape(Codec.identifier('topic', topic))}"

    def presence_path(topic, key, id)
      names = { key:, id: }.map { |name, value| Codec.escape(Codec.identifier(name, value)) }
      [path(topic), "presence", *names].join("/")
    end
  end
end
