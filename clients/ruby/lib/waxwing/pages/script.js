// Lets Turbo's streams continue where they were, and gives sockets a token. Action Cable's client
// can do neither, so this script wraps `WebSocket` and `EventSource` for the nodes' addresses.
//
// Invariant: a stream's tag records which updates its page includes. It has the time of the render,
// and then the position of the last update, so that a page from Turbo's cache also catches up.
/* global window, document, location, CSS, Event, EventTarget, MessageEvent, MutationObserver */
(() => {
  // Turbo runs the script again after a deployment.
  const INSTALLED = Symbol.for("waxwing.pages");
  if (INSTALLED in window) return;
  window[INSTALLED] = true;
  if (window.ActionCable) console.error("waxwing: put action_cable_meta_tag before your scripts");

  const SINCE = "waxwing-since";
  const TOKEN = "waxwing_token";
  const TIME = /^\d{4}-\d\d-\d\dT/;
  const STARTS_MAX = 5000;
  const TOKEN_WAIT_MS = 15000;
  const ANSWER_WAIT_MS = 5000;
  const NativeSocket = window.WebSocket;
  const tokenUrl = new URL("token", document.currentScript.src);
  const meta = document.querySelector("meta[name=action-cable-url]");
  const cable = new URL(meta.content, location.href);

  // The subscription that has continued from each time and stream. A time that returns, as after
  // the status 304, must not replay again: a replayed `refresh` would bring it back for ever.
  const starts = new Map();
  // The last confirmed subscription of each identifier, until the page unsubscribes.
  const confirmed = new Map();

  function noteStart(time, stream, subscription) {
    starts.set(`${time} ${stream}`, subscription);
    if (starts.size > STARTS_MAX) starts.delete(starts.keys().next().value);
  }

  const newestSince = (since, stream) => starts.get(`${since} ${stream}`)?.position || since;

  // An update can replace the tag of its own stream. That tag must not replay the update.
  function noteOwnTags(html, stream, subscription) {
    if (typeof html !== "string" || !html.includes(subscription.name)) return;
    for (const [, time] of html.matchAll(/since="?(\d{4}-[\d:.T-]+Z)/g)) {
      noteStart(time, stream, subscription);
    }
  }

  // The tags of the update that Turbo is receiving. Turbo applies it a frame later, when a visit
  // can have replaced the page. The new page would then also get the update in its replay.
  let receivers = [];
  document.addEventListener("turbo:before-stream-render", ({ detail }) => {
    const [tags, body, render] = [receivers, document.body, detail.render];
    if (!tags.length || !render) return;
    detail.render = stream => {
      if (body === document.body || tags.some(it => it.isConnected)) return render(stream);
    };
  }, true);

  function tagsOf({ identifier, name }) {
    const selector = `turbo-cable-stream-source[signed-stream-name="${CSS.escape(name)}"]`;
    const tags = [...document.querySelectorAll(selector)];
    return tags.filter(it => JSON.stringify(it.channel) === identifier);
  }

  function parse(text) {
    try {
      return JSON.parse(text) ?? {};
    } catch {
      return {};
    }
  }

  const hasClass = identifier => parse(identifier).channel !== "Turbo::StreamsChannel";

  // The subscriptions of one socket to signed streams.
  class Streams {
    #subscriptions = new Map();
    // The number of subscribes without an answer, by identifier. Only the last answer is valid.
    #unanswered = new Map();
    #send;
    #deliver;

    constructor(send, deliver) {
      this.#send = command => send(JSON.stringify(command));
      this.#deliver = deliver;
    }

    // Returns whether it has handled a command of the page.
    command({ command, identifier }) {
      const name = parse(identifier).signed_stream_name;
      if (typeof name !== "string") return false;
      if (command === "unsubscribe") this.#forget(identifier);
      if (command !== "subscribe") return false;
      const subscription = this.#subscriptions.get(identifier);
      if (!subscription) this.#subscribe({ identifier, name });
      else if (!this.#unanswered.has(identifier)) {
        // A second tag shares the subscription.
        setTimeout(this.#deliver, 0, JSON.stringify({ type: "confirm_subscription", identifier }));
      } else if (hasClass(identifier)) {
        // The node ignores this repeat, unless the first call has failed.
        this.#send({ command, identifier, since: subscription.since });
      }
      return true;
    }

    receive(text) {
      const { type, identifier, position, message } = parse(text);
      const subscription = this.#subscriptions.get(identifier);
      if (type === "confirm_subscription" || type === "reject_subscription") {
        if (!this.#isLastAnswer(identifier)) return;
        if (type === "reject_subscription") this.#forget(identifier);
        else if (subscription) this.#confirm(subscription, position ?? "");
      } else if (position && subscription) {
        // The new subscription replays what was on its way to the old one.
        if (this.#unanswered.has(identifier)) return;
        receivers = this.#move(subscription, position);
        noteOwnTags(message, identifier, subscription);
      }
      try {
        this.#deliver(text);
      } finally {
        receivers = [];
      }
      if (type !== "welcome") return;
      // The client has subscribed again to all streams that the page still has.
      for (const it of confirmed.keys()) if (!this.#subscriptions.has(it)) confirmed.delete(it);
    }

    // A morph has put new HTML around a tag, and has undone the updates since the render.
    morphed(tag) {
      const subscription = this.#subscriptions.get(JSON.stringify(tag.channel));
      if (!subscription || !TIME.test(tag.getAttribute(SINCE))) return;
      const { identifier, position } = subscription;
      const isReplayed = newestSince(tag.getAttribute(SINCE), identifier) === position;
      // A channel class would notice a second subscription.
      if (position === "" || isReplayed || hasClass(identifier)) this.#move(subscription, position);
      else this.#restart(subscription);
    }

    #subscribe({ identifier, name }) {
      const subscription = { identifier, name };
      const lastPosition = confirmed.get(identifier)?.position;
      const tagSince = tagsOf(subscription)[0]?.getAttribute(SINCE) ?? lastPosition ?? "";
      if (TIME.test(tagSince)) subscription.time = tagSince;
      this.#subscriptions.set(identifier, subscription);
      this.#unanswered.set(identifier, (this.#unanswered.get(identifier) ?? 0) + 1);
      subscription.since = lastPosition === "" ? "lost" : newestSince(tagSince, identifier);
      this.#send({ command: "subscribe", identifier, since: subscription.since });
    }

    #forget(identifier) {
      this.#subscriptions.delete(identifier);
      confirmed.delete(identifier);
    }

    #restart(subscription) {
      this.#send({ command: "unsubscribe", identifier: subscription.identifier });
      this.#subscribe(subscription);
    }

    #isLastAnswer(identifier) {
      const left = (this.#unanswered.get(identifier) ?? 1) - 1;
      if (left === 0) {
        this.#unanswered.delete(identifier);
        return true;
      }
      this.#unanswered.set(identifier, left);
      // A subscribe gets no answer if its channel class raises, so this may have been the last.
      const subscription = this.#subscriptions.get(identifier);
      setTimeout(() => {
        if (subscription !== this.#subscriptions.get(identifier)) return;
        if (this.#unanswered.delete(identifier) && subscription) this.#restart(subscription);
      }, ANSWER_WAIT_MS);
      return false;
    }

    #confirm(subscription, position) {
      confirmed.set(subscription.identifier, subscription);
      if (subscription.time) noteStart(subscription.time, subscription.identifier, subscription);
      this.#move(subscription, position);
    }

    // Returns the subscription's tags.
    #move(subscription, position) {
      if (position === undefined) return [];
      subscription.position = position;
      const tags = tagsOf(subscription);
      for (const tag of tags) tag.setAttribute(SINCE, position);
      return tags;
    }
  }

  // The meta tag's token is not used: the user may have logged in or out since its page.
  async function withToken(url) {
    if (!url.searchParams.has("classes") || url.hostname === location.hostname) return url;
    const signal = AbortSignal.timeout(TOKEN_WAIT_MS);
    const answer = await fetch(tokenUrl, { method: "POST", redirect: "error", signal });
    if (!answer.ok) throw new Error(`waxwing: ${tokenUrl} has the status ${answer.status}`);
    url.searchParams.set(TOKEN, await answer.text());
    return url;
  }

  // The part of `WebSocket` that Action Cable uses. The real socket has to wait for its token.
  class CableSocket extends EventTarget {
    #socket;
    #isClosed = false;
    #observer;
    #streams = new Streams(
      text => this.readyState === NativeSocket.OPEN && this.#socket.send(text),
      data => this.#emit(new MessageEvent("message", { data })),
    );

    constructor(url, protocols) {
      super();
      this.url = url.href;
      withToken(url).then(it => this.#open(it, protocols)).catch(error => {
        console.error(error);
        this.close();
      });
    }

    get readyState() {
      if (this.#socket) return this.#socket.readyState;
      return this.#isClosed ? NativeSocket.CLOSED : NativeSocket.CONNECTING;
    }

    get protocol() {
      return this.#socket?.protocol ?? "";
    }

    send(text) {
      if (!this.#streams.command(parse(text))) this.#socket.send(text);
    }

    close(...reason) {
      if (this.#socket) return this.#socket.close(...reason);
      if (!this.#isClosed) setTimeout(() => this.#emit(new window.CloseEvent("close")));
      this.#isClosed = true;
    }

    #open(url, protocols) {
      if (this.#isClosed) return;
      const socket = (this.#socket = new NativeSocket(url, protocols));
      this.#observer = new MutationObserver(changes => {
        for (const { target } of changes) this.#streams.morphed(target);
      });
      this.#observer.observe(document, { subtree: true, attributeFilter: [SINCE] });
      socket.onopen = socket.onerror = ({ type }) => this.#emit(new Event(type));
      socket.onmessage = ({ data }) => this.#streams.receive(data);
      socket.onclose = event => {
        this.#observer.disconnect();
        this.#emit(new window.CloseEvent("close", event));
      };
    }

    #emit(event) {
      this[`on${event.type}`]?.(event);
      this.dispatchEvent(event);
    }
  }

  window.WebSocket = new Proxy(NativeSocket, {
    construct(target, [address, ...rest], subclass) {
      const url = new URL(address, location.href);
      if (url.host === cable.host && url.pathname === cable.pathname) {
        return new CableSocket(url, ...rest);
      }
      return Reflect.construct(target, [address, ...rest], subclass);
    },
  });

  // The tag of `waxwing_stream_from` has its time or position in its address.
  window.EventSource = new Proxy(window.EventSource, {
    construct(target, [address, ...rest], subclass) {
      const url = new URL(address, location.href);
      const [stream, since] = ["signed_stream_name", "since"].map(it => url.searchParams.get(it));
      if (!stream || !since) return Reflect.construct(target, [address, ...rest], subclass);
      url.searchParams.set("since", newestSince(since, stream));
      const source = Reflect.construct(target, [url, ...rest], subclass);
      const subscription = { name: encodeURIComponent(stream) };
      // The tag must not pass a loss before the node has sent its action. A time has no loss.
      let awaitsAction = false;
      source.addEventListener("gap", () => {
        awaitsAction = Boolean(subscription.position) || !TIME.test(since);
      });
      source.addEventListener("message", ({ data, lastEventId }) => {
        awaitsAction &&= !/action="(refresh|waxwing_gap)"/.test(data);
        if (awaitsAction || !lastEventId || lastEventId === "no_history") return;
        subscription.position = lastEventId;
        if (TIME.test(since)) noteStart(since, stream, subscription);
        noteOwnTags(data, stream, subscription);
        url.searchParams.set("since", lastEventId);
        const tags = [...document.querySelectorAll("turbo-stream-source")];
        receivers = tags.filter(it => it.streamSource === source);
        for (const tag of receivers) tag.setAttribute("src", url);
      });
      // This listener follows that of Turbo.
      window.queueMicrotask(() => source.addEventListener("message", () => (receivers = [])));
      return source;
    },
  });
})();
