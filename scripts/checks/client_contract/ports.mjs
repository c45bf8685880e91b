// Drivers for the ports of a node, with libraries of other projects; see driver.py.
//
//     ports.mjs stubs|redis|http|websocket GRPC_ADDRESS
//
// The other ports follow that of gRPC as in run.py. Each publish has an answer. No driver
// reconnects: it prints `disconnected`, and its unanswered calls fail. `ready` lists this as a
// lack of `reconnects`. HTTP also lacks a `session`, and with it an order.
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { obey, print } from './commands.mjs';

const [host, grpcPort] = process.argv[3].split(':');
const address = (offset) => `${host}:${Number(grpcPort) + offset}`;
const [HTTP, REDIS, WEB] = [address(2), address(3), address(4)];

/** The requests of one connection that wait for their replies. */
class Replies {
  waiting = new Map();
  lastId = 0;

  ask(send) {
    return new Promise((resolve, reject) => {
      if (this.hasEnded) return reject('disconnected');
      this.waiting.set(++this.lastId, { resolve, reject });
      send(this.lastId);
    });
  }

  settle(id, error) {
    this.waiting.get(id)?.[error ? 'reject' : 'resolve'](error);
    this.waiting.delete(id);
  }

  end(reason) {
    print('disconnected', reason);
    this.hasEnded = true;
    for (const id of this.waiting.keys()) this.settle(id, 'disconnected');
  }
}

function developmentToken() {
  const [iat, all] = [Math.floor(Date.now() / 1000), ['*']];
  const claims = { iss: 'development', aud: 'waxwing', sub: 'ann', iat, exp: iat + 3600, subscribe: all, presence: all };
  const text = [{ alg: 'HS256' }, claims].map((it) => Buffer.from(JSON.stringify(it)).toString('base64url')).join('.');
  return `${text}.${createHmac('sha256', 'waxwing-development-secret-known-to-everybody').update(text).digest('base64url')}`;
}

/** A session, a subscription and unary calls share one channel. */
function stubs() {
  const require = createRequire(new URL('../../../clients/typescript/', import.meta.url));
  const grpc = require('@grpc/grpc-js');
  const files = ['session', 'pubsub', 'presence'].map((name) => `waxwing/v1/${name}.proto`);
  const includeDirs = [fileURLToPath(new URL('../../../proto', import.meta.url))];
  const definition = require('@grpc/proto-loader').loadSync(files, { includeDirs, longs: Number });
  const { Session, PubSub, Presence } = grpc.loadPackageDefinition(definition).waxwing.v1;
  const target = [address(0), grpc.credentials.createInsecure()];
  const channelOverride = new grpc.Channel(...target, { 'grpc.enable_retries': 0, 'grpc.enable_http_proxy': 0 });
  const [session, pubSub, presence] = [Session, PubSub, Presence].map((Stub) => new Stub(...target, { channelOverride }));
  const [stream, replies] = [session.open(), new Replies()];
  const read = ({ events = [] }) => {
    for (const { reply, batch, gap } of events) {
      if (reply) replies.settle(reply.id, (reply.error ?? reply.topics?.[0].error)?.code);
      for (const { payload } of batch?.messages ?? []) print('message', batch.topic, payload);
      if (gap) for (const topic of gap.topics ?? ['*']) print('gap', topic);
    }
  };
  const follow = (call, ended) => call.on('data', read).on('error', () => {}).on('status', (it) => ended(it.details));
  const ask = (kind) => replies.ask((id) => stream.write({ requests: [{ id, ...kind }] }));
  follow(stream, (reason) => replies.end(reason)).write({ requests: [{ hello: {} }] });
  return {
    features: '+who',
    send: (topic, text) => ask({ publish: { topic, text, confirm: 'CONFIRM_NODE' } }),
    subscribe: (topic) => once(follow(pubSub.subscribe({ topics: [topic] }), (it) => print('disconnected', it)), 'data'),
    arrive: (topic) => Promise.all([ask({ subscribe: { topics: [topic] } }), ask({ track: { topic, key: 'ann' } })]),
    depart: (topic) => Promise.all([ask({ unsubscribe: { topics: [topic] } }), ask({ untrack: { topic, key: 'ann' } })]),
    who: (topic, ms) => promisify(presence.list).call(presence, { topic }, { deadline: Date.now() + Number(ms) }),
  };
}

