#!/usr/bin/env node
// Tests postgres_changes with Supabase's clients, against PostgreSQL and three nodes behind
// haproxy. run.mjs includes these tests. To run only them:
//
//   PYTHON=.. scripts/checks/web-clients/changes.mjs WAXWING
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { sign } from "../../../examples/web/token.mjs";
import { freePorts, run, sleep, until } from "../nodes.mjs";
import { Python, javascript } from "./changes-clients.mjs";
import { Tests } from "./check.mjs";
import { Cluster } from "./cluster.mjs";
import { hasPython } from "./python.mjs";

// Seconds for each wait. A client may pause for 10 seconds between two joins.
const PATIENCE = 60;
const PAUSE_MS = 150;
// An overloaded machine can cause these errors at any time.
const OVERLOAD = /TIMED_OUT|changes_lost|policy_slow|database_down/;
const ATTEMPTS = 3;

// The tokens have no right to a topic.
const tokenOf = (org, role = "authenticated") => sign("ann", { role, org });
const todos = (filter, more) => ({ event: "*", schema: "public", table: "todos", filter, ...more });
const idOf = change => change.new.id ?? change.old.id;
const label = change => `${change.eventType} ${idOf(change)}`;

// Records what a client reports to its application.
class Channel {
  name = `changes:${randomUUID()}`;
  statuses = [];
  errors = [];
  changes = [];

  constructor(client) {
    this.client = client;
  }

  onStatus(status, error) {
    this.statuses.push(status);
    if (status !== "SUBSCRIBED") this.errors.push(`${status}: ${error}`);
    this.since = { time: performance.now(), changes: this.changes.length };
  }

  onChange(binding, change) {
    this.changes.push({ ...change, binding });
  }

  get isSubscribed() {
    return this.statuses.at(-1) === "SUBSCRIBED";
  }

  // The changes since the last status.
  get recent() {
    return this.changes.slice(this.since.changes).map(label);
  }

  until(what, condition) {
    const state = () => JSON.stringify([this.statuses, this.errors, this.changes.slice(-3)]);
    return until(() => `${this.client.name}: ${what}: ${state()}`, condition, PATIENCE);
  }

  receives(change) {
    return this.until(change, () => this.changes.some(it => label(it) === change));
  }
}

// The database and the channels of one test.
class App {
  static lastId = 0;
  channels = [];

  constructor(python, cluster) {
    this.sql = text => python.request("sql", { text });
    this.url = `http://${cluster.web}`;
  }

  async open(client, bindings, { token = tokenOf("acme"), isEarly = false } = {}) {
    const channel = new Channel(client);
    const options = { url: this.url, key: "sb_publishable_x", token, bindings, isEarly };
    this.channels.push(Object.assign(channel, await client.open(channel, options)));
    return channel;
  }

  async subscribe(...args) {
    const channel = await this.open(...args);
    await channel.until("SUBSCRIBED", () => channel.isSubscribed);
    return channel;
  }

  // Inserts a row for each [org, list] in one transaction, and returns their ids.
  async insert(...rows) {
    const ids = rows.map(() => ++App.lastId);
    const values = rows.map(([org, list], at) => `(${ids[at]}, '${org}', '${list}')`);
    await this.sql(`INSERT INTO todos VALUES ${values}`);
    return ids;
  }

  close() {
    return Promise.all(this.channels.map(it => it.close()));
  }
}

async function filtersAndPolicies(app, client) {
  const list = randomUUID();
  const channel = await app.subscribe(client, [
    todos(`list=eq.${list}`),
    todos(`list=in.(none, ${list}),done=is.true`, { event: "UPDATE", select: ["done"] }),
  ]);
  const ids = await app.insert(["other", list], ["acme", "other"], ["acme", list]);
  // A change carries the row as it is at the time of the check.
  const id = ids[2];
  await channel.receives(`INSERT ${id}`);
  await app.sql(`UPDATE todos SET done = true WHERE id IN (${ids})`);
  await channel.receives(`UPDATE ${id}`);
  await app.sql(`DELETE FROM todos WHERE id IN (${ids})`);
  const [last] = await app.insert(["acme", list]);
  await channel.receives(`INSERT ${last}`);

  const of = binding => channel.changes.filter(it => it.binding === binding)
    .map(it => [it.eventType, it.new, it.old]);
  assert.deepEqual(of(0), [
    ["INSERT", { id, org: "acme", list, done: false }, {}],
    ["UPDATE", { id, org: "acme", list, done: true }, { id }],
    ["DELETE", {}, { id }],
    ["INSERT", { id: last, org: "acme", list, done: false }, {}],
  ]);
  assert.deepEqual(of(1), [["UPDATE", { id, done: true }, { id }]]);
  const [{ schema, table, errors, commit_timestamp: time }] = channel.changes;
  assert.deepEqual([schema, table, errors], ["public", "todos", null]);
  assert.equal(new Date(time).toISOString(), time);
  assert.deepEqual(channel.statuses, ["SUBSCRIBED"]);
}

