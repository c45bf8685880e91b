// The topic that a developer has opened: who is present, its messages, and a form to send one.

const TOPIC_MS = 400;
const MESSAGES_MAX = 100;
const PRESENT_MAX = 30;
// The number of characters that the page shows of a payload, and of the metadata of a presence.
const PAYLOAD_MAX = 4_000;
const META_MAX = 200;

const topicState = { topic: "", namespace: "", running: null };

// Requests JSON in the namespace of the open topic.
async function requestOfTopic(path, options) {
  return (await request(path, { ...options, headers: { "waxwing-namespace": topicState.namespace } })).json();
}

// Shows the topic of the address until another one is opened, or the tab is hidden.
async function watchTopic() {
  topicState.running?.abort();
  const { signal } = (topicState.running = new AbortController());
  const { open: topic = "", in: namespace = "default" } = addressValues();
  if (topic !== topicState.topic || namespace !== topicState.namespace) {
    // `live` is null until the first answer, and `history` is null without history.
    Object.assign(topicState, { topic, namespace, live: null, history: null, present: null, paused: null, error: null });
    Object.assign(topicState, { followers: new Map(), answeredAt: 0, gap: null, hasEarlier: false });
    show("sent");
  }
  showDirectory();
  const path = `v1/topics/${encodeURIComponent(topic)}`;
  const read = path => requestOfTopic(path, { signal: withDeadline(signal) });
  let needsHistory = true;
  while (topic && directoryState.latest && !signal.aborted) {
    try {
      // The node follows the topic before the page reads its history, so no message falls between.
      if (!addLive(await read(`status/dev/messages?${query({ topic })}`))) needsHistory = true;
      topicState.present = await read(`${path}/presence?limit=${PRESENT_MAX}`);
      if (needsHistory) topicState.history = await readHistory(path, read);
      [needsHistory, topicState.error] = [false, null];
    } catch (error) {
      if (signal.aborted) return;
      topicState.error = error;
      // A node that does not name its follower may have restarted.
      topicState.followers.delete(undefined);
    }
    showTopic();
    await pause(TOPIC_MS, signal);
  }
}

// Adds the latest messages of a node's follower, which has dropped `more` earlier ones. Each answer
// can come from another node. Returns whether this one continues an earlier answer without a gap.
function addLive({ messages, follower, more = 0 }) {
  const { followers, answeredAt, gap, live } = topicState;
  const [known, now] = [followers.get(follower), Date.now()];
  const received = more + messages.length;
  const continues = known !== undefined && more <= known.received && known.received <= received;
  if (!continues && answeredAt) topicState.gap = { from: gap?.from ?? answeredAt, to: now };
  else if (continues && known.since <= gap?.from) topicState.gap = null;
  followers.set(follower, { since: continues ? known.since : now, received });
  topicState.hasEarlier ||= more > 0 && !answeredAt;
  Object.assign(topicState, { live: latestOf([...(live ?? []), ...messages]).reverse(), answeredAt: now });
  return continues;
}

// The latest kept messages, the oldest first, and why some may be missing. Null if the topic has no history.
async function readHistory(path, read) {
  const history = { messages: [], reason: "" };
  try {
    // Large messages take several pages.
    for (let since = MESSAGES_MAX; since && history.messages.length < MESSAGES_MAX; ) {
      const { messages, more, position, reason = "" } = await read(`${path}/history?${query({ since })}`);
      history.messages.push(...messages);
      history.reason ||= reason;
      since = more && messages.length > 0 && position;
    }
    return history;
  } catch (error) {
    if (error.code === "no_history") return null;
    throw error;
  }
}

// The latest of these messages, each once, the latest first.
function latestOf(messages) {
  const byTime = (one, other) => Date.parse(other.time) - Date.parse(one.time);
  const all = new Map(messages.map(message => [message.id, message]));
  return [...all.values()].reverse().sort(byTime).slice(0, MESSAGES_MAX);
}

const allMessages = ({ history, live }) =>
  latestOf([...(history?.messages ?? []).map(message => ({ ...message, isKept: true })), ...(live ?? [])]);

// What the list of messages lacks.
function missingNotes({ gap, history, hasEarlier }, count) {
  const lacks = history ? "It shows only those that history has kept." : "The topic has no history to read them from.";
  return [
    gap && `The page may have missed messages between ${clock(gap.from)} and ${clock(gap.to)}. ${lacks}`,
    history?.reason && `History may lack messages: ${history.reason}.`,
    (count >= MESSAGES_MAX || hasEarlier) && `This list is cut: it has only the latest ${plural(count, "message")}.`,
  ]
    .filter(Boolean)
    .map(nothing);
}

