// Documents that the status page can receive, for the node in status-mock.mjs. Their members are
// those of crates/status/src/overview/document.rs and crates/status/src/why/facts.rs.

const HTTP = at => `127.0.0.1:${7402 + 10 * at}`;
const DAY = 86_400;
const BROWSER = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Safari/537.36";

// A smooth curve with some noise, which is the same in each run.
const wave = (at, size) => size * (1 + 0.08 * Math.sin(at / 23) + 0.03 * Math.sin(at / 3.7));
const round = value => Math.round(value);

function node(name, at, change = {}) {
  return {
    name, me: at === 0, state: "ready", version: "0.2.0", up_s: 12 * DAY - 700 * at, answers: true, silence: "",
    connections: 402 + 7 * at, published: 61.5 + at, cpu: 0.12 + 0.05 * at, memory_bytes: (180 + 9 * at) << 20,
    certificate_expires: new Date(Date.now() + (82 - at) * DAY * 1000).toISOString(), web_certificate_expires: "",
    clock_ahead_ms: at, http: HTTP(at), ...change,
  };
}

const problem = (code, severity, message, hint, since_s, nodes, subject = "") =>
  ({ nodes, since_s, severity, code, subject, message, hint });

// All is well. `second` is the time since the page was opened.
function well(second) {
  const now = {
    seconds_ago: 0, users: round(wave(second, 1150)), connections: round(wave(second, 1204)), published: wave(second, 187),
    delivered: wave(second, 4210), refused: 0,
  };
  return {
    cluster: "prod", node: "a", namespace: "", time_ms: Date.now(),
    headline: { level: "ok", text: `All well: 3 nodes, ${now.connections.toLocaleString("en")} connections`, next_step: "" },
    now, past: [], refused: {}, gaps: {}, nodes: ["a", "b", "c"].map((name, at) => node(name, at)),
    broken_links: [], problems: [], slow: [],
    topics: [["room:7", 48.2, 212], ["orders", 31, 12], ["cursor:board:19", 22.4, 8], ["room:8", 9.1, 77]].map(
      ([topic, published, subscriptions], at) =>
        ({ namespace: "default", topic, published: wave(second + 9 * at, published), subscriptions })),
    handlers: [false, true].map(isLive => ({
      namespace: "default", url: "https://app.example.com/waxwing", is_live: isLive, state: "up", waiting: 0, mean_ms: 8.4, failure: "",
    })),
    live: { parts: 412, groups: 37, html_bytes: 3 << 20 },
    leases: { held: 3, leader: "b", can_change: true },
    history: { is_on: true, messages: 48_210, bytes: 31 << 20, is_copied: true },
  };
}

// c has died. Its clients connect to the other nodes, and one client reads slowly.
function dead(second) {
  const all = well(second);
  const since_s = second + 47;
  // How much trouble is left after the death of c, from 0 to 1.
  const left = since_s < 0 ? 0 : Math.exp(-since_s / 15);
  const headline = {
    level: "warning", text: "c is down: its address refuses connections",
    next_step: "Look at host 10.0.0.7 of node c: does it run, and what is at the end of its log?",
  };
  return {
    ...all, headline, refused: { right: 37, expired: 12, handler_down: 4 }, gaps: { member_lost: 812, slow_subscriber: 3 },
    now: { ...all.now, users: round(all.now.users * (1 - left / 3)), connections: round(all.now.connections * (1 - left / 3)),
      published: all.now.published * (1 - left / 3), refused: 4 * left },
    nodes: [node("a", 0, { connections: 611 }), node("b", 1, { connections: 593, cpu: 0.31 }),
      node("c", 2, { state: "down", answers: false, silence: "it is down", connections: 0, published: 0, cpu: 0, memory_bytes: 0, up_s: 0 })],
    problems: [
      problem("member_down", "warning", headline.text, headline.next_step.replace("Look", "look"), since_s, ["a", "b"], "c"),
      problem("members_missing", "warning", "2 of 3 expected members are live",
        "start the missing nodes; if one runs alone, run there: waxwing join 10.0.0.5:7401", since_s, ["a", "b"]),
      problem("slow_sessions", "warning", "1 session of a reads messages too slowly",
        "run: waxwing sessions list --slow --node 10.0.0.5:7400", 12, ["a"])],
    slow: [{
      node: "a", session: "5a1f0c2e9b7d4e6f8a0b1c2d3e4f5a6b", namespace: "default", user: "ann", program: BROWSER,
      address: "10.1.4.20:51234", waiting_bytes: 790 << 10, waiting_max: 1 << 20, dropped: 1204,
    }],
    history: { ...all.history, is_copied: false },
  };
}

