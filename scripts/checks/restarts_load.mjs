// The senders and the pages of restarts.py. Each line of the input has one of `commands` as a JSON
// array, and gets one line as its answer. The process ends with a report soon after a problem.
import { once } from "node:events";
import { request } from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { clearInterval } from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";
import WebSocket from "ws";

const TOPIC = "orders";
const PAGES = 50;
const SENDERS = 10;
const RATE = 200;
const ATTEMPT_MS = 15_000;
const CALL_MS = 60_000;
const PATIENCE_MS = 90_000;
const SHOWN_PROBLEMS = 5;
// The number of a page's frames that a report shows on each side of a problem.
const CONTEXT = 4;

const addresses = { backend: [], pages: [] };
const counts = { retries: 0, repeated: 0, returns: 0 };
const problems = [];
let [isSending, calls, began] = [true, [], 0];

const anyOf = list => list[Math.floor(Math.random() * list.length)];
const entry = line => ({ time: Date.now(), line });
const shown = ({ time, line }) => `${new Date(time).toISOString()} ${line}`;

// `details` runs a second later, so that it can include the events after the problem.
function problem(kind, line, details = () => []) {
  if (problems.push({ kind, details, ...entry(`${kind}: ${line}`) }) === 1) setTimeout(report, 1000);
}

function report() {
  const totals = {};
  for (const [at, it] of problems.entries()) {
    totals[it.kind] = (totals[it.kind] ?? 0) + 1;
    if (at >= SHOWN_PROBLEMS && totals[it.kind] > 1) continue;
    const details = [...it.details()].sort((a, b) => a.time - b.time);
    console.error([it, ...details].map(shown).join("\n    "));
  }
  console.error("problems:", totals);
  process.exit(1);
}

async function post(address, key, body) {
  const call = request(`http://${address}/v1/topics/${TOPIC}/publish?confirm=cluster`, {
    method: "POST",
    timeout: ATTEMPT_MS,
    headers: {
      "authorization": `Bearer ${process.env.BACKEND_KEY}`,
      "idempotency-key": key,
      "waxwing-event": "paid",
    },
  });
  call.on("timeout", () => call.destroy(new Error("no answer in time")));
  // An error after the headers also rejects `text`.
  call.on("error", () => {});
  const [response] = await once(call.end(body), "response");
  return [response.statusCode, await text(response)];
}

class Sender {
  confirmed = 0;
  // The attempts of each message, by its number.
  attempts = [];

  constructor(number) {
    this.number = number;
  }

  async run() {
    let due = Date.now() + this.number * 1000 / RATE;
    while (isSending) {
      await sleep(Math.max(0, due - Date.now()));
      if (!await this.publish(this.confirmed + 1)) return;
      this.confirmed += 1;
      // A sender catches up after a slow answer, but not after an outage.
      due = Math.max(due + 1000 * SENDERS / RATE, Date.now() - 200);
    }
  }

  async publish(n) {
    const [key, message] = [`${this.number}-${n}`, JSON.stringify({ sender: this.number, n })];
    this.attempts[n] = [];
    for (const end = Date.now() + CALL_MS; Date.now() < end; await sleep(50 + 100 * Math.random())) {
      const address = anyOf(addresses.backend);
      const [status, body] = await post(address, key, message).catch(error => [0, error.message]);
      this.attempts[n].push(entry(`publish ${key} to ${address}: ${status} ${body.trim()}`));
      if (status === 200) {
        const { stored, repeated } = JSON.parse(body);
        if (stored !== true) problem("not stored", key, () => this.trace(n));
        if (repeated) counts.repeated += 1;
        return true;
      }
      if (status !== 0 && status < 500) break;
      counts.retries += 1;
    }
    problem("failed call", key, () => this.trace(n));
    return false;
  }

  // The first and the last attempts of a message.
  trace(n) {
    return (this.attempts[n] ?? []).filter((_, at, all) => at < 2 || at >= all.length - 2);
  }
}

class Page {
  position;
  isJoined = false;
  highest = Array(SENDERS).fill(0);
  recent = [];
  // The frames before the last lost connection, and the join after it.
  lastReturn = [];
  // The frames around the page's first problem.
  evidence;

  constructor(number) {
    this.name = `page ${number}`;
  }

  note(line) {
    const it = entry(line);
    if (this.recent.push(it) > CONTEXT + 1) this.recent.shift();
    if (this.evidence?.length <= 2 * CONTEXT) this.evidence.push(it);
  }

