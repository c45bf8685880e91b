// Tests of phoenix.js. `web` is the address of the load balancer, and `http` that of a node.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import WebSocket from "ws";
import { sign } from "../../../examples/web/token.mjs";
import { sleep, until } from "../nodes.mjs";

const ALL = { publish: ["*"], subscribe: ["*"], presence: ["*"] };
// The time after which others see that a client has left.
const LINGER_MS = 5000;

export async function testPhoenix(tests, name, { Socket, Presence, LongPoll }, { web, http }) {
  const sockets = [];
  const run = async (what, test) => {
    await tests.run(`${name}: ${what}`, test);
    sockets.splice(0).forEach(socket => socket.disconnect());
  };
  const connect = (user, { transport = WebSocket, tab = randomUUID() } = {}) => {
    const socket = new Socket(`ws://${web}/socket`, { transport, params: { tab } });
    socket.connect();
    sockets.push(socket);
    // The payload is evaluated at each join.
    socket.token = () => sign(user, ALL);
    socket.room = (topic, wishes = {}) => socket.channel(topic, () => ({ access_token: socket.token(), ...wishes }));
    return socket;
  };
  const result = push => new Promise((resolve, reject) => push
    .receive("ok", resolve)
    .receive("error", error => reject(Object.assign(new Error(`refused: ${JSON.stringify(error)}`), error)))
    .receive("timeout", () => reject(new Error("timeout"))));
  const joined = async (socket, topic, wishes) => {
    const channel = socket.room(topic, wishes);
    channel.got = [];
    // The list comes right after the join.
    channel.seen = people(channel);
    channel.onMessage = (event, payload) => {
      if (!/^(phx_|presence_|chan_reply)/.test(event)) channel.got.push([event, payload]);
      return payload;
    };
    await result(channel.join());
    return channel;
  };
  const got = (channel, event) => channel.got.filter(([other]) => other === event).map(([, payload]) => payload);
  // Each user with the metadata of their clients, as the client's library sees them.
  const people = channel => {
    const presence = new Presence(channel);
    const events = [];
    presence.onJoin((key, before) => events.push(`${before ? "~" : "+"}${key}`));
    presence.onLeave((key, left) => events.push(`${left.metas.length ? "~" : "-"}${key}`));
    return { events, list: () => presence.list((key, { metas }) => [key, metas.map(it => it.seat).sort()]).sort() };
  };
  const room = () => `room:${randomUUID()}`;

  await run("an event reaches others, and its sender only on request", async () => {
    const topic = room();
    const [ann, bob, cleo] = await Promise.all([
      joined(connect("ann"), topic), joined(connect("bob"), topic), joined(connect("cleo"), topic, { self: true })]);
    await result(ann.push("move", { to: "e4" }));
    await result(cleo.push("move", { to: "é5" }));
    await until("both moves", () => got(bob, "move").length === 2 && got(cleo, "move").length === 2 && got(ann, "move").length === 1);
    assert.deepEqual(got(ann, "move"), [{ to: "é5" }]);
    assert.deepEqual(got(bob, "move").map(it => it.to).sort(), ["e4", "é5"]);
  });

  await run("a message of the backend reaches clients", async () => {
    const topic = room();
    const ann = await joined(connect("ann"), topic);
    const publish = (event, body) => fetch(`http://${http}/v1/topics/${encodeURIComponent(topic)}/publish?confirm=cluster`,
      { method: "POST", headers: { "waxwing-event": event }, body });
    assert.equal((await publish("price", '{"eur":7}')).status, 200);
    assert.equal((await publish("picture", new Uint8Array([0, 255, 7]))).status, 200);
    await until("both messages", () => got(ann, "price").length + got(ann, "picture").length === 2);
    assert.deepEqual(got(ann, "price"), [{ eur: 7 }]);
    assert.deepEqual([...new Uint8Array(got(ann, "picture")[0])], [0, 255, 7]);
  });

  await run("binary events arrive as sent", async () => {
    const topic = room();
    const [ann, bob] = await Promise.all([joined(connect("ann"), topic), joined(connect("bob"), topic)]);
    await result(ann.push("sound", new Uint8Array([1, 2, 3]).buffer));
    await until("the sound", () => got(bob, "sound").length === 1);
    assert.deepEqual([...new Uint8Array(got(bob, "sound")[0])], [1, 2, 3]);
  });

  await run("presence shows who joins, changes and leaves", async () => {
    const topic = room();
    const { seen } = await joined(connect("watcher"), topic);
    const ann = await joined(connect("ann"), topic, { presence: { seat: "n" } });
    const laptop = await joined(connect("ann"), topic, { presence: { seat: "s" } });
    await until("ann is there twice", () => seen.list()[0]?.[1].length === 2);
    await result(ann.push("track", { seat: "w" }));
    await until("ann has moved", () => seen.list()[0][1].includes("w"));
    assert.deepEqual(seen.list(), [["ann", ["s", "w"]]]);
    await result(laptop.push("untrack", {}));
    await until("one seat is free", () => seen.list()[0][1].length === 1);
    assert.deepEqual(seen.list(), [["ann", ["w"]]]);
    await result(ann.leave());
    await until("ann has left", () => seen.list().length === 0);
    assert.equal(seen.events.at(-1), "-ann");
  });

  await run("a lost connection causes no leave", async () => {
    const topic = room();
    const { seen } = await joined(connect("watcher"), topic);
    const socket = connect("ann");
    let joins = 0;
    const ann = socket.room(topic, { presence: { seat: "n" } });
    ann.join().receive("ok", () => { joins += 1; });
    await until("ann is there", () => joins === 1 && seen.list().length === 1);
    const before = seen.events.length;
    socket.conn.terminate();
    await until("ann has joined again", () => joins === 2);
    await sleep(LINGER_MS + 1500);
    assert.deepEqual(seen.events.slice(before), []);
    socket.disconnect();
    await until("ann has left", () => seen.list().length === 0);
  });

  await run("a client that returns gets what it has missed, once", async () => {
    const topic = `history:${randomUUID()}`;
    const [moves, replies] = [[], []];
    const socket = connect("ann");
    // What the client has of the topic. The payload of the next join includes it.
    const wishes = {};
    const ann = socket.room(topic, wishes);
    ann.onMessage = (event, payload, ref) => {
      if (ref && !/^(phx_|presence_|chan_reply)/.test(event)) wishes.since = ref;
      if (event === "move") moves.push(payload.n);
      return payload;
    };
    ann.join().receive("ok", reply => {
      wishes.since = reply.position;
      replies.push(reply);
    });
    await until("ann has joined", () => replies.length === 1);
    const publish = n => fetch(`http://${http}/v1/topics/${encodeURIComponent(topic)}/publish?confirm=cluster`,
      { method: "POST", headers: { "waxwing-event": "move" }, body: JSON.stringify({ n }) });
    await publish(1);
    await until("the first move", () => moves.length === 1);
    socket.conn.terminate();
    await publish(2);
    await until("ann is back", () => replies.length === 2);
    await publish(3);
    await until("all moves", () => moves.length >= 3);
    assert.deepEqual(moves, [1, 2, 3]);
    assert.equal(replies[1].recovered, true);
  });

  await run("two windows with the same secret stay connected", async () => {
    const [topic, tab] = [room(), randomUUID()];
    const one = await joined(connect("ann", { tab }), topic, { presence: { seat: "n" } });
    let errors = 0;
    one.onError(() => { errors += 1; });
    const other = await joined(connect("ann", { tab }), topic, { presence: { seat: "s" } });
    await result(other.push("move", {}));
    await until("the first window hears the other", () => got(one, "move").length === 1);
    assert.equal(errors, 0);
  });

  await run("refusals name their reason", async () => {
    const topic = room();
    const refused = async (token, reason) => {
      const socket = connect("ann");
      socket.token = () => token;
      await assert.rejects(result(socket.room(topic).join()), { reason });
      socket.disconnect();
    };
    await Promise.all([
      refused(sign("ann", { subscribe: ["other:*"] }), "forbidden"),
      refused(`${sign("ann", ALL)}x`, "unauthenticated"),
      refused(sign("ann", ALL, -10), "token_expired"),
    ]);
  });

  await run("an expired token ends no connection", async () => {
    const socket = connect("ann");
    let seconds = 3;
    socket.token = () => sign("ann", ALL, seconds);
    const topic = room();
    const ann = await joined(socket, topic);
    let errors = 0;
    ann.onError(() => { errors += 1; });
    seconds = 60;
    await until("the token has expired", () => errors > 0);
    await until("ann is back", () => ann.isJoined());
    assert.ok(socket.isConnected());
    await result(ann.push("move", {}));
  });

  await run("long polling works without WebSocket", async () => {
    const topic = room();
    const poll = connect("ann", { transport: LongPoll });
    const [ann, bob] = await Promise.all([joined(poll, topic, { presence: { seat: "n" } }), joined(connect("bob"), topic)]);
    await Promise.all(Array.from({ length: 20 }, (_, n) => result(ann.push("move", { n }))));
    await until("all moves", () => got(bob, "move").length === 20);
    assert.deepEqual(got(bob, "move").map(it => it.n).sort((a, b) => a - b), Array.from({ length: 20 }, (_, n) => n));
    await result(bob.push("move", { from: "bob" }));
    await until("the answer", () => got(ann, "move").length === 1);
    await result(bob.push("track", { seat: "s" }));
    await until("both see both", () => [ann, bob].every(it => it.seen.list().length === 2));
  });
}
