#!/usr/bin/env node
// Subscribers of topics with history: phoenix.js, and Server-Sent Events as browsers read them.
// After a lost connection, they send their positions.
// `cargo xtask soak recovery restart` uses them.
//
//   scripts/checks/web-clients/returning.mjs HOST:PORT,HOST:PORT.. TOPICS
//
// The addresses are those of the nodes for browsers. The clients follow the topics `history:0`,
// `history:1` and so on. They print a line of JSON for all that they observe, and end with the
// standard input.
import { randomUUID } from "node:crypto";
import { connect, createServer } from "node:net";
import { once } from "node:events";
import { sign } from "../../../examples/web/token.mjs";

const SOCKETS = 4;
const CHANNELS = 50;
const STREAMS = 20;

const [addresses, count] = process.argv.slice(2);
if (!count) {
  console.error("usage: scripts/checks/web-clients/returning.mjs HOST:PORT,HOST:PORT.. TOPICS");
  process.exit(2);
}
const packages = await Promise.all([import("phoenix"), import("ws")]).catch(() => {
  console.error("web-clients: missing npm packages: npm ci --prefix scripts/checks");
  process.exit(2);
});
const [{ Socket }, { default: WebSocket }] = packages;

const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));
const say = line => process.stdout.write(`${JSON.stringify(line)}\n`);
const token = () => sign("watcher", { subscribe: ["*"] });
const topics = Array.from({ length: Number(count) }, (_, at) => `history:${at}`);

process.stdin.resume().on("end", () => process.exit(0));

// A load balancer that sends each connection to a ready node.
const nodes = addresses.split(",").map(address => ({ address, isReady: true }));
setInterval(() => nodes.forEach(async node => {
  const url = `http://${node.address}/readyz`;
  node.isReady = await fetch(url, { signal: AbortSignal.timeout(1000) }).then(it => it.ok, () => false);
}), 250);
let turn = 0;
const balancer = createServer(client => {
  const ready = nodes.filter(node => node.isReady);
  if (!ready.length) return client.destroy();
  turn += 1;
  const [host, port] = ready[turn % ready.length].address.split(":");
  const node = connect(Number(port), host);
  for (const [from, to] of [[client, node], [node, client]]) {
    from.pipe(to);
    from.on("error", () => to.destroy());
    from.on("close", () => to.end());
  }
}).listen(0, "127.0.0.1");
await once(balancer, "listening");
const web = `127.0.0.1:${balancer.address().port}`;

let missing = 0;
function joined(client, topic, recovered, reason) {
  say({ joined: { client, topic, recovered, reason } });
}
// Counts the first join of each topic.
function follow(start, client, topic) {
  missing += 1;
  start(client, topic, () => {
    missing -= 1;
    if (missing === 0) say("ready");
  });
}

function observe(client, topic, event, payload) {
  if (event === "gap") say({ gap: { client, topic, reason: payload.reason ?? JSON.stringify(payload) } });
  else if (payload?.n !== undefined) say({ message: { client, topic, n: payload.n } });
}

const byPhoenix = socket => (client, topic, first) => {
  let position;
  const wishes = () => ({ access_token: token(), watch: "none", ...(position && { since: position }) });
  const channel = socket.channel(topic, wishes);
  channel.onMessage = (event, payload, ref) => {
    // Replies have the number of their request there.
    if (!/^(phx_|chan_reply)/.test(event)) {
      if (ref) position = ref;
      observe(client, topic, event, payload);
    }
    return payload;
  };
  channel.join().receive("ok", reply => {
    position = reply.position;
    joined(client, topic, reply.recovered ?? null, reply.reason ?? "");
    first();
    first = () => {};
  });
};

// What `EventSource` does, which Node.js does not have.
async function byEvents(client, topic, first) {
  let [id, retry] = ["", 1000];
  for (;; await sleep(retry)) {
    try {
      const url = `http://${web}/v1/events?topic=${encodeURIComponent(topic)}&access_token=${token()}`;
      const response = await fetch(url, { headers: id ? { "last-event-id": id } : {} });
      if (!response.ok) throw new Error(`${response.status}`);
      let [rest, event, data, last, isJoined] = ["", "", [], id, false];
      for await (const text of response.body.pipeThrough(new TextDecoderStream())) {
        const lines = (rest + text).split("\n");
        rest = lines.pop();
        for (const line of lines) {
          const [, name, value] = /^([^:]*):? ?(.*)$/.exec(line);
          if (name === "event") event = value;
          else if (name === "data") data.push(value);
          else if (name === "id") last = value;
          else if (name === "retry") retry = Number(value);
          if (line !== "") continue;
          // The first position comes before all messages. A refused request has none.
          if (last && !isJoined) {
            joined(client, topic, id ? true : null, "");
            isJoined = true;
            first();
            first = () => {};
          }
          id = last;
          if (data.length) observe(client, topic, event || "message", JSON.parse(data.join("\n")));
          [event, data] = ["", []];
        }
      }
    } catch { /* The browser connects again. */ }
  }
}

for (let at = 0; at < SOCKETS; at += 1) {
  const socket = new Socket(`ws://${web}/socket`, { transport: WebSocket, params: { tab: randomUUID() } });
  socket.connect();
  for (const topic of topics.slice(at * CHANNELS, (at + 1) * CHANNELS)) follow(byPhoenix(socket), `phoenix-${at}`, topic);
}
for (const topic of topics.slice(-STREAMS)) follow(byEvents, "events", topic);
