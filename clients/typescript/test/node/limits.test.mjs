// Input that is past a limit, or invalid, gets a clear refusal in each client, and costs only its request.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { connect, http } from 'waxwing-client';
import { BlockedWebSocket, enter, page, tokenOf } from '../browser/pages.mjs';
import { startCluster, until } from '../nodes.mjs';

let [usual, small] = [];
before(async () => {
  const flags = ['--limits-frame', '32KiB', '--limits-payload', '8KiB'];
  [usual, small] = await Promise.all([startCluster({ nodes: 1 }), startCluster({ nodes: 1, flags })]);
});
after(() => Promise.all([usual?.stop(), small?.stop()]));

const text = (length) => 'x'.repeat(length);
/** Past `limits.payload`, past `limits.frame`, and what a node reads of a refused HTTP request. */
const [LARGE, HUGE, GIANT] = [text((1 << 20) + 1), text(5 << 20), text(30 << 20)];
const HALF = '😀'.slice(0, 1);
const circle = {};
circle.self = circle;

/** Runs each case between two requests that must succeed. A case is a call and the code of its error. */
async function check(cases, neighbour) {
  for (const [call, code] of cases) {
    const [first, error, last] = await Promise.all([
      neighbour(),
      (async () => call())().then(() => 'no error', (refusal) => refusal),
      neighbour(),
    ]);
    assert.deepEqual([error.name, error.code], ['WaxwingError', code], `${call}: ${String(error).slice(0, 500)}`);
    assert.ok(error.message.length < 400 && first && last, String(call));
  }
}

/** Checks cases of the Node.js client. Its subscription must receive all messages, and no gap. */
async function checkClient(context, cluster, casesOf) {
  const warnings = [];
  const client = await connect(cluster.grpc[0], { onWarning: (warning) => warnings.push(warning) });
  context.after(() => client.close());
  const events = client.subscribe('node:neighbour');
  await events.ready;
  const cases = casesOf(client);
  await check(cases, () => client.publish('node:neighbour', 'x'));
  for (let left = 2 * cases.length; left > 0; left -= 1) {
    assert.equal((await events[Symbol.asyncIterator]().next()).value.type, 'message');
  }
  assert.deepEqual(warnings, []);
  return [client, warnings];
}

/** Checks cases of a page. Its rooms must stay joined. */
async function checkPage(context, cluster, casesOf) {
  const ann = page(cluster.web[0], 'ann');
  context.after(() => ann.close());
  const [room, neighbour] = [await enter(ann, 'page:1', { presence: { seat: 'n' } }), await enter(ann, 'page:2')];
  /** Throws the error that the client reports for a join. */
  const join = async (topic, options, state) => {
    const other = ann.join(topic, options);
    await until(`the error, and the state ${state}`, () => ann.problems.length > 0 && other.state === state);
    throw ann.problems.pop();
  };
  await check(casesOf(room, join), () => neighbour.send('move', {}));
  assert.deepEqual([room.seen.states, neighbour.seen.states, ann.problems], [['joined'], ['joined'], []]);
  return [ann, room];
}

test('Node.js client refuses only the request', async (context) => {
  const [client, warnings] = await checkClient(context, usual, (client) => [
    [() => client.publish('t', LARGE), 'payload_too_large'],
    [() => client.publish('t', HUGE), 'payload_too_large'],
    [() => client.publish('t', HUGE, { confirm: 'none' }), 'payload_too_large'],
    [() => client.publish(text(2000), ''), 'topic_too_long'],
    [() => client.publish(HUGE, ''), 'frame_too_large'],
    [() => client.publish('t', '', { event: text(20_000) }), 'headers_too_large'],
    [() => client.publish('t', '', { headers: { a: HUGE } }), 'frame_too_large'],
    [() => client.publish('t', circle), 'invalid'],
    [() => client.publish('t', () => {}), 'invalid'],
    [() => client.publish(HALF, ''), 'invalid'],
    [() => client.subscribe(text(2000)).ready, 'topic_too_long'],
    [() => client.subscribe(HUGE).ready, 'frame_too_large'],
    [() => client.subscribe([], { patterns: [HALF] }).ready, 'invalid'],
    [() => client.track('t', text(300)), 'key_too_long'],
    [() => client.track('t', 'k', {}, { id: text(300) }), 'id_too_long'],
    [() => client.track('t', HALF), 'invalid'],
    [() => client.track('t', 'k', text(5000)), 'metadata_too_large'],
    [() => client.join('t', 'k', HUGE), 'metadata_too_large'],
    [() => client.join(HUGE), 'frame_too_large'],
    [() => client.join(HALF), 'invalid'],
    [() => client.who(HUGE), 'frame_too_large'],
    [() => client.lease(HUGE), 'frame_too_large'],
    [() => connect(usual.grpc[0], { key: text(9000) }), 'invalid'],
  ]);
  await client.publish('t', HALF, { event: HALF, headers: { [HALF]: HALF } });
  await client.publish(HUGE, '', { confirm: 'none' });
  assert.match(await until('the warning', () => warnings[0]), /not published: .*limits.frame/);
});