// 19,000 people, and one node that drains.
function crowd(second) {
  const all = well(second);
  const now = { ...all.now, users: round(wave(second, 18_700)), connections: round(wave(second, 19_000)), published: wave(second, 41_000),
    delivered: wave(second, 1_930_000), refused: 2.4 };
  return {
    ...all, now, refused: { limit: 731, credential: 20, invalid: 1 },
    headline: { level: "info", text: "No problem is known, but c sends no figures: no answer within 700 ms",
      next_step: "Look at /status on the HTTP port of c, 127.0.0.1:7422" },
    nodes: [node("a", 0, { connections: 9_804 }), node("b", 1, { connections: 9_196, state: "draining" }),
      node("c", 2, { answers: false, silence: "no answer within 700 ms" })],
    problems: [problem("draining", "info", "b is draining", "wait; the node stops by itself", 8, ["b"])],
    broken_links: [{ node: "b", peer: "c", direction: "out", state: "down", reason: "connection refused" },
      { node: "c", peer: "b", direction: "in", state: "down", reason: "" }],
  };
}

// What a key of one namespace sees.
function namespace(second) {
  const all = dead(second);
  return {
    ...all, namespace: "shop", now: { ...all.now, delivered: null }, gaps: {}, slow: [],
    topics: all.topics.map(topic => ({ ...topic, namespace: "shop" })), handlers: [], live: { parts: 0, groups: 0, html_bytes: 0 },
    leases: { held: 0, leader: "b", can_change: true }, history: { is_on: true, messages: 0, bytes: 0, is_copied: true },
  };
}

// 40 nodes with long names. One runs an earlier version, and the clock of another is wrong.
function many(second) {
  const nodes = Array.from({ length: 40 }, (_, at) => node(`node-${at}.eu-central-1.example.internal`, at));
  Object.assign(nodes[17], { answers: false, version: "0.1.0", silence: "its version is too old to answer" });
  nodes[31].clock_ahead_ms = -12_400;
  nodes[38].state = "joining";
  const versions = problem("versions_differ", "info", `${nodes[17].name} runs version 0.1.0`,
    "wait for the end of the upgrade, or upgrade the older node", 3 * 3600, nodes.slice(0, 9).map(it => it.name));
  const all = well(second);
  const headline = { ...all.headline, text: all.headline.text.replace("3 nodes", "40 nodes") };
  return { ...all, headline, nodes, problems: [versions] };
}

const HOSTILE = [`<b onclick="alert(1)">bold</b><img src=x onerror=alert(1)>`, "مرحبا بالعالم 42", "n".repeat(200), "` `` \u202e evil"];

const server = (name, change) =>
  ({ namespace: "default", name, program: "waxwing-python/0.3.0", nodes: ["a"], sessions: 1, groups: [], users: 0, ...change });

// Two application servers, both on node a.
function servers(second) {
  const all = well(second);
  return {
    ...all, now: { ...all.now, users: 100 }, server_users: 20, cut: [],
    servers: [server("gateway@web-1", { users: 20, sessions: 2 }), server("billing@web-3", { namespace: "shop", groups: ["billing"] })],
    problems: [problem("load_uneven", "info", "a has most of the gRPC sessions", "run: `waxwing rebalance`", 90, ["a"])],
  };
}

// Each list has more rows than the document.
function cut(second) {
  const all = dead(second);
  return {
    ...all, servers: [server("gateway@web-1")], groups: [], cut: ["problems", "slow", "groups", "topics", "handlers", "servers"],
    topics: Array.from({ length: 20 }, (_, at) => ({ ...all.topics[0], topic: `room:${at}` })),
  };
}