  fail(kind, line, more = () => []) {
    const [lastReturn, frames] = [[...this.lastReturn], [...this.recent]];
    this.evidence ??= frames;
    problem(kind, `${this.name}: ${line}`, () => new Set([...lastReturn, ...frames, ...more()]));
  }

  connect() {
    const address = anyOf(addresses.pages);
    const url = `ws://${address}/socket/websocket?vsn=2.0.0`;
    const socket = new WebSocket(url, { perMessageDeflate: false, handshakeTimeout: ATTEMPT_MS });
    const push = (...frame) => socket.send(JSON.stringify(frame));
    let heartbeat;
    socket.on("open", () => {
      this.note(`joins ${address} since ${this.position}`);
      const join = { access_token: process.env.PAGE_TOKEN, watch: "none", since: this.position };
      push("1", "1", TOPIC, "phx_join", join);
      heartbeat = setInterval(push, 10_000, null, "2", "phoenix", "heartbeat", {});
    });
    socket.on("message", data => this.receive(socket, String(data)));
    socket.on("error", error => this.note(error.message));
    socket.on("close", code => {
      clearInterval(heartbeat);
      if (this.isJoined) {
        this.note(`${address} closed with ${code}`);
        this.lastReturn = this.recent.slice(-3);
      }
      this.isJoined = false;
      // Some pages return before the senders' retries, and some after them.
      setTimeout(() => this.connect(), 50 + 500 * Math.random());
    });
  }

  receive(socket, frame) {
    const [, ref, topic, event, payload] = JSON.parse(frame);
    if (topic !== TOPIC) return;
    this.note(frame);
    if (event === "phx_reply" && payload.status === "ok") this.joined(payload.response);
    else if (event.startsWith("phx_")) socket.terminate();
    else if (ref) this.position = ref;
    if (event === "gap") this.fail("gap", JSON.stringify(payload));
    if (event === "paid") this.count(payload);
  }

  joined({ position, recovered, reason }) {
    this.lastReturn.push(...this.recent.slice(-2));
    if (this.position) {
      counts.returns += 1;
      if (recovered !== true) this.fail("not recovered", reason);
    }
    if (!position) this.fail("no position", "the reply to the join has none");
    [this.position, this.isJoined] = [position, true];
  }

  count({ sender, n }) {
    const expected = this.highest[sender] + 1;
    this.highest[sender] = Math.max(n, this.highest[sender]);
    if (n === expected) return;
    this.fail(
      n > expected ? "skipped message" : "repeated or late message",
      `received ${sender}-${n} instead of ${sender}-${expected}`,
      () => [expected, n].flatMap(it => senders[sender].trace(it)),
    );
  }
}

const senders = Array.from({ length: SENDERS }, (_, at) => new Sender(at));
const pages = Array.from({ length: PAGES }, (_, at) => new Page(at));

// Waits until all pages have each sender's confirmed messages, and `more`. After a problem, it
// waits until `report` ends the process.
async function waitForPages(more) {
  const goals = senders.map(it => it.confirmed + more);
  const isBehind = page => !page.isJoined || goals.some((goal, at) => page.highest[at] < goal);
  for (const end = Date.now() + PATIENCE_MS; problems.length || pages.some(isBehind);) {
    if (Date.now() > end && !problems.length) {
      for (const page of pages.filter(isBehind)) {
        const missing = () => senders.flatMap((it, at) => it.trace(page.highest[at] + 1));
        page.fail("stalled page", `has ${page.highest} instead of ${goals}`, missing);
      }
    }
    await sleep(23);
  }
}

const commands = {
  // Sets the addresses for new requests and connections.
  route(backend, web) {
    Object.assign(addresses, { backend, pages: web });
  },
  async begin() {
    for (const page of pages) page.connect();
    await waitForPages(0);
    [began, calls] = [Date.now(), senders.map(it => it.run())];
  },
  // Waits for the messages of two more seconds.
  advance: () => waitForPages(2 * RATE / SENDERS),
  async finish() {
    isSending = false;
    await Promise.all(calls);
    const total = senders.reduce((sum, it) => sum + it.confirmed, 0);
    const rate = Math.round(1000 * total / (Date.now() - began));
    await waitForPages(0);
    return `${total} messages (${rate} a second, with outages), ${counts.retries} retries, `
      + `${counts.repeated} answered as repeated, ${counts.returns} returns of ${PAGES} pages`;
  },
};

for await (const line of createInterface(process.stdin)) {
  const [name, ...values] = JSON.parse(line);
  console.log(await commands[name](...values) ?? "ok");
}
process.exit(0);