async function hiddenVersions(app, client) {
  const id = ++App.lastId;
  const channel = await app.subscribe(client, [todos(`id=eq.${id}`)]);
  await app.sql(`INSERT INTO todos VALUES (${id}, 'acme', 'hidden');
    UPDATE todos SET list = 'clean' WHERE id = ${id}`);
  await channel.receives(`UPDATE ${id}`);
  const row = { id, org: "acme", list: "clean", done: false };
  assert.deepEqual(channel.changes.map(it => [it.new, it.old]), [[row, {}], [row, { id }]]);
}

async function quotedValues(app, client) {
  const mark = randomUUID();
  const list = ` ${mark}, (a) "b" \\ c=eq.d`;
  const quoted = JSON.stringify(list);
  const filters = client.filterBuilder
    ? [client.filterBuilder().eq("list", list), client.filterBuilder().in("list", ["x", list])]
    : [`list=eq.${quoted}`, `list=in.(x,${quoted})`];
  const channel = await app.subscribe(client, filters.map(filter => todos(filter)));
  const [, , id] = await app.insert(["acme", mark], ["acme", list.trim()], ["acme", list]);
  await channel.until("two changes", () => channel.changes.length >= 2);
  assert.deepEqual(channel.changes.map(it => [it.binding, idOf(it)]), [[0, id], [1, id]]);
}

async function values(app, client) {
  const id = ++App.lastId;
  const channel = await app.subscribe(client, [todos(`id=eq.${id}`, { table: "samples" })]);
  // The time zone of the writer has no effect.
  await app.sql(`SET LOCAL timezone = 'Asia/Tokyo'; INSERT INTO samples VALUES (${id})`);
  await app.sql(`DELETE FROM samples WHERE id = ${id}`);
  await channel.receives(`DELETE ${id}`);
  const row = {
    id, nothing: null, words: 'é "a"\n', yes: true, price: 12.5, ratio: 0.25, mood: "glad",
    uid: "00000000-0000-4000-8000-000000000001", day: "2026-01-02",
    local: "2026-01-02T03:04:05", at: "2026-01-02T03:04:05.678+00:00",
    tags: ["a", "b,c", null], grid: [[1, 2], [3, 4]], doc: { a: [1, null] }, plain: [{ b: true }],
    span: "[1,5)", bytes: "\\x01ff",
  };
  assert.deepEqual(channel.changes.map(it => [it.new, it.old]), [[row, {}], [{}, row]]);
}

async function refusals(app, client) {
  const cases = [
    [todos("colour=eq.red"), "invalid_filter", "colour"],
    [todos("secret=like.x%"), "invalid_filter", "secret"],
    [todos("id=eq.seven"), "invalid_filter", "seven"],
    [todos("list=match.((a{99}){99}){99}"), "invalid_changes", "repeats too much"],
    [todos(undefined, { table: "unwatched" }), "not_watched", "waxwing.watch"],
  ];
  await Promise.all(cases.map(async ([binding, ...words]) => {
    const channel = await app.open(client, [binding]);
    await channel.until("a status", () => channel.statuses.length > 0);
    assert.equal(channel.statuses[0], "CHANNEL_ERROR");
    for (const word of words) assert.ok(channel.errors[0].includes(word), channel.errors[0]);
  }));
}