// Names that users have chosen.
function names(second) {
  const all = dead(second);
  return {
    ...all, cluster: HOSTILE[0], headline: { ...all.headline, text: `${HOSTILE[0]} is down: \`${HOSTILE[1]}\`` },
    slow: HOSTILE.map((user, at) => ({ ...all.slow[0], session: `${at}`.repeat(32), user, program: HOSTILE[(at + 1) % 4] })),
    topics: HOSTILE.map((topic, at) => ({ namespace: `team-${at}`, topic, published: 9 - at, subscriptions: at })),
    handlers: [{ ...all.handlers[0], state: "down", failure: HOSTILE[0] }],
    servers: HOSTILE.map(name => server(name, { program: name, groups: HOSTILE })),
  };
}

// The nodes of `waxwing dev`, with two pages on one of them.
function quiet(second) {
  const all = well(second);
  return {
    ...all, cluster: "dev", headline: { ...all.headline, text: "All well: 3 nodes, 2 connections" }, topics: [], handlers: [],
    now: { ...all.now, users: 2, connections: 2, published: wave(5 * second, 0.4), delivered: 0.8 },
    nodes: all.nodes.map((it, at) => ({ ...it, connections: at ? 0 : 2, published: at ? 0 : 0.4, up_s: 400, certificate_expires: "" })),
  };
}

const jobs = second => ({ ...well(second), has_database: true });

export const SCENES = { well, quiet, dead, crowd, namespace, many, names, jobs, servers, cut };

// The answer of /status/jobs, after an operator has retried the jobs with these ids.
export function jobsOverview(retried) {
  const failed = [[812, "welcome", "550 mailbox <img src=x> is unavailable"], [790, "<b onclick=x>", "x".repeat(1000)]]
    .filter(([id]) => !retried.includes(id))
    .map(([id, kind, error]) =>
      ({ id, namespace: "shop", queue: "mail", kind, group: "acme", status: "failed", attempt: 20, error, ended: new Date(Date.now() - 90_000).toISOString() }));
  const queue = (name, change) =>
    ({ namespace: "shop", name, paused: false, pull: false, scheduled: 0, ready: 0, running: 0, failed: 0, oldest_seconds: null, ...change });
  return {
    dispatcher: "b", outbox: 0, outbox_oldest_seconds: null, scheduled: 0, ready: 10_003, running: 32, failed: failed.length, oldest_seconds: 250,
    queues: [queue("reports", { paused: true, ready: 3, oldest_seconds: DAY }),
      queue("mail", { ready: 10_000, running: 32, failed: failed.length, oldest_seconds: 250 }), queue("videos", { pull: true })],
    failed_jobs: failed,
    errors: failed.map(({ id, queue, kind, error }) => ({ count: 1, id, queue, kind, error, cause: error.slice(0, 200) })),
  };
}

// What a developer sees, as in crates/status/src/developer.rs. The scene `names` has hostile names.
export function ofDeveloper(scene) {
  const isHostile = scene === "names";
  const [users, topics] = isHostile ? [HOSTILE, HOSTILE] : [["ann", "bob"], ["board:1", "user:bob"]];
  const payloads = isHostile ? HOSTILE : [`{"text":"Is the plan for Friday ready?"}`, `{"card":17,"to":"done"}`, `{"text":"Yes, have a look."}`];
  const messages = payloads.map((payload, at) =>
    ({ id: `m${at}`, time: new Date(Date.now() - 9000 * (4 - at)).toISOString(), event: isHostile ? payload : ["chat", "move"][at % 2], payload }));
  const row = namespace => (topic, at) => ({ namespace, topic, subscriptions: at ? 1 : 2, present: at ? 0 : 2 });
  return {
    directory: {
      topics: [...topics.map(row("default")), row("tenant-7")("orders", 1)], is_partial: false,
      people: users.map((user, at) => ({ namespace: "default", user, connections: 1, topics: topics.slice(0, at + 1) })),
    },
    messages: { messages: messages.slice(1) },
    history: { messages: messages.slice(0, 2) },
    presence: { keys: users.map(key => ({ key, metas: [{ meta: { name: key } }] })), count: { keys: users.length } },
  };
}

