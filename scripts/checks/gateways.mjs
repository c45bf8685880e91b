#!/usr/bin/env node
// Checks an example gateway while its node drains, and while its next node is killed.
//
// Sockets come and go in rooms of ten, and a backend publishes numbered messages. The check fails unless:
// - Each user receives each confirmed message after the join once, across all resumes. A gap excuses nothing.
// - No connected user seems to leave, and each list of people is right in the end.
// - The gateway closes no socket and sends no error, and a socket's text reaches its room.
// Each phase ends with a count, so a busy machine only makes the check longer.
import { spawn } from "node:child_process";
import { createHmac, randomBytes, randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { json } from "node:stream/consumers";
import { parseArgs } from "node:util";
import WebSocket from "ws";
import { HOST, PORTS_PER_NODE, freePorts, run, sleep, startNodes, until } from "./nodes.mjs";

const ROOM_SIZE = 10;
const LINGER_MS = 5000;
const AWAY_MAX_MS = 500;
// The backend publishes up to 400 messages a second.
const [SENDERS, BATCH, SENDER_PAUSE_MS] = [8, 10, 200];
const PATIENCE_S = 60;
const SHOWN_PROBLEMS = 5;
const APP_FILE = '[[app]]\nname = "chat"\n[[app.rule]]\npattern = "room:*"\nhistory = "10000 1h 4MB"\n';

const options = { sockets: { type: "string", default: "200" }, churn: { type: "string", default: "20" } };
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const [sockets, churn] = [Number(values.sockets), Number(values.churn)];
if (positionals.length !== 2 || !(sockets >= ROOM_SIZE && churn > 0)) {
  console.error("usage: gateways.mjs WAXWING GATEWAY [--sockets N (at least 10)] [--churn N (at least 1)]");
  process.exit(64);
}
const [program, gatewayProgram] = positionals.map(path => resolve(path));
const ports = await freePorts(3 * PORTS_PER_NODE + 1);
const gatewayPort = ports + 3 * PORTS_PER_NODE;

const counts = { confirmed: 0, unconfirmed: 0, delivered: 0, replaced: 0, resumed: 0, "resumed after the linger": 0, "leaves of those": 0, gaps: 0 };
const problems = new Map();
const users = new Map();
const rooms = Array.from({ length: Math.ceil(sockets / ROOM_SIZE) }, (_, at) => ({ topic: `room:${at}`, present: new Set(), messages: [] }));
let isLoading = true;

const now = () => globalThis.performance.now();
const seconds = time => `${(time / 1000).toFixed(2)} s`;
const log = line => console.log(`gateways: ${seconds(now())}: ${line}`);
const changes = () => counts.replaced + counts.resumed;

function problem(kind, line) {
  if (!problems.has(kind)) problems.set(kind, []);
  problems.get(kind).push(line);
}

function newMessage(room) {
  const message = { topic: room.topic, text: `${room.topic}/${room.messages.length}`, sent: now(), confirmed: Infinity };
  room.messages.push(message);
  return message;
}

// A browser tab, with all its sockets. A time is `Infinity` until its event has happened.
class User {
  name = `u${users.size}`;
  joined = Infinity;
  leaving = Infinity;
  received = new Set();
  absences = [];
  seenLeaving = [];
  // The list of the current socket, from its first frame on.
  people = null;

  constructor(room) {
    this.room = room;
    users.set(this.name, this);
    room.present.add(this);
    this.open();
  }

  toString() {
    const away = this.absences.map(({ from, to }) => `, away ${seconds(from)} to ${seconds(to)}`);
    return `${this.name} (${this.room.topic}, joined ${seconds(this.joined)}${away.join("")})`;
  }

  open() {
    const query = new URLSearchParams({ user: this.name, tab: `tab-${this.name}`, ...(this.position && { since: this.position }) });
    this.opened = now();
    this.socket = new WebSocket(`ws://${HOST}:${gatewayPort}/rooms/${this.room.topic}?${query}`, { perMessageDeflate: false })
      .on("message", data => this.receive(JSON.parse(data)))
      .on("error", error => { this.error = error; })
      .on("close", code => problem("closed sockets", `${this} at ${seconds(now())}: ${this.error ?? code}`));
  }

  close() {
    this.people = null;
    this.socket.removeAllListeners("message").removeAllListeners("close");
    if (randomInt(2)) this.socket.close();
    else this.socket.terminate();
  }

  receive(frame) {
    this.position = frame.position;
    if (frame.type === "people") {
      this.people = new Set(frame.people);
      this.joined = Math.min(this.joined, now());
      for (const absence of this.absences) absence.to = Math.min(absence.to, now());
      for (const other of this.room.present) {
        if (other.joined < this.opened && !this.people.has(other.name)) this.miss(other, "a first list");
      }
    } else if (!this.people || frame.type === "error") {
      problem("unexpected frames", `${this} at ${seconds(now())}: ${JSON.stringify(frame)}`);
    } else if (frame.type === "message") {
      counts.delivered++;
      if (!frame.text.startsWith(`${this.room.topic}/`)) problem("messages of other rooms", `${this}: ${frame.text}`);
      if (this.received.has(frame.text)) problem("duplicates", `${this} at ${seconds(now())}: ${frame.text}`);
      this.received.add(frame.text);
    } else if (frame.type === "joined") {
      this.people.add(frame.user);
    } else if (frame.type === "left") {
      this.people.delete(frame.user);
      this.miss(users.get(frame.user), "a leave");
    } else if (frame.type === "gap") {
      counts.gaps++;
    }
  }

  miss(other, how) {
    if (this.room.present.has(other)) other.seenLeaving.push({ time: now(), by: this.name, how });
  }

  missing() {
    return this.room.messages.filter(({ text, sent, confirmed }) => sent > this.joined && confirmed < this.leaving && !this.received.has(text));
  }

  hasRightList() {
    const { present } = this.room;
    return this.people?.size === present.size && [...present].every(({ name }) => this.people.has(name));
  }

  async resume() {
    this.absences.push({ from: now(), to: Infinity });
    this.close();
    await sleep(randomInt(AWAY_MAX_MS));
    this.open();
    await until(`${this} resumes`, () => this.people, PATIENCE_S);
    counts.resumed++;
    return this;
  }

  // The user stays until the messages that are confirmed so far have arrived, or else a loss could hide.
  async replace() {
    this.leaving = now();
    while (isLoading && this.missing().length) await sleep(50);
    if (!isLoading) return this;
    this.room.present.delete(this);
    this.close();
    const next = new User(this.room);
    await until(`${next.name} joins`, () => next.people, PATIENCE_S);
    counts.replaced++;
    return next;
  }

  judge() {
    for (const { text, sent } of this.missing()) problem("missing messages", `${this}: ${text}, sent ${seconds(sent)}`);
    // On a stalled machine, a resume can take so long that the leave is right.
    const late = this.absences.filter(({ from, to }) => to - from >= LINGER_MS);
    counts["resumed after the linger"] += late.length;
    for (const { time, by, how } of this.seenLeaving) {
      if (late.some(({ from }) => time >= from + LINGER_MS)) counts["leaves of those"]++;
      else problem("false leaves", `${this}: ${how} for ${by} at ${seconds(time)}`);
    }
    if (this.room.present.has(this) && !this.hasRightList()) {
      problem("wrong lists", `${this} lists ${[...this.people ?? []]}, not ${[...this.room.present].map(({ name }) => name)}`);
    }
  }
}

async function comeAndGo(idle) {
  const running = [];
  for (let due = now(); isLoading; due = Math.max(due + 1000 / churn, now() - 1000)) {
    if (due > now()) await sleep(due - now());
    if (!idle.length) continue;
    const [user] = idle.splice(randomInt(idle.length), 1);
    const change = running.length % 2 ? user.resume() : user.replace();
    running.push(change.then(next => idle.push(next), error => problem("failed joins", error.message)));
  }
  await Promise.all(running);
}

async function post(node, key, messages) {
  const headers = { authorization: `Bearer ${key}`, "content-type": "application/json" };
  const call = request(`http://${node.http}/v1/publish?confirm=cluster`, { method: "POST", headers, signal: AbortSignal.timeout(PATIENCE_S * 1000) });
  call.on("error", () => {}).end(JSON.stringify(messages.map(({ topic, text }) => ({ topic, payload: text }))));
  const [answer] = await once(call, "response");
  return (await json(answer)).results;
}

async function publish(nodes, key) {
  while (isLoading) {
    const messages = Array.from({ length: BATCH }, () => newMessage(rooms[randomInt(rooms.length)]));
    const running = nodes.filter(node => node.isRunning());
    const results = await post(running[randomInt(running.length)], key, messages).catch(() => null);
    for (const [at, message] of messages.entries()) {
      const isConfirmed = results?.[at].copies >= 2;
      if (isConfirmed) message.confirmed = now();
      counts[isConfirmed ? "confirmed" : "unconfirmed"]++;
    }
    await sleep(randomInt(2 * SENDER_PAUSE_MS));
  }
}

// Waits for as much load as an idle machine carries in `length` seconds.
function carry(length) {
  const [changed, confirmed] = [changes() + length * churn, counts.confirmed + length * 100];
  return until("sockets come and go, and messages are confirmed", () => changes() >= changed && counts.confirmed >= confirmed, PATIENCE_S);
}

function nodeOfGateway(nodes) {
  return until("a node has the gateway's session", async () => {
    for (const node of nodes.filter(node => node.isRunning())) {
      const { sessions } = JSON.parse(await node.run("-o", "json", "sessions", "list", "--front", "grpc"));
      if (sessions.some(({ state, subscriptions }) => state === "attached" && subscriptions > 0)) return node;
    }
  }, PATIENCE_S);
}

function isListening() {
  const probe = connect(gatewayPort, HOST);
  return once(probe, "connect").then(() => probe.destroy(), () => false);
}

async function exercise(nodes, key) {
  await until("the gateway listens", isListening, PATIENCE_S);
  while (users.size < sockets) {
    const wave = Array.from({ length: Math.min(100, sockets - users.size) }, () => new User(rooms[users.size % rooms.length]));
    await until("the first users join", () => wave.every(user => user.people), PATIENCE_S);
  }
  log(`${sockets} sockets are in ${rooms.length} rooms`);
  // One user of each room keeps its socket, and so sees each leave.
  const others = [...users.values()];
  const witnesses = others.splice(0, rooms.length);
  const began = now();
  const load = [comeAndGo(others), ...Array.from({ length: SENDERS }, () => publish(nodes, key))];
  await carry(2);

  const first = await nodeOfGateway(nodes);
  log(`draining node ${first.name}`);
  // The node returns, because history needs a majority after the kill.
  await first.restart();
  log(`node ${first.name} is back`);
  await carry(3);

  const second = await nodeOfGateway(nodes);
  log(`killing node ${second.name}`);
  await second.kill();
  // With the last linger below, this outlasts the presences of the killed node.
  await carry(6);
  isLoading = false;
  log(`${(changes() / (now() - began) * 1000).toFixed(1)} of ${churn} sockets a second came and went`);
  await Promise.all(load);

  for (const { room, socket } of witnesses) {
    const message = newMessage(room);
    message.confirmed = now();
    socket.send(message.text);
  }
  const isComplete = ({ present }) => [...present].every(user => user.hasRightList() && !user.missing().length);
  let open = rooms;
  await until("all messages arrive, and all lists are right", async () => {
    await sleep(200);
    open = open.filter(room => !isComplete(room));
    return !open.length && rooms.every(isComplete);
  }, PATIENCE_S);
}

const folder = mkdtempSync(join(tmpdir(), "waxwing-gateways-"));
writeFileSync(join(folder, "waxwing.app.toml"), APP_FILE);
writeFileSync(join(folder, "secret"), randomBytes(32).toString("hex"), { mode: 0o600 });
const access = ["--cluster-secret-file", "secret", "--no-tls", `--timeout=${PATIENCE_S}s`];
const flagsOf = name => ["--app-file", "waxwing.app.toml", "--secret-file", "secret", "--data-dir", name];
const nodes = await startNodes({ program, folder, ports, names: ["a", "b", "c"], flagsOf, access });
const addresses = nodes.flatMap(node => ["--grpc", node.grpc, "--http", node.http, "--pages", `http://${node.web}`]);
const printed = await run(program, ["app", "env", ...access, ...addresses], folder);
const app = printed.match(/WAXWING_APP=(\S+)/)[1].replace(/,ca=[^,]+/, ",ca=none");
const secret = Buffer.from(app.match(/,secret=([^,]+)/)[1], "base64url");
const key = `wx_app-chat_${createHmac("sha256", secret).update("key\x01").digest("base64url")}`;
const gateway = spawn(gatewayProgram, [`${HOST}:${gatewayPort}`], { cwd: folder, env: { WAXWING_APP: app }, stdio: ["ignore", "inherit", "inherit"] });
process.on("exit", () => gateway.kill("SIGKILL"));
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

const ended = once(gateway, "exit").then(([code, signal]) => { throw new Error(`the gateway has ended with ${code ?? signal}`); });
await Promise.race([ended, exercise(nodes, key)]).catch(error => problem("failed steps", error.message));
isLoading = false;
for (const user of users.values()) user.judge();
for (const { topic, present } of rooms) {
  const listed = [...present].flatMap(user => [...user.people ?? []]);
  const stale = listed.map(name => users.get(name)).find(user => !present.has(user));
  if (!stale || problems.has("users who stay listed")) continue;
  for (const node of nodes.filter(node => node.isRunning())) {
    const answer = await fetch(`http://${node.http}/v1/topics/${topic}/presence?key=${stale.name}`, { headers: { authorization: `Bearer ${key}` } });
    problem("users who stay listed", `${stale} left at ${seconds(stale.leaving)}; node ${node.name} has ${await answer.text()}`);
  }
}
log(Object.entries(counts).map(([name, count]) => `${count} ${name}`).join(", "));
for (const [kind, lines] of problems) console.error([`${lines.length} ${kind}:`, ...lines.slice(0, SHOWN_PROBLEMS)].join("\n  "));
const hasFailed = problems.size > 0;
log(hasFailed ? `failed; the nodes' logs are in ${folder}` : "no missing message, duplicate, false leave, wrong list or closed socket");
gateway.kill("SIGKILL");
await Promise.all(nodes.map(node => node.kill()));
if (!hasFailed) rmSync(folder, { recursive: true });
process.exit(hasFailed ? 1 : 0);