async function redis() {
  const { createClient } = await import('redis');
  const connect = () =>
    createClient({ url: `redis://${REDIS}`, socket: { reconnectStrategy: false } })
      .on('error', (error) => print('disconnected', error.message))
      .connect();
  const [publisher, subscriber] = [await connect(), await connect()];
  const subscribe = (topic) => subscriber.subscribe(topic, (text) => print('message', topic, text));
  return {
    send: (topic, text) => publisher.publish(topic, text),
    subscribe,
    arrive: subscribe,
    depart: (topic) => subscriber.unsubscribe(topic),
  };
}

/** The HTTP API with a pool of connections, and an event stream. A user is only a presence. */
function http() {
  const agent = new Agent({ keepAlive: true, maxSockets: 16 });
  const begin = (url, options, body) =>
    new Promise((resolve, reject) => request(url, options, resolve).on('error', reject).end(body));
  const call = async (method, path, body, options = { agent }) => {
    const response = await begin(`http://${HTTP}/v1/topics/${path}`, { method, ...options }, body);
    if (response.statusCode >= 300) throw (await json(response)).error;
    response.resume();
  };
  return {
    features: 'session +who',
    send: (topic, text) => call('POST', `${topic}/publish`, text),
    async subscribe(topic) {
      const input = await begin(`http://${WEB}/v1/events?topic=${topic}&access_token=${developmentToken()}`, { agent: false });
      input.on('close', () => print('disconnected'));
      createInterface({ input })
        .on('error', () => {})
        .on('line', (line) => {
          if (/^data: ?\d+$/.test(line)) print('message', topic, line.slice(5).trim());
          if (/^event: ?gap$/.test(line)) print('gap', topic);
        });
    },
    arrive: (topic) => call('PUT', `${topic}/presence/ann/1?ttl=10m`),
    depart: (topic) => call('DELETE', `${topic}/presence/ann/1`),
    who: (topic, ms) => call('GET', `${topic}/presence`, '', { signal: AbortSignal.timeout(Number(ms)) }),
  };
}

/** Phoenix Channels. A page joins a topic before it sends there. */
async function websocket() {
  const { WebSocket } = await import('ws');
  const [socket, replies] = [new WebSocket(`ws://${WEB}/socket/websocket?vsn=2.0.0`), new Replies()];
  await once(socket, 'open');
  socket.on('error', () => {}).on('close', (code, reason) => replies.end(`${code} ${reason}`));
  socket.on('message', (data) => {
    const [, ref, topic, event, { status, response, text }] = JSON.parse(data);
    if (event === 'phx_reply') replies.settle(Number(ref), status === 'ok' ? undefined : response.reason);
    if (event === 'text') print('message', topic, text);
    if (event === 'gap') print('gap', topic);
  });
  const push = (topic, event, payload) => replies.ask((id) => socket.send(JSON.stringify(['1', `${id}`, topic, event, payload])));
  const join = (topic, options) => push(topic, 'phx_join', { access_token: developmentToken(), ...options });
  const joins = {};
  return {
    prepare: (topic) => (joins[topic] ??= join(topic)),
    send: (topic, text) => push(topic, 'text', { text }),
    subscribe: (topic) => join(topic),
    arrive: (topic) => join(topic, { presence: {} }),
    depart: (topic) => push(topic, 'phx_leave', {}),
  };
}

const { features = '', prepare, send, ...commands } = await { stubs, redis, http, websocket }[process.argv[2]]();
const unanswered = new Set();
await obey(`reconnects groups +load ${features}`, {
  ...commands,
  async stream(topic, first, count) {
    await prepare?.(topic);
    for (let number = Number(first); number < Number(first) + Number(count); number += 1) {
      const answer = send(topic, `${number}`)
        .catch((error) => print('failed', topic, number, error.code ?? error))
        .then(() => unanswered.delete(answer));
      unanswered.add(answer);
      await nextTurn();
    }
  },
  flush: () => Promise.all(unanswered),
});