// A payload as it was sent. Parsing it would change large numbers.
function payloadOf({ payload, payload_base64: base64 }) {
  const text = payload ?? base64;
  return [
    text ? el("pre", {}, text.slice(0, PAYLOAD_MAX)) : el("small", {}, "no payload"),
    base64 && el("small", {}, "Not text, so shown as base64. "),
    text.length > PAYLOAD_MAX && el("small", {}, `and ${number(text.length - PAYLOAD_MAX)} more characters`),
  ];
}

const messageEntry = message =>
  el(
    "li",
    {},
    el("time", { datetime: message.time, title: message.id }, clock(message.time)),
    el(
      "p",
      {},
      message.event ? el("b", {}, named(message.event)) : el("small", {}, "no event"),
      message.isKept && el("small", { class: "tag" }, "history"),
    ),
    el(
      "div",
      {},
      payloadOf(message),
      Object.entries(message.headers ?? {}).map(([name, value]) => el("small", {}, named(`${name}: ${value}`), " ")),
    ),
  );

function presentList({ keys, count }) {
  const short = text => (text.length > META_MAX ? `${text.slice(0, META_MAX)}…` : text);
  const entry = ({ key, metas: [{ meta }] }) =>
    el("li", {}, el("b", {}, named(key)), meta !== null && [" ", el("code", {}, short(JSON.stringify(meta)))]);
  const left = count.keys - keys.length;
  return el(
    "ul",
    { class: "present", "aria-label": "Present" },
    keys.map(entry),
    left > 0 && el("li", {}, `and ${number(left)} more`),
  );
}

function showTopic() {
  const { topic, namespace, live, history, present, paused, error } = topicState;
  $("send").hidden = !topic;
  $("opened").classList.toggle("closed", !topic);
  if (!topic) {
    show("about-topic", nothing("Choose a topic to see its messages and who is present, and to send an event."));
    show("messages");
    return;
  }
  const row = directoryState.latest?.topics.find(row => row.topic === topic && row.namespace === namespace);
  const facts = [usage(row ?? { subscriptions: 0 }), live && (history ? "with history" : "without history")];
  const others = namespacesOf(topic).filter(other => other !== namespace);
  const link = (other, at) => [at > 0 && ", ", el("a", { href: addressWith({ in: other }) }, named(other))];
  show(
    "about-topic",
    el(
      "div",
      { class: "title" },
      el(
        "div",
        {},
        el("h3", {}, named(topic), el("small", { class: "tag" }, "namespace ", named(namespace))),
        nothing(facts.filter(Boolean).join(", ")),
        others.length > 0 &&
          nothing(["Other namespaces with this topic: ", others.slice(0, TENANTS_MAX).map(link), others.length > TENANTS_MAX && " and more"]),
      ),
      el("button", { type: "button", id: "pause" }, paused ? "Continue" : "Pause"),
    ),
    present?.keys.length > 0 && presentList(present),
    error && el("p", { class: "failure" }, failure(error)),
  );
  const messages = paused ?? allMessages(topicState);
  show(
    "messages",
    messages.length
      ? el("ol", { "aria-label": "Messages, the latest first", tabindex: 0 }, messages.map(messageEntry))
      : live && nothing("Messages appear here as they arrive."),
    missingNotes(topicState, messages.length),
  );
}

$("opened").addEventListener("click", event => {
  if (event.target.id !== "pause") return;
  topicState.paused = topicState.paused ? null : allMessages(topicState);
  showTopic();
});

function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

// The result of a publish. Its answer also counts the followers of status pages, but /status/why does not.
async function sentTo({ topic, namespace }) {
  try {
    const signal = AbortSignal.timeout(SILENCE_MAX_MS);
    const { topics, silent } = await (await request(`status/why?${query({ topic, namespace })}`, { signal })).json();
    const count = topics.reduce((sum, row) => sum + row.subscriptions, 0);
    const text = count
      ? ` Sent. The topic has ${plural(count, "subscription")}.`
      : [" Sent, but no client subscribes to this topic in the namespace ", named(namespace), "."];
    const unknown = silent.length > 0 && [" These nodes did not answer: ", nameList(silent.map(node => node.name)), "."];
    return [sign(count ? "ok" : "warning", false), text, unknown];
  } catch {
    return [sign("info", false), " Sent. The number of subscriptions is unknown."];
  }
}

$("send").addEventListener("submit", async event => {
  event.preventDefault();
  const payload = $("payload").value.trim() || "{}";
  const { topic, namespace } = topicState;
  const body = [{ topic, event: $("event").value.trim(), payload }];
  show("sent");
  let result;
  try {
    const { results } = await requestOfTopic("v1/publish?confirm=cluster", { body });
    if (results[0].error) throw new Refusal(400, results[0].error);
    result = [await sentTo({ topic, namespace }), !isJson(payload) && " The payload is not JSON, so it was sent as text."];
  } catch (error) {
    result = failure(error);
  }
  // The developer may have opened another topic meanwhile.
  if (topic === topicState.topic && namespace === topicState.namespace) show("sent", result);
});