test('HTTP client refuses only the request', async () => {
  const waxwing = http(usual.http[0]);
  const cases = [
    [() => waxwing.publish('t', LARGE), 'payload_too_large'],
    [() => waxwing.publish('t', GIANT), 'payload_too_large'],
    [() => waxwing.publish(text(2000), ''), 'topic_too_long'],
    [() => waxwing.publish(HUGE, ''), 'uri_too_long'],
    [() => waxwing.publish('t', '', { event: LARGE }), 'headers_too_large'],
    [() => waxwing.publish('t', '', { headers: { a: text(20_000) } }), 'headers_too_large'],
    [() => waxwing.publish('t', circle), 'invalid'],
    [() => waxwing.publish(HALF, ''), 'invalid'],
    [() => waxwing.publishMany(Array(1001).fill({ topic: 't', data: '' })), 'bad_json'],
    [() => waxwing.publishMany(Array(5).fill({ topic: 't', data: text(1 << 20) })), 'payload_too_large'],
    [() => waxwing.present('t', text(300)), 'key_too_long'],
    [() => waxwing.present('t', 'k', text(5000)), 'metadata_too_large'],
    [() => waxwing.present('t', 'k', GIANT), 'metadata_too_large'],
    [() => waxwing.present('t', '..'), 'invalid'],
    [() => waxwing.absent('t', 'k', { id: '.' }), 'invalid'],
    [() => waxwing.who('.'), 'invalid'],
    [() => waxwing.history('history:1', { since: LARGE }), 'uri_too_long'],
    [() => http(usual.http[0], { key: text(9000) }), 'invalid'],
    [() => http(usual.http[0], { namespace: 'a\nb' }), 'invalid'],
  ];
  await check(cases, () => waxwing.publish('t', 'x'));
  const results = await waxwing.publishMany([Symbol(), 'x', GIANT, HALF, LARGE].map((data) => ({ topic: 't', data })));
  assert.deepEqual(results.map(({ code }) => code), ['invalid', undefined, 'payload_too_large', undefined, 'payload_too_large']);
});

test('page refuses only the request', async (context) => {
  const [ann, room] = await checkPage(context, usual, (room, join) => [
    [() => room.send('move', { LARGE }), 'payload_too_large'],
    [() => room.send('move', { HUGE }), 'payload_too_large'],
    [() => room.send('move', { text: '€'.repeat(2 << 20) }), 'payload_too_large'],
    [() => room.send('move', new Uint8Array(5 << 20)), 'payload_too_large'],
    [() => room.send(text(20_000), {}), 'headers_too_large'],
    [() => room.send(text(300), new Uint8Array(1)), 'invalid'],
    [() => room.send('move', circle), 'invalid'],
    [() => room.send(HALF, {}), 'invalid'],
    [() => room.send(undefined, {}), 'invalid'],
    [() => room.track({ text: text(5000) }), 'metadata_too_large'],
    [() => room.track({ HUGE }), 'metadata_too_large'],
    [() => room.track(circle), 'invalid'],
    [() => join(text(2000), {}, 'left'), 'topic_too_long'],
    [() => join(HUGE, {}, 'left'), 'frame_too_large'],
    [() => join(42), 'invalid'],
    [() => join('page:3', { presence: { HUGE } }, 'joined'), 'metadata_too_large'],
    [() => join('page:4', { presence: circle }, 'joined'), 'invalid'],
  ]);
  // Events wait for the join.
  const early = ann.join('page:5');
  await Promise.all([assert.rejects(early.send('move', circle), { code: 'invalid' }), early.send('move', {})]);
  // The next join has the last valid metadata.
  ann.socket.conn.close();
  await until('the next join', () => room.seen.gaps.length === 1);
  await room.send('move', {});
  assert.deepEqual([room.channel.request.sent.presence, ann.problems], [{ seat: 'n' }, []]);
});

test('long polling keeps its requests within the limit', async (context) => {
  // The joins of these rooms are larger together than what a node reads without a valid token.
  const token = tokenOf('ann', 3600, { subscribe: ['*'], unused: text(5000) });
  const ann = page(usual.web[0], 'ann', { token, transport: BlockedWebSocket, longPollFallbackMs: 500 });
  context.after(() => ann.close());
  const [room] = await Promise.all(Array.from({ length: 15 }, (_, at) => enter(ann, `poll:${at}`)));
  const sent = [{}, { HUGE }, new Uint8Array(3.5 * 2 ** 20), { text: text(50_000) }, { text: text(50_000) }];
  const results = await Promise.all(sent.map((payload) => room.send('move', payload).then(() => 'ok', ({ code }) => code)));
  assert.deepEqual(results, ['ok', 'payload_too_large', 'payload_too_large', 'ok', 'ok']);
  assert.deepEqual([room.seen.states, ann.problems], [['joined'], []]);
});

test('page that closes sends its queued requests first', async (context) => {
  const ann = page(usual.web[0], 'ann', { transport: BlockedWebSocket, longPollFallbackMs: 500 });
  const bob = page(usual.web[0], 'bob');
  context.after(() => bob.close());
  const [room, other] = await Promise.all([ann, bob].map((it) => enter(it, 'poll:closing')));
  const received = [];
  other.on('move', ({ at }) => received.push(at));
  for (const at of [1, 2, 3]) room.send('move', { at, text: text(40_000) }).catch(() => {});
  await ann.close();
  await until('all events', () => received.length === 3);
  assert.deepEqual(received, [1, 2, 3]);
});

test('Node.js client follows the limit of its node', async (context) => {
  const [client] = await checkClient(context, small, (client) => [
    [() => client.publish('t', text(40_000)), 'payload_too_large'],
  ]);
  // Together, these messages are larger than a frame.
  await Promise.all(Array.from({ length: 20 }, () => client.publish('t', text(8000))));
});

test('page follows the limit of its node', async (context) => {
  const [, room] = await checkPage(context, small, (room) => [
    [() => room.send('move', { text: text(40_000) }), 'payload_too_large'],
  ]);
  assert.deepEqual(room.response, {});
});
