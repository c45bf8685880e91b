// Tests of supabase-js, without a Supabase server. `web` is the address of the load balancer.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import WebSocket from "ws";
import { sign } from "../../../examples/web/token.mjs";
import { until } from "../nodes.mjs";

const ALL = { publish: ["*"], subscribe: ["*"], presence: ["*"] };

export async function testSupabase(tests, name, { createClient }, { web }) {
  const clients = [];
  const run = async (what, test) => {
    await tests.run(`${name}: ${what}`, test);
    await Promise.all(clients.splice(0).map(client => client.removeAllChannels()));
  };
  const connect = user => {
    const token = sign(user, ALL);
    const client = createClient(`http://${web}`, token, {
      accessToken: async () => token,
      realtime: { transport: WebSocket },
    });
    clients.push(client);
    return client;
  };
  // Subscribes, and collects the broadcasts.
  const subscribe = (client, topic, config = {}) => new Promise((resolve, reject) => {
    const channel = client.channel(topic, { config });
    channel.got = [];
    channel.syncs = 0;
    channel.on("broadcast", { event: "*" }, ({ event, payload }) => channel.got.push([event, payload]));
    channel.on("presence", { event: "sync" }, () => { channel.syncs += 1; });
    channel.subscribe((status, error) => {
      if (status === "SUBSCRIBED") resolve(channel);
      else reject(error ?? new Error(status));
    });
  });
  const send = (channel, event, payload) => channel.send({ type: "broadcast", event, payload });
  const people = channel =>
    Object.entries(channel.presenceState()).map(([key, all]) => [key, all.map(it => it.seat).sort()]).sort();
  const room = () => `room:${randomUUID()}`;

  await run("a broadcast reaches others, and its sender only on request", async () => {
    const topic = room();
    const [ann, bob] = await Promise.all([
      subscribe(connect("ann"), topic, { broadcast: { ack: true } }),
      subscribe(connect("bob"), topic, { broadcast: { ack: true, self: true } })]);
    assert.equal(await send(ann, "cursor", { x: 1 }), "ok");
    assert.equal(await send(bob, "cursor", { x: "é" }), "ok");
    await until("both broadcasts", () => bob.got.length === 2 && ann.got.length === 1);
    assert.deepEqual(ann.got, [["cursor", { x: "é" }]]);
    assert.ok(bob.got.some(([, { x }]) => x === 1));
  });

  await run("presence shows who joins, changes and leaves", async () => {
    const topic = room();
    const [ann, bob] = await Promise.all([
      subscribe(connect("ann"), topic, { presence: { key: "ann" } }), subscribe(connect("bob"), topic)]);
    await until("the first list", () => bob.syncs > 0);
    assert.equal(await ann.track({ seat: "n" }), "ok");
    await until("ann is there", () => people(bob).length === 1);
    assert.deepEqual(people(bob), [["ann", ["n"]]]);
    assert.equal(await bob.track({ seat: "s" }), "ok");
    await until("both are there", () => people(ann).length === 2 && people(bob).length === 2);
    assert.deepEqual(people(ann), [["ann", ["n"]], ["bob", ["s"]]]);
    assert.equal(await ann.untrack(), "ok");
    await until("ann has left", () => people(bob).length === 1);
  });

  await run("a broadcast over HTTP reaches subscribers", async () => {
    const topic = room();
    const bob = await subscribe(connect("bob"), topic);
    const ann = connect("ann").channel(topic);
    await ann.httpSend("note", { text: "hello" });
    await until("the note", () => bob.got.length === 1);
    assert.deepEqual(bob.got, [["note", { text: "hello" }]]);
  });

  await run("a lost connection is restored", async () => {
    const topic = room();
    const client = connect("ann");
    const states = [];
    const channel = client.channel(topic);
    const got = [];
    channel.on("broadcast", { event: "*" }, ({ payload }) => got.push(payload.n)).subscribe(status => states.push(status));
    await until("ann has subscribed", () => states.includes("SUBSCRIBED"));
    const socket = client.realtime.conn ?? client.realtime.socketAdapter.getSocket().conn;
    socket.terminate();
    await until("ann has subscribed again", () => states.filter(it => it === "SUBSCRIBED").length === 2, 30);
    const bob = await subscribe(connect("bob"), topic, { broadcast: { ack: true } });
    assert.equal(await send(bob, "count", { n: 1 }), "ok");
    await until("the message", () => got.length === 1);
  });

  // An early token is there before the connection opens, and a late one a moment after the first join.
  for (const kind of ["awaited", "early", "late"]) {
    await run(`a client with the key of a project continues with its ${kind} token`, async () => {
      const topic = room();
      const bob = await subscribe(connect("bob"), topic);
      const [key, ofUser] = ["sb_publishable_x", sign("ann", ALL)];
      let token = kind === "late" ? null : ofUser;
      const accessToken = async () => token;
      const client = createClient(`http://${web}`, key, { accessToken, realtime: { transport: WebSocket } });
      clients.push(client);
      if (kind === "awaited") await client.realtime.setAuth();
      const [ann, states] = [client.channel(topic), []];
      await new Promise(resolve => { ann.subscribe(state => resolve(states.push(state))); });
      token = ofUser;
      if (kind === "late") await client.realtime.setAuth(token);
      await send(ann, "hello", { n: 1 });
      await until("the broadcast", () => bob.got.length === 1);
      // supabase-js sends an early token only with its next join, which an error must cause.
      const errors = states.filter(state => state !== "SUBSCRIBED");
      assert.ok(errors.length <= (kind === "early" ? 1 : 0), states.join());
    });
  }

  await run("a node without a database refuses postgres_changes", async () => {
    const channel = connect("ann").channel(room());
    channel.on("postgres_changes", { event: "*", schema: "public" }, () => {});
    const [status, error] = await new Promise(resolve => { channel.subscribe((...all) => resolve(all)); });
    assert.equal(status, "CHANNEL_ERROR");
    assert.match(error.message, /no_postgres_changes/);
  });
}