async function newTokens(app, client) {
  const list = randomUUID();
  const channel = await app.subscribe(client, [todos(`list=eq.${list}`)]);
  const orgs = ["acme", "other", "public"];
  const insert = () => app.insert(...orgs.map(org => [org, list]));
  const seesOnly = async org => {
    // The node does not confirm a token.
    await channel.until(`a row of ${org}`, async () => {
      await insert();
      await sleep(PAUSE_MS);
      return channel.changes.at(-1)?.new.org === org;
    });
    const ids = await insert();
    const [last] = await app.insert([org, list]);
    await channel.receives(`INSERT ${last}`);
    const seen = channel.changes.map(idOf).filter(id => ids.includes(id));
    assert.deepEqual(seen, [ids[orgs.indexOf(org)]]);
  };
  await seesOnly("acme");
  await channel.setAuth(tokenOf("other"));
  await seesOnly("other");
  assert.deepEqual(channel.statuses, ["SUBSCRIBED"]);
  await channel.setAuth(tokenOf("other", "anon"));
  await seesOnly("public");
  assert.deepEqual(channel.statuses.slice(-2), ["CHANNEL_ERROR", "SUBSCRIBED"]);
}

async function earlyJoin(app, client) {
  const list = randomUUID();
  const channel = await app.subscribe(client, [todos(`list=eq.${list}`)], { isEarly: true });
  const [id] = await app.insert(["acme", list]);
  await channel.receives(`INSERT ${id}`);
}

// Inserts, updates and deletes rows until `stop`. A third of them pass the filter and the policy.
function write(app, list) {
  const visible = [];
  let isStopped = false;
  const done = (async () => {
    for (; !isStopped; await sleep(PAUSE_MS)) {
      const time = performance.now();
      const ids = await app.insert(["other", list], ["acme", "other"], ["acme", list]);
      await app.sql(`UPDATE todos SET done = true WHERE id IN (${ids})`);
      // A row that is gone at the time of the check sends only its DELETE.
      const gone = ++App.lastId;
      await app.sql(`INSERT INTO todos VALUES (${gone}, 'acme', '${list}');
        DELETE FROM todos WHERE id IN (${ids[0]}, ${ids[1]}, ${gone})`);
      for (const change of [`INSERT ${ids[2]}`, `UPDATE ${ids[2]}`, `DELETE ${gone}`]) {
        visible.push({ time, change });
      }
    }
  })();
  // `stop` reports the failure.
  done.catch(() => {});
  return {
    after: time => visible.filter(it => it.time > time).map(it => it.change),
    stop: () => {
      isStopped = true;
      return done;
    },
  };
}

// Calls `end` while rows change. Each channel must have all changes since its last SUBSCRIBED,
// in their order. Changes may repeat.
async function survive(app, channels, list, end) {
  const all = (what, condition) =>
    Promise.all(channels.map(it => it.until(what, () => it.isSubscribed && condition(it))));
  const writer = write(app, list);
  const flows = () => {
    const time = performance.now();
    return all("changes arrive", it => it.recent.some(one => writer.after(time).includes(one)));
  };
  for (const channel of channels) channel.changes.length = channel.since.changes = 0;
  try {
    await flows();
    await end(flows);
    await flows();
  } finally {
    await writer.stop();
  }
  await all("no change is missing", it =>
    writer.after(it.since.time).every(change => it.recent.includes(change)));
  for (const { client, changes, recent, since } of channels) {
    const expected = writer.after(since.time);
    assert.deepEqual([...new Set(recent)].filter(it => expected.includes(it)), expected);
    const allowed = writer.after(0);
    assert.deepEqual(changes.map(label).filter(it => !allowed.includes(it)), [], client.name);
  }
}

