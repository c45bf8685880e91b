// Pages whose token function, storage, clock or network fails, and pages that receive odd JSON.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { after, before, describe, test } from 'node:test';
import { http } from 'waxwing-client';
import WebSocket from 'ws';
import { startCluster, until } from '../nodes.mjs';
import { enter, page, publish, tokenOf } from './pages.mjs';

let cluster;
before(async () => {
  cluster = await startCluster({ nodes: 1, flags: ['--limits-metadata', '64KiB'] });
});
after(() => cluster?.stop());

const topicOf = (kind = 'room') => `${kind}:${randomUUID()}`;
const never = () => new Promise(() => {});
/** A page that ends with the test. */
function open(context, options) {
  const ann = page(cluster.web[0], 'ann', options);
  context.after(() => ann.close());
  return ann;
}

describe('surroundings', { concurrency: true }, () => {
  test('token is renewed before it expires', async (context) => {
    let calls = 0;
    const token = async () => {
      calls += 1;
      return tokenOf('ann', 4);
    };
    const ann = open(context, { token });
    const rooms = await Promise.all([enter(ann, topicOf()), enter(ann, topicOf())]);
    await until('the third token', () => calls >= 3);
    // The first token has expired by now.
    await rooms[0].send('move', {});
    assert.deepEqual(rooms.map((room) => room.seen.states), [['joined'], ['joined']]);
    assert.deepEqual(ann.problems, []);
  });

  test('refused token is replaced', async (context) => {
    const tokens = [tokenOf('ann', -10), tokenOf('ann')];
    const ann = open(context, { token: () => tokens.shift() });
    await enter(ann, topicOf());
    assert.deepEqual([tokens, ann.problems], [[], []]);
  });

  test('failed token function is named and called again', async (context) => {
    const secret = tokenOf('ann');
    const cases = [
      [() => `${secret}\n`],
      [() => new Response(`${secret}\r\n`)],
      [() => Promise.reject(new Error('the login has ended')), /the login has ended/],
      [never, /no answer within 10 s/],
      [() => new Response('Unauthorized', { status: 401 }), /status 401/],
      [() => new Response('<html>', { status: 502 }), /status 502/],
      [() => new Response('<!doctype html>Log in'), /no token, but HTML/],
      [() => 'Bad Gateway', /no token, but a text with spaces/],
      [() => 'Unauthorized', /a text that is no token/, 'unauthenticated'],
      [() => JSON.stringify({ token: secret }), /no token, but JSON/],
      [() => ({ token: secret }), /no token, but of the type object/],
      [() => undefined, /no token, but undefined/],
      [() => secret.repeat(1000), /at most 8192/],
    ];
    await Promise.all(cases.map(async ([first, text, code = 'no_token']) => {
      const results = [first];
      const ann = open(context, { token: () => results.shift()?.() ?? (ann.problems.length > 0 ? secret : undefined) });
      await enter(ann, topicOf());
      assert.deepEqual(ann.problems.map((error) => error.code), text ? [code] : [], String(first));
      for (const { message } of ann.problems) {
        assert.match(message, text);
        assert.ok(!message.includes(secret));
      }
    }));
  });

  test('result of a slow token function counts', async (context) => {
    const calls = [];
    const ann = open(context, { token: () => new Promise((resolve) => calls.push(resolve)) });
    const entering = enter(ann, topicOf());
    await until('the second call', () => calls.length === 2);
    calls[0](tokenOf('ann'));
    await entering;
  });

  test('storage that never answers causes a gap', async (context) => {
    const ann = open(context, { storage: { getItem: never, setItem: never } });
    const room = await enter(ann, topicOf('history'), { store: true });
    assert.deepEqual([room.seen.gaps, ann.problems[0].code], [['storage'], 'storage']);
  });

  test('deeply nested JSON harms no other page', async (context) => {
    const nested = `{"a":[1,"é",{}],"b":${'['.repeat(30_000)}${']'.repeat(30_000)}}`;
    const [topic, ann] = [topicOf(), open(context)];
    const room = await enter(ann, topic);
    for (const [key, meta] of [['eve', nested], ['bob', '{}']]) await http(cluster.http[0]).present(topic, key, meta);
    await publish(cluster, topic, nested);
    await until('both people and the message', () => room.count === 2 && room.seen.messages.length === 1);
    assert.ok(room.seen.messages[0] === nested);
  });
});

test('page with one address gives up a silent attempt', async (context) => {
  const silent = createServer((socket) => context.after(() => socket.destroy())).listen(0, '127.0.0.1');
  await once(silent, 'listening');
  context.after(() => silent.close());
  let attempts = 0;
  class SilentAtFirst extends WebSocket {
    constructor(url, ...args) {
      super(attempts++ === 0 ? `ws://127.0.0.1:${silent.address().port}` : url, ...args);
    }
  }
  const room = await enter(open(context, { transport: SilentAtFirst }), topicOf());
  assert.deepEqual([room.state, attempts], ['joined', 2]);
});

test('device that wakes replaces a dead connection', async (context) => {
  const sockets = [];
  class Recorded extends WebSocket {
    constructor(...args) {
      super(...args);
      sockets.push(this);
    }
  }
  const room = await enter(open(context, { transport: Recorded }), topicOf());
  context.after(() => sockets[0].terminate());
  sockets[0].pause();
  const { now } = Date;
  context.mock.method(Date, 'now', () => now() + 60_000);
  await until('the page is in the room again', () => room.seen.gaps.length === 1);
  assert.deepEqual([room.state, sockets.length], ['joined', 2]);
});

test('device with a slow clock follows that of the node', async (context) => {
  // These tokens have no `iat`.
  const tokens = [tokenOf('ann', 6), tokenOf('ann')];
  const { now } = Date;
  context.mock.method(Date, 'now', () => now() - 300_000);
  const room = await enter(open(context, { token: () => tokens.shift() }), topicOf());
  await until('the second token', () => tokens.length === 0);
  assert.deepEqual(room.seen.states, ['joined']);
});
