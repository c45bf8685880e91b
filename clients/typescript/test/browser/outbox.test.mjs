// Events that get no answer. The test plays the node, and sets the clock.
import assert from 'node:assert/strict';
import { performance } from 'node:perf_hooks';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { page, tokenOf } from './pages.mjs';

const CHAT = { only: ['chat'] };
const MINUTE = 60_000;

/** The head of a binary frame has the lengths of four texts, which follow it. */
function decode(frame) {
  if (typeof frame === 'string') return JSON.parse(frame);
  const bytes = Buffer.from(frame);
  let at = 5;
  return [...[...bytes.subarray(1, 5)].map((length) => `${bytes.subarray(at, (at += length))}`), [...bytes.subarray(at)]];
}

/** A page that has sent its first join. `results` has the outcome of each `send`, by its number. */
async function start(context, { token = tokenOf('ann'), ticks = () => Date.now() } = {}) {
  context.mock.timers.reset();
  context.mock.timers.enable({ apis: ['setTimeout', 'setInterval', 'Date'], now: Date.now() });
  context.mock.method(performance, 'now', ticks);
  const node = { token, frames: [], results: {} };
  class Transport {
    readyState = 0;
    constructor() {
      node.socket = this;
    }
    send(frame) {
      const [joinRef, ref, topic, event, payload] = decode(frame);
      if (event === 'heartbeat') void Promise.resolve().then(() => node.reply({ ref, topic }));
      else if (event === 'phx_join') node.request = { joinRef, ref, topic };
      else if (event !== 'phx_leave') node.frames.push({ joinRef, ref, topic, event, payload });
    }
    close() {
      this.readyState = 3;
      this.onclose?.({ code: 1006 });
    }
  }
  const receive = (...frame) => node.socket.onmessage({ data: JSON.stringify(frame) });
  node.pass = async (ms = 0) => {
    context.mock.timers.tick(ms);
    await setImmediate();
  };
  node.reply = ({ joinRef, ref, topic }, status = 'ok', response = {}) => receive(joinRef, ref, topic, 'phx_reply', { status, response });
  node.refuse = (frame, reason) => node.reply(frame, 'error', { reason });
  node.loseChannel = (reason = 'draining') => receive(node.joinRef, node.joinRef, 'room', 'phx_error', { reason });
  /** Accepts the next join. Returns the frames that follow it. */
  node.join = async (repeat) => {
    for (let tries = 0; !node.request; tries += 1) {
      assert.ok(tries < 200, 'the page does not join');
      if (node.socket?.readyState === 0) {
        node.socket.readyState = 1;
        node.socket.onopen();
      }
      await node.pass(50);
    }
    const { request } = node;
    [node.frames, node.request, node.joinRef] = [[], undefined, request.joinRef];
    node.reply(request, 'ok', { waxwing: { frame_max: 1 << 20, time: Date.now(), repeat } });
    await node.pass();
    return node.frames;
  };
  node.client = page('127.0.0.1:1', '', { token: () => node.token, transport: Transport });
  node.room = node.client.join('room');
  node.send = (n, event = 'chat', payload = { n }) => {
    node.room.send(event, payload).then(() => 'ok', ({ code }) => code).then((result) => (node.results[n] = result));
    return node.frames.at(-1);
  };
  node.expect = async (results) => {
    await node.pass();
    assert.deepEqual(node.results, results);
  };
  context.after(() => void node.client.close());
  return node;
}

const numbersOf = (frames) => frames.map(({ payload }) => payload.n);

for (const [repeat, keyed] of [[CHAT, ['chat']], [{ except: ['cursor'] }, ['chat', 'move']], [undefined, []]]) {
  test(`announcement ${JSON.stringify(repeat)} decides which events get keys`, async (context) => {
    const node = await start(context);
    const events = ['chat', 'move', 'cursor'];
    events.forEach((event, n) => node.send(n, event));
    await node.join(repeat);
    events.forEach((event, n) => node.send(3 + n, event));
    assert.deepEqual(node.frames.filter(({ ref }) => !/^\d+$/.test(ref)).map(({ event }) => event), [...keyed, ...keyed]);
    assert.equal(new Set(node.frames.map(({ ref }) => ref)).size, 6);
  });
}

for (const [name, lose] of Object.entries({
  'closed socket': (node) => node.socket.close(),
  'lost channel': (node) => node.loseChannel(),
  'refusal after a lost channel': (node, frame) => (node.loseChannel(), node.refuse(frame, 'unmatched topic')),
  ...Object.fromEntries(['channel_lost', 'draining'].map((reason) => [reason, (node, frame) => {
    node.refuse(frame, reason);
    assert.equal(node.send(2.5).payload.n, 2, 'a later event has overtaken the refused one');
    node.loseChannel();
  }])),
})) {
  test(`${name} repeats events before newer ones`, async (context) => {
    const node = await start(context);
    await node.join(CHAT);
    const [answered, first, second] = [node.send(0), node.send(1), node.send(2)];
    assert.match(first.ref, /^once:[0-9a-f]{32}:\d+$/);
    node.reply(answered);
    lose(node, first);
    node.send(3, 'cursor');
    node.send(4);
    node.room.onState((state) => state === 'joined' && node.send(5));
    const frames = await node.join(CHAT);
    assert.deepEqual(numbersOf(frames).filter(Number.isInteger), [1, 2, 3, 4, 5]);
    assert.deepEqual([frames[0].ref, frames[1].ref], [first.ref, second.ref]);
    node.refuse(second, 'unmatched topic');
    frames.slice(0, 2).forEach((frame) => node.reply(frame));
    await node.expect({ 0: 'ok', 1: 'ok', 2: 'ok' });
  });
}