async function killAndDrain(app, cluster, clients) {
  const list = randomUUID();
  const channels = [];
  // haproxy chooses the node with the fewest connections, so each client uses each node.
  for (const client of clients.flatMap(it => cluster.nodes.map(() => it))) {
    channels.push(await app.subscribe(client, [todos(`list=eq.${list}`)]));
  }
  // Takes the dispatcher if it still has its clients, or else another node.
  const withClients = new Set(cluster.nodes);
  const takeNode = async () => {
    const [[name]] = await app.sql("SELECT split_part(dispatcher, '/', 1) FROM waxwing.meta");
    const node = [...withClients].find(it => it.name === name) ?? [...withClients][0];
    withClients.delete(node);
    return node;
  };
  const kill = async flows => {
    const node = await takeNode();
    await node.kill();
    await flows();
    await cluster.restart(node);
  };
  const drain = async () => {
    const node = await takeNode();
    await node.run("drain", "--grace=2s");
    await until("the node has ended", () => !node.isRunning(), PATIENCE);
  };
  for (const end of [kill, drain]) {
    const before = channels.map(it => it.errors.length);
    await survive(app, channels, list, end);
    const rejoined = channels.filter((it, at) => it.errors.length > before[at]);
    assert.ok(rejoined.length > 0, `no channel has noticed the ${end.name}`);
  }
  const errors = channels.flatMap(it => it.errors);
  assert.ok(errors.some(it => it.includes("changes_lost")), errors.join());
}

export async function testChanges(tests, program, parent) {
  if (!await hasPython("psycopg, realtime")) {
    const reason = "set PYTHON to a Python with the packages of scripts/requirements.txt";
    return tests.skip("postgres_changes", reason);
  }
  const python = new Python(process.env.PYTHON ?? "python3");
  const packages = ["@supabase/supabase-js", "supabase-js-year-old"];
  const clients = [...await Promise.all(packages.map(javascript)), python];
  const failedBefore = tests.failed;
  let cluster;
  const attempt = async (body, attempts) => {
    const app = new App(python, cluster);
    try {
      await body(app).finally(() => app.close());
    } catch (error) {
      const overload = app.channels.flatMap(it => it.errors).find(it => OVERLOAD.test(it));
      if (!overload || attempts === 1) throw error;
      console.log(`postgres_changes: a test starts again after ${overload}`);
      await attempt(body, attempts - 1);
    }
  };
  const test = (name, body, attempts = 1) =>
    tests.run(`postgres_changes: ${name}`, () => attempt(body, attempts), 300);
  try {
    await tests.run("postgres_changes: nodes start with PostgreSQL", async () => {
      const folder = mkdtempSync(join(parent, "changes-"));
      const url = await python.request("url");
      await run(program, ["database", "migrate", "--database", url], folder);
      const text = readFileSync(new URL("changes.sql", import.meta.url), "utf8");
      await python.request("sql", { text });
      const flags = ["--database-url", url, "--threads=1"];
      cluster = await Cluster.start(program, folder, await freePorts(Cluster.PORTS), flags);
      // A node that finds another member reports a gap, and the first tests expect none.
      for (const node of cluster.nodes) {
        await until(`node ${node.name} has all links`, async () => {
          const status = await (await fetch(`http://${node.http}/status`)).json();
          return status.cluster?.ready === 3 && status.cluster.converged;
        }, PATIENCE);
      }
    }, 300);
    if (tests.failed > failedBefore) return;
    // They run at the same time. Each test has its own rows.
    await Promise.all(clients.flatMap(client =>
      Object.entries({
        "filters and policies choose rows and columns": filtersAndPolicies,
        "a version that no SELECT returns stays hidden": hiddenVersions,
        "a filter has quoted values": quotedValues,
        "values have their JSON types": values,
        "a refused join names the cause": refusals,
        "a new token changes the visible rows": newTokens,
        "a join before the token is repeated": earlyJoin,
      }).map(([name, body]) =>
        test(`${client.name}: ${name}`, app => body(app, client), ATTEMPTS))));
    await test("a kill and a drain lose no change without an error", app =>
      killAndDrain(app, cluster, clients));
    await test("Python reads all frames", async () => assert.deepEqual(python.unread, []));
  } finally {
    await cluster?.stop();
    await python.stop();
    for (const node of (tests.failed > failedBefore && cluster?.nodes) || []) {
      console.log(`--- postgres_changes: end of the log of node ${node.name}\n${node.logEnd()}`);
    }
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  if (process.argv.length !== 3) {
    console.error("usage: scripts/checks/web-clients/changes.mjs WAXWING");
    process.exit(2);
  }
  process.env.PATH += ":/usr/sbin";
  const tests = new Tests();
  await testChanges(tests, resolve(process.argv[2]), tmpdir());
  process.exit(tests.failed ? 1 : 0);
}