// The figures of the five minutes before `second`.
export const past = (scene, second) => Array.from({ length: 60 }, (_, at) => {
  const seconds_ago = 5 * (60 - at);
  return { ...scene(second - seconds_ago).now, seconds_ago };
});

const who = (user, change = {}) => ({
  node: "b", namespace: "default", user, key: "", session: "0f1e2d3c4b5a69788796a5b4c3d2e1f0", front: "web", program: BROWSER,
  address: "10.1.4.20:51234", ...change,
});

// The answer to a question. `followed` has the end of the record, in milliseconds since 1970.
export function answer({ about, topic }, followed) {
  const message = at => ({ id: `m${at}`, node: "a", ago_s: 0.6 + 7 * at, event: at % 3 ? "chat" : "typing", bytes: 212 + 31 * at, receivers: 212 });
  const isFollowed = followed > Date.now();
  const facts = (name, subscriptions) => ({
    node: name, namespace: "default", topic, subscriptions, join: "token", handler: "", handler_failure: "", has_history: false,
    followed_s: name === "a" && isFollowed ? Math.ceil((followed - Date.now()) / 1000) : 0, messages: [], more_messages: 0,
  });
  const base = {
    kind: "user", client: about, topic, others: [], clients: [], total: 0, refused: [], ended: [], silent: [],
    topics: topic ? [facts("a", 140), facts("b", 72), facts("c", 0)] : [], messages: isFollowed ? [0, 1, 2, 3, 4].map(message) : [],
  };
  // alice is only a presence, which the gateway tracks.
  if (["gateway@web-1", "alice"].includes(about)) {
    const gateway = {
      ...who("", { front: "grpc", program: "waxwing-python/0.3.0", key: "k1" }), name: "gateway@web-1", group: "chat", users: 20, is_connected: true,
      since_s: 60, waiting_bytes: 0, waiting_max: 1 << 20, dropped: 0, topics: [], patterns: [], subscriptions: 0, access: null,
    };
    return { ...base, kind: about === "alice" ? "user" : "server", clients: [gateway], total: 1, cut: [],
      cause: { code: "all_well", level: "ok", text: `${about} is connected.`, next_step: "" } };
  }
  if (!["42", ...HOSTILE].includes(about)) {
    const cause = { code: "not_connected", level: "warning", text: `No node knows ${about}.`,
      next_step: "Compare the name with the user that its token names." };
    return about ? { ...base, cause } : { ...base, kind: "topic", cause: { code: "all_well", level: "ok",
      text: `\`${topic}\` has 212 subscribers, and the latest message arrived 1 second ago.`, next_step: "" } };
  }
  const client = {
    ...who(about), is_connected: true, since_s: 1130, expires_in_s: 2470, waiting_bytes: 0, waiting_max: 1 << 20, delivered: 9120, dropped: 0,
    topics: ["room:8", "user:42"], patterns: [], subscriptions: 2,
    access: topic ? { is_subscribed: false, pattern: "", code: "forbidden", message: "the token does not allow this topic", allowed: ["room:8"] } : null,
  };
  return {
    ...base, clients: [client], total: 1,
    cause: { code: "right", level: "error", text: `${about} is connected, but \`${topic || "room:7"}\` was refused 12 times: its token allows \`room:8\`.`,
      next_step: `Allow \`${topic || "room:7"}\` in the token that your backend or login service signs.` },
    others: [{ code: "expired", level: "info", text: `${about} was refused 19 minutes ago, and has connected since.`, next_step: "" }],
    refused: [{
      ...who(about), request: "join", topic: topic || "room:7", code: "forbidden", reason: "right", message: "the token does not allow this topic",
      count: 12, first_s: 1100, last_s: 41, allowed: ["room:8"], is_unverified: false, issued_s: null, expired_s: null, valid_in_s: null,
      has_new_tokens: false,
    }],
    ended: [{ ...who(about, { node: "a" }), code: "lost", message: "the connection was lost", ended_s: 1140, lasted_s: 4100, delivered: 88, dropped: 0,
      topics: ["room:8"] }],
  };
}
