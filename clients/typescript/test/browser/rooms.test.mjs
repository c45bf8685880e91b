import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import { startCluster, until } from '../nodes.mjs';
import { BlockedWebSocket, enter, page, publish } from './pages.mjs';

let cluster;
before(async () => {
  // A presence that lingers outlasts each wait.
  cluster = await startCluster({ flags: ['--presence-linger', '10m'] });
});
after(() => cluster?.stop());

const topicOf = (kind = 'room') => `${kind}:${randomUUID()}`;
/** Pages that end with the test. */
function pagesOf(context, ...users) {
  const pages = users.map((user, at) => page(cluster.web[at % 3], user));
  context.after(() => Promise.all(pages.map((one) => one.close())));
  return pages;
}

test('event reaches others but not its sender', async (context) => {
  const topic = topicOf();
  const [ann, bob] = await Promise.all(pagesOf(context, 'ann', 'bob').map((one) => enter(one, topic)));
  const moves = [];
  const stop = bob.on('move', ({ to }, message) => moves.push([to, message.event, message.topic]));
  await ann.send('move', { to: 'é5' });
  await bob.send('chat', { text: 'well done' });
  await until('both have received', () => ann.seen.messages.length === 1 && bob.seen.messages.length === 1);
  assert.deepEqual(moves, [['é5', 'move', topic]]);
  assert.deepEqual(ann.seen.messages, ['{"text":"well done"}']);
  stop();
  await ann.send('move', { to: 'e6' });
  await until('bob has the second move', () => bob.seen.messages.length === 2);
  assert.equal(moves.length, 1);
});

for (const [line, options] of [['WebSocket', {}], ['long polling', { transport: BlockedWebSocket, longPollFallbackMs: 1 }]]) {
  test(`64-bit ids keep their digits: ${line}`, async (context) => {
    const [topic, id, client, payloads] = [topicOf(), 2n ** 60n + 1n, page(cluster.web[0], 'ann', options), []];
    context.after(() => client.close());
    // React Native lacks this function.
    context.mock.property(JSON, 'rawJSON', undefined);
    const room = await enter(client, topic, { self: true, presence: { id } });
    room.onMessage((message) => payloads.push(message.json()));
    const texts = [`{"id":${id},"n":1}`, `[-${id}]`, `{"id":${id},"text":"${id}"}`];
    await publish(cluster, topic, texts[0]);
    await publish(cluster, topic, texts[1]);
    await until('the messages of the backend', () => payloads.length === 2);
    assert.deepEqual(payloads, [{ id, n: 1 }, [-id]]);
    await room.send('chat', { id, text: `${id}` });
    await until('the own event and presence', () => payloads.length === 3 && room.people.length === 1);
    assert.deepEqual([room.seen.messages, room.people[0].presences[0].meta], [texts, { id }]);
  });
}

test('backend sends text, JSON and bytes', async (context) => {
  const topic = topicOf();
  const [ann] = pagesOf(context, 'ann');
  const room = await enter(ann, topic);
  const messages = [];
  room.onMessage((message) => messages.push(message));
  for (const body of ['hello', '[1,2]', '{"eur":7}', new Uint8Array([0, 255])]) await publish(cluster, topic, body);
  await until('all messages', () => messages.length === 4);
  const [hello, list, price, bytes] = messages;
  assert.deepEqual([hello.event, hello.text], ['message', 'hello']);
  assert.deepEqual([list.json(), price.json(), price.payload], [[1, 2], { eur: 7 }, { eur: 7 }]);
  assert.deepEqual([...bytes.data], [0, 255]);
});

test('people come, change and go', async (context) => {
  const topic = topicOf();
  const [watcher, counter, ann, laptop] = pagesOf(context, 'watcher', 'counter', 'ann', 'ann');
  const room = await enter(watcher, topic);
  const counted = await enter(counter, topic, { watch: 'count' });
  const changes = [];
  room.onPeople((_, { joined, left }) => {
    changes.push(...joined.map(({ key }) => `+${key}`), ...left.map(({ key }) => `-${key}`));
  });
  const seats = () => room.people.flatMap(({ presences }) => presences.map(({ meta }) => meta.seat)).sort().join();
  const first = await enter(ann, topic, { presence: { seat: 'n' } });
  const second = await enter(laptop, topic, { presence: { seat: 's' } });
  await until('ann is there twice', () => seats() === 'n,s');
  assert.deepEqual([room.count, room.people[0].key], [1, 'ann']);
  await until('ann is counted once', () => counted.count === 1);
  assert.deepEqual(counted.people, []);
  await first.track({ seat: 'w' });
  await until('ann has moved', () => seats() === 's,w');
  await second.untrack();
  await until('one seat is free', () => seats() === 'w');
  first.leave();
  await until('ann has left', () => room.count === 0);
  assert.deepEqual(changes, ['+ann', '-ann']);
  assert.deepEqual([first.state, second.state], ['left', 'joined']);
});

test('closed page leaves at once', async (context) => {
  const topic = topicOf();
  const [watcher, ann] = pagesOf(context, 'watcher', 'ann');
  const room = await enter(watcher, topic);
  await enter(ann, topic, { presence: {} });
  await until('ann is there', () => room.count === 1);
  await ann.close();
  await until('ann has left', () => room.count === 0);
  assert.throws(() => ann.join(topic), { code: 'closed' });
});

test('room that is left can be joined again', async (context) => {
  const topic = topicOf();
  const [ann] = pagesOf(context, 'ann');
  // React does this with each effect during development.
  ann.join(topic).leave();
  const room = await enter(ann, topic);
  await publish(cluster, topic, 'hello');
  await until('the message', () => room.seen.messages.length === 1);
  room.leave();
  await assert.rejects(room.send('move', {}), { code: 'closed', topic });
});
