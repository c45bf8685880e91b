// Tests of pusher-js with Pusher's libraries for Node.js and Python. Each page uses one fixed node.
/* global client, seen, window */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { parseEnv, promisify } from "node:util";
import Pusher from "pusher";
import { HOST } from "../nodes.mjs";
import { PUSHER_JS, becomes, here } from "./setup.mjs";

const CHANNELS = ["news", "private-chat", "private-encrypted-chat", "presence-chat"];
const CACHES = ["cache-news", "private-cache-chat", "private-encrypted-cache-chat", "presence-cache-chat"];

const portOf = node => Number(node.web.split(":")[1]);
// The data of the events that a page has received, by "CHANNEL EVENT".
const received = (page, name) => page.evaluate(it => seen[it] ?? [], name);
const sees = (page, name, expected) => becomes(() => received(page, name), expected);

async function subscribe(page, channels, answer = "succeeded") {
  await page.evaluate(names => names.forEach(name => window.record(name, client.subscribe(name))), channels);
  for (const name of channels) await becomes(async () => (await received(page, `${name} pusher:subscription_${answer}`)).length, 1);
}

/**
 * Starts a backend that signs for each user, and returns the list of its webhooks.
 * @param {Pusher} pusher
 * @param {string} url
 */
function startBackend(pusher, url) {
  const webhooks = [];
  createServer(async (request, response) => {
    const rawBody = await text(request).catch(() => "");
    const { socket_id: socket, channel_name: channel } = Object.fromEntries(new URLSearchParams(rawBody));
    const id = request.headers.cookie?.replace("user=", "");
    const member = channel?.startsWith("presence-") ? { user_id: id, user_info: { name: id } } : undefined;
    const routes = {
      "/pusher/auth": () => pusher.authorizeChannel(channel === "private-replayed" ? "1.1" : socket, channel, member),
      "/pusher/user-auth": () => pusher.authenticateUser(socket, { id }),
      "/webhook": () => rawBody && webhooks.push({ headers: request.headers, rawBody }),
    };
    response.setHeader("content-type", "text/html").end(JSON.stringify(routes[request.url]?.()));
  }).listen(new URL(url).port, HOST).unref();
  return webhooks;
}

/**
 * Returns the test that kills nodes.
 * @param {(name: string, test: () => Promise<void>) => Promise<void>} test
 * @param {import("./setup.mjs").Setup} setup
 */