test('repeat has the payload of the call', async (context) => {
  const node = await start(context);
  await node.join(CHAT);
  const [object, bytes] = [{ n: 1 }, Uint8Array.of(1)];
  const refs = [node.send(1, 'chat', object).ref, node.send(2, 'chat', bytes).ref];
  object.n = bytes[0] = 9;
  node.socket.close();
  assert.deepEqual((await node.join(CHAT)).map(({ ref, payload }) => [ref, payload]), [[refs[0], { n: 1 }], [refs[1], [1]]]);
});

test('next node without the announcement gets no repeat', async (context) => {
  const node = await start(context);
  await node.join(CHAT);
  node.send(1);
  node.socket.close();
  node.send(2);
  await node.pass(MINUTE);
  assert.deepEqual((await node.join(undefined)).map(({ ref, payload }) => [/^once/.test(ref), payload.n]), [[false, 2]]);
  await node.expect({ 1: 'outcome_unknown' });
});

test('only a refused repeat has an unknown outcome', async (context) => {
  const node = await start(context);
  await node.join(CHAT);
  node.refuse(node.send(1), 'forbidden');
  node.send(2);
  node.socket.close();
  node.send(3);
  (await node.join(CHAT)).forEach((frame) => node.refuse(frame, 'forbidden'));
  await node.expect({ 1: 'forbidden', 2: 'outcome_unknown', 3: 'forbidden' });
});

test('events wait for four minutes', async (context) => {
  const node = await start(context);
  await node.join(CHAT);
  node.send(1);
  node.socket.close();
  node.send(2);
  node.send(3, 'cursor');
  await node.pass(4 * MINUTE - 1);
  await node.expect({ 3: 'not_joined' });
  await node.pass(1);
  await node.expect({ 1: 'outcome_unknown', 2: 'not_joined', 3: 'not_joined' });
});

test('sleep of the device ages events', async (context) => {
  const node = await start(context, { ticks: () => 0 });
  await node.join(CHAT);
  node.send(1);
  node.socket.close();
  node.send(2);
  await node.pass(1000);
  await node.expect({});
  const now = Date.now;
  context.mock.method(Date, 'now', () => now() + 4 * MINUTE);
  assert.deepEqual(await node.join(CHAT), []);
  await node.expect({ 1: 'outcome_unknown', 2: 'not_joined' });
});

test('full queue rejects until an answer', async (context) => {
  const node = await start(context);
  await node.join(CHAT);
  for (let n = 1; n <= 1001; n += 1) node.send(n);
  node.reply(node.send('cursor', 'cursor'));
  node.reply(node.frames[0]);
  node.reply(node.send(1002));
  await node.expect({ 1: 'ok', 1001: 'too_many_pending', 1002: 'ok', cursor: 'ok' });
});

for (const [name, end] of Object.entries({
  leave: ({ room }) => room.leave(),
  close: ({ client }) => void client.close(),
  reset: ({ client }) => client.reset(),
})) {
  test(`${name} rejects the pending events at once`, async (context) => {
    const node = await start(context);
    await node.join(CHAT);
    node.send(1);
    node.send(2, 'cursor');
    node.loseChannel();
    node.send(3);
    end(node);
    await node.expect({ 1: 'outcome_unknown', 2: 'outcome_unknown', 3: 'not_joined' });
  });
}

const inNamespace = (namespace) => `a.${Buffer.from(JSON.stringify({ sub: 'ann', namespace })).toString('base64url')}.c`;
for (const [name, token, next, sent, results] of [
  ['same user', tokenOf('ann'), tokenOf('ann', 7200), [1, 2], {}],
  ['other user', tokenOf('ann'), tokenOf('bob'), [], { 1: 'outcome_unknown', 2: 'not_joined' }],
  ['other namespace', inNamespace('one'), inNamespace('two'), [], { 1: 'outcome_unknown', 2: 'not_joined' }],
  ['guest who logs in', tokenOf(undefined), tokenOf('bob'), [2], { 1: 'outcome_unknown' }],
]) {
  test(`token of ${name} sends ${sent.length} pending events`, async (context) => {
    const node = await start(context, { token });
    await node.join(CHAT);
    node.send(1);
    node.token = next;
    node.loseChannel('token_expired');
    node.send(2);
    assert.deepEqual(numbersOf(await node.join(CHAT)), sent);
    await node.expect(results);
  });
}

for (const isDrained of [false, true]) {
  test(`event without a key fails with its ${isDrained ? 'drained ' : ''}socket`, async (context) => {
    const node = await start(context);
    await node.join(CHAT);
    const [first] = [node.send(1, 'cursor'), node.send(2, 'cursor')];
    if (isDrained) node.loseChannel();
    node.reply(first);
    node.socket.close();
    await node.expect({ 1: 'ok', 2: 'outcome_unknown' });
    assert.deepEqual(await node.join(CHAT), []);
  });
}
