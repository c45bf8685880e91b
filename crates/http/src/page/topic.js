// The topic that a developer has opened: who is present, its messages, and a form to send one.

const TOPIC_MS = 400;
const MESSAGES_MAX = 100;
const PRESENT_MAX = 30;
// The number of characters that the page shows of a payload.
const PAYLOAD_MAX = 4_000;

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
    // `live` is null until the first answer, and `kept` is null without history.
    Object.assign(topicState, { topic, namespace, live: null, kept: null, present: null, paused: null, error: null });
    show("sent");
  }
  showDirectory();
  const path = `v1/topics/${encodeURIComponent(topic)}`;
  let hasReadHistory = false;
  while (topic && directoryState.latest && !signal.aborted) {
    try {
      // The node follows the topic before the page reads its history, so no message falls between.
      const { messages: live } = await requestOfTopic(`status/dev/messages?${query({ topic })}`, { signal });
      const present = await requestOfTopic(`${path}/presence?limit=${PRESENT_MAX}`, { signal });
      Object.assign(topicState, { live, present, error: null });
      if (!hasReadHistory) topicState.kept = await readHistory(path, signal);
      hasReadHistory = true;
    } catch (error) {
      if (signal.aborted) return;
      topicState.error = error;
    }
    showTopic();
    await pause(TOPIC_MS, signal);
  }
}

// The latest kept messages, the oldest first. Null if the topic has no history.
async function readHistory(path, signal) {
  try {
    return (await requestOfTopic(`${path}/history?since=${MESSAGES_MAX}`, { signal })).messages;
  } catch (error) {
    if (error.code === "no_history") return null;
    throw error;
  }
}

// Kept and live messages, each once, the latest first.
function allMessages({ kept, live }) {
  const all = new Map((kept ?? []).map(message => [message.id, { ...message, isKept: true }]));
  for (const message of live ?? []) all.set(message.id, message);
  const byTime = (one, other) => Date.parse(other.time) - Date.parse(one.time);
  return [...all.values()].reverse().sort(byTime).slice(0, MESSAGES_MAX);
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
  const entry = ({ key, metas: [{ meta }] }) =>
    el("li", {}, el("b", {}, named(key)), meta !== null && [" ", el("code", {}, JSON.stringify(meta).slice(0, 200))]);
  const left = count.keys - keys.length;
  return el(
    "ul",
    { class: "present", "aria-label": "Present" },
    keys.map(entry),
    left > 0 && el("li", {}, `and ${number(left)} more`),
  );
}

function showTopic() {
  const { topic, namespace, live, kept, present, paused, error } = topicState;
  $("send").hidden = !topic;
  $("opened").classList.toggle("closed", !topic);
  if (!topic) {
    show("about-topic", nothing("Choose a topic to see its messages and who is present, and to send an event."));
    show("messages");
    return;
  }
  const row = directoryState.latest?.topics.find(row => row.topic === topic && row.namespace === namespace);
  const facts = [usage(row ?? { subscriptions: 0 }), live && (kept ? "with history" : "without history")];
  show(
    "about-topic",
    el(
      "div",
      { class: "title" },
      el(
        "div",
        {},
        el("h3", {}, named(topic), namespace !== "default" && el("small", { class: "tag" }, namespace)),
        nothing(facts.filter(Boolean).join(", ")),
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

$("send").addEventListener("submit", async event => {
  event.preventDefault();
  const payload = $("payload").value.trim() || "{}";
  const body = [{ topic: topicState.topic, event: $("event").value.trim(), payload }];
  show("sent");
  try {
    const { results } = await requestOfTopic("v1/publish?confirm=cluster", { body });
    if (results[0].error) throw new Refusal(400, results[0].error);
    show("sent", sign("ok", false), isJson(payload) ? " Sent." : " Sent as text, because the payload is not JSON.");
  } catch (error) {
    show("sent", failure(error));
  }
});