export async function testPusher(test, setup) {
  const [a, b, c] = setup.cluster.nodes;
  const { PUSHER_APP_ID: appId, PUSHER_APP_KEY: key, PUSHER_APP_SECRET: secret } = parseEnv(await setup.show("laravel"));
  const options = { key, secret, host: HOST, port: portOf(c) };
  const pusher = new Pusher({ ...options, appId, encryptionMasterKeyBase64: Buffer.alloc(32, "k").toString("base64") });
  const webhooks = startBackend(pusher, setup.urls.pusher);
  const get = async (path, params) => (await pusher.get({ path, params })).json();
  const python = async (...calls) => {
    const args = ["-B", here("pusher_calls.py"), JSON.stringify({ ...options, app_id: appId }), JSON.stringify(calls)];
    return JSON.parse((await promisify(execFile)(process.env.PYTHON ?? "python3", args)).stdout);
  };
  // The names of the webhook events for a channel or its member. A repeated event counts once.
  const reported = (channel, user) => {
    const events = webhooks.flatMap(it => pusher.webhook(it).getEvents()).filter(it => it.channel === channel && it.user_id === user);
    return [...new Map(events.map(it => [it.id, it.name])).values()];
  };
  const open = async (user, node, channels) => {
    const page = await setup.open(setup.urls.pusher, user);
    await page.addScriptTag({ path: PUSHER_JS });
    await page.evaluate(([appKey, wsHost, wsPort]) => {
      window.seen = {};
      window.record = (name, source) => source.bind_global((event, data) => (seen[`${name} ${event}`] ??= []).push(data));
      window.client = new window.Pusher(appKey, { cluster: "", wsHost, wsPort, wssPort: wsPort, forceTLS: false, enabledTransports: ["ws"] });
      window.record("user", client.user);
      window.record("connection", client.connection);
      client.signin();
    }, [key, HOST, portOf(node)]);
    await becomes(() => page.evaluate(() => client.user.serverToUserChannel?.subscribed), true);
    await subscribe(page, channels);
    return page;
  };
  const [ann, bob] = await Promise.all([open("ann", a, CHANNELS), open("bob", b, CHANNELS)]);

  await test("pusher-js: unlisted channels and replayed signatures are refused", () => subscribe(ann, ["unlisted", "private-replayed"], "error"));
  await test("pusher-js: client events skip the sender", async () => {
    for (const [from, to, name] of [[ann, bob, "Ann"], [bob, ann, "Bob"]]) {
      await from.evaluate(it => client.channel("private-chat").trigger("client-typing", it), { name });
      await sees(to, "private-chat client-typing", [{ name }]);
    }
  });
  await test("pusher-js: cache channels give the last event", async () => {
    await subscribe(ann, CACHES);
    for (const channel of CACHES) {
      await becomes(async () => (await received(ann, `${channel} pusher:cache_miss`)).length, 1);
      for (const n of [1, 2]) await pusher.trigger(channel, "score", { n });
      await subscribe(bob, [channel]);
      await sees(bob, `${channel} score`, [{ n: 2 }]);
    }
  });
  await test("Node.js: events and batches reach each kind of channel", async () => {
    const socket_id = await ann.evaluate(() => client.connection.socket_id);
    for (const channel of CHANNELS) await pusher.trigger(channel, "node", { n: 1 }, { socket_id });
    await pusher.triggerBatch(CHANNELS.map(channel => ({ channel, name: "node", data: { n: 2 } })));
    for (const channel of CHANNELS) {
      await sees(bob, `${channel} node`, [{ n: 1 }, { n: 2 }]);
      await sees(ann, `${channel} node`, [{ n: 2 }]);
    }
    await assert.rejects(new Pusher({ ...options, appId, secret: "wrong" }).trigger("news", "node", {}), { status: 401 });
  });
  await test("Node.js: sendToUser reaches only its user", async () => {
    for (const to of ["ann", "bob"]) await pusher.sendToUser(to, "note", { to });
    await sees(ann, "user note", [{ to: "ann" }]);
    await sees(bob, "user note", [{ to: "bob" }]);
  });
  const list = { channels: { "presence-chat": { user_count: 2 } } };
  const ids = ({ users }) => users.map(it => it.id).sort();
  await test("Node.js: queries cover the cluster", async () => {
    await becomes(() => get("/channels", { filter_by_prefix: "presence-chat", info: "user_count" }), list);
    await becomes(() => get("/channels/news", { info: "subscription_count" }), { occupied: true, subscription_count: 2 });
    await becomes(() => get("/channels/presence-chat/users").then(ids), ["ann", "bob"]);
    assert.deepEqual(await get("/channels/private-empty"), { occupied: false });
  });
  await test("Python: events, batches, queries and webhooks work", async () => {
    await becomes(() => reported("presence-chat", "ann"), ["member_added"]);
    const [{ headers, rawBody }] = webhooks;
    const [channels, channel, users, webhook] = await python(
      ["channels_info", "presence-chat", ["user_count"]],
      ["channel_info", "presence-chat", ["user_count", "subscription_count"]],
      ["users_info", "presence-chat"],
      ["validate_webhook", headers["x-pusher-key"], headers["x-pusher-signature"], rawBody],
      ["trigger", ["news", "private-chat"], "python", { text: "Grüße" }],
      ["trigger_batch", [{ channel: "news", name: "python", data: { n: 2 } }]],
    );
    assert.deepEqual([channels, ids(users), webhook], [list, ["ann", "bob"], JSON.parse(rawBody)]);
    assert.deepEqual(channel, { occupied: true, user_count: 2, subscription_count: 2 });
    await sees(ann, "news python", [{ text: "Grüße" }, { n: 2 }]);
    await sees(bob, "private-chat python", [{ text: "Grüße" }]);
  });
  await test("Node.js and Python: terminating closes a user's connections", async () => {
    const states = () => Promise.all([ann, bob].map(page => page.evaluate(() => client.connection.state)));
    await pusher.terminateUserConnections("ann");
    await becomes(states, ["disconnected", "connected"]);
    await python(["terminate_user_connections", "bob"]);
    await becomes(states, ["disconnected", "disconnected"]);
  });
  await test("Node.js: valid webhooks report each change once", async () => {
    for (const channel of CHANNELS) await becomes(() => reported(channel), ["channel_occupied", "channel_vacated"]);
    for (const user of ["ann", "bob"]) await becomes(() => reported("presence-chat", user), ["member_added", "member_removed"]);
  });
  await Promise.all([ann.close(), bob.close()]);

  return async function memberLeavesOnce() {
    const room = "presence-tabs";
    const watcher = await open("eve", c, [room]);
    const removed = async () => (await received(watcher, `${room} pusher:member_removed`)).map(it => it.id).sort();
    const [first, second, marker] = await Promise.all([open("cat", a, [room]), open("cat", b, [room]), open("dan", a, [room])]);
    await becomes(() => get(`/channels/${room}`, { info: "user_count,subscription_count" }), { occupied: true, user_count: 3, subscription_count: 4 });
    for (const user of ["cat", "dan"]) await becomes(() => reported(room, user), ["member_added"]);

    // Dan has no other tab, so his departure shows that the linger is over.
    await a.kill();
    await becomes(removed, ["dan"]);
    assert.deepEqual(ids(await get(`/channels/${room}/users`)), ["cat", "eve"]);
    await becomes(() => reported(room, "dan"), ["member_added", "member_removed"]);
    assert.deepEqual(reported(room, "cat"), ["member_added"]);
    await b.kill();
    await becomes(removed, ["cat", "dan"]);

    // A node that has lost the majority delays its webhooks.
    await Promise.all([first, second, marker].map(page => page.close()));
    await Promise.all([a.start(), b.start()]);
    await becomes(() => reported(room, "cat"), ["member_added", "member_removed"]);
    await watcher.evaluate(name => client.unsubscribe(name), room);
    await becomes(() => reported(room), ["channel_occupied", "channel_vacated"]);
    for (const user of ["cat", "dan", "eve"]) await becomes(() => reported(room, user), ["member_added", "member_removed"]);
    // pusher-js hides the repeated removal of a member, so count the frames.
    const frames = (await received(watcher, "connection message")).filter(it => it.data?.user_id === "cat");
    assert.deepEqual(frames.map(it => it.event), ["pusher_internal:member_added", "pusher_internal:member_removed"]);
  };
}
