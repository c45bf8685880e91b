// Tests the ways to end a loop in a quiet topic, and the values of options.
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { after, before, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { connect, http } from 'waxwing-client';
import { startCluster, until } from '../nodes.mjs';

let cluster, client;
before(async () => {
  cluster = await startCluster({ nodes: 1 });
  client = await connect(...cluster.grpc);
});
after(async () => {
  await client?.close();
  await cluster?.stop();
});

const whileWaiting = (end) => async (events, controller) => {
  const next = events.next();
  await turn();
  await end(events, controller);
  assert.equal((await next).done, true);
};
const destroy = (error) => async (events) => {
  const stream = Readable.from(events).resume();
  await turn();
  await new Promise((resolve) => stream.on('error', () => {}).on('close', resolve).destroy(error));
};
const fail = (events) => assert.rejects(events.throw(new Error('gone')), /gone/);
const ENDS = {
  'early return': (events) => events.return(),
  'early throw': fail,
  'early abort': (_, controller) => controller.abort(),
  return: whileWaiting((events) => events.return()),
  throw: whileWaiting(fail),
  abort: whileWaiting((_, controller) => controller.abort()),
  'destroyed stream': destroy(),
  'failed stream': destroy(new Error('gone')),
};
const CONSUMERS = {
  room: (topic, signal) => client.join(topic, 'ann', {}, { signal }),
  subscription: (topic, signal) => client.subscribe(topic, { signal }),
  member: (topic, signal) => client.subscribe(topic, { signal, group: topic }),
};

for (const [kind, open] of Object.entries(CONSUMERS)) {
  for (const [name, end] of Object.entries(ENDS)) {
    test(`${name} ends a quiet ${kind}`, { timeout: 60_000 }, async () => {
      const [topic, controller] = [`${kind}.${name.replace(' ', '-')}`, new AbortController()];
      const consumer = await open(topic, controller.signal);
      await consumer.ready;
      await end(consumer[Symbol.asyncIterator](), controller);
      await until('the leave', async () => (await client.who(topic)).length === 0);
      await until('the unsubscribe', async () => (await client.publish(topic, '')).subscriptions === 0);
      if (kind !== 'member') return;
      const request = () => client.request(topic, '', { timeout: 1 });
      await until('an empty group', () => request().catch(({ code }) => code === 'no_responders'));
    });
  }
}

test('return ends a wait for history', { timeout: 60_000 }, async (t) => {
  const own = await startCluster({ nodes: 1 });
  const reader = await connect(...own.grpc, { onWarning: () => {} });
  t.after(() => Promise.all([reader.close(), own.stop()]));
  const subscription = reader.subscribe('history:a', { since: 5 });
  await subscription.ready;
  await own.nodes[0].kill();
  await ENDS.return(subscription[Symbol.asyncIterator]());
});

test('wrong value names its option, and sends nothing', async () => {
  const subscription = client.subscribe('values');
  await subscription.ready;
  const cases = [
    [/confirm/, () => http(...cluster.http).publish('values', 1, { confirm: true })],
    [/excludeSelf/, () => client.publish('values', 1, { excludeSelf: 'no' })],
    [/timeout/, () => client.request('values', 1, { timeout: '5s' })],
    [/ttl/, () => client.lease('values', { ttl: '5s' })],
    [/signal/, () => client.join('values', 'ann', {}, { signal: new AbortController() })],
    [/group/, () => client.subscribe('values', { group: '' })],
    [/since/, () => client.subscribe('values', { group: 'a', since: 5 })],
    [/prefetch/, () => client.subscribe('values', { prefetch: 5 })],
    [/concurrency/, () => client.serve('values', () => 1, { concurrency: 0 })],
  ];
  for (const [message, call] of cases) await assert.rejects(async () => call(), { message }, String(call));
  await client.publish('values', 'end');
  assert.equal((await subscription[Symbol.asyncIterator]().next()).value.text, 'end');
});

test('wrong confirm and linger only warn', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {});
  const other = await connect(...cluster.grpc, { linger: NaN });
  t.after(() => other.close());
  assert.ok((await other.publish('tolerated', 1, { confirm: true })).id);
  assert.match(warn.mock.calls.map((it) => it.arguments).join(), /linger.*confirm/);
});

test('excludeSelf skips only the publisher', async (t) => {
  const other = await connect(...cluster.grpc);
  t.after(() => other.close());
  const rooms = [await client.join('self'), await other.join('self')];
  await rooms[0].publish('others', { excludeSelf: true });
  await rooms[0].publish('all');
  const first = async (room) => (await room[Symbol.asyncIterator]().next()).value.text;
  assert.deepEqual(await Promise.all(rooms.map(first)), ['all', 'others']);
});
