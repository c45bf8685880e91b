import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import { startCluster, until } from '../nodes.mjs';
import { BlockedWebSocket, enter, page, publish, startBalancer } from './pages.mjs';

let cluster, balancer;
before(async () => {
  cluster = await startCluster();
  balancer = await startBalancer(cluster.web);
});
after(async () => {
  balancer?.stop();
  await cluster?.stop();
});

const topicOf = (kind) => `${kind}:${randomUUID()}`;
const numbers = (from, to) => Array.from({ length: to - from + 1 }, (_, at) => `${from + at}`);

/** A storage as React Native has it. */
function slowStorage() {
  const texts = new Map();
  return {
    getItem: async (key) => texts.get(key) ?? null,
    setItem: async (key, value) => {
      await new Promise((resolve) => setTimeout(resolve, 20));
      texts.set(key, value);
    },
  };
}

/** Whether Ann would continue behind the last message. */
const isStored = async (storage, { topic, holder }) =>
  (await storage.getItem(`waxwing:position:ann:${topic}`)) === holder.position.current;

test('lost connection with history loses no message', async (context) => {
  const ann = page(balancer.address, 'ann');
  context.after(() => ann.close());
  const topic = topicOf('history');
  const room = await enter(ann, topic);
  for (let round = 0; round < 3; round += 1) {
    await publish(cluster, topic, `${3 * round + 1}`);
    await until('the message', () => room.seen.messages.length === 3 * round + 1);
    balancer.cut();
    await publish(cluster, topic, `${3 * round + 2}`);
    await until('the page is back', () => room.state === 'joined' && room.seen.states.length > 2 * round + 1);
    await publish(cluster, topic, `${3 * round + 3}`);
    await until('all messages', () => room.seen.messages.length >= 3 * round + 3);
  }
  assert.deepEqual(room.seen, { messages: numbers(1, 9), gaps: [], states: room.seen.states });
});

test('lost connection without history is a gap', async (context) => {
  const ann = page(balancer.address, 'ann');
  context.after(() => ann.close());
  const room = await enter(ann, topicOf('room'));
  assert.deepEqual(room.seen.gaps, []);
  balancer.cut();
  await until('the gap', () => room.seen.gaps.length === 1);
  assert.deepEqual(room.seen.gaps, ['reconnected']);
});

test('loss while connected is a gap', async (context) => {
  const own = await startCluster({ nodes: 2 });
  const ann = page(own.web[0], 'ann');
  context.after(async () => {
    await ann.close();
    await own.stop();
  });
  const room = await enter(ann, 'room:1');
  await publish(own, 'room:1', 'from the other node');
  await until('the message', () => room.seen.messages.length === 1);
  await own.nodes[1].kill();
  await until('the gap', () => room.seen.gaps.includes('member_lost'));
  assert.deepEqual(room.seen.states, ['joined']);
});

test('page begins with the newest messages', async (context) => {
  const topic = topicOf('history');
  for (const text of numbers(1, 5)) await publish(cluster, topic, text);
  const ann = page(balancer.address, 'ann');
  const bob = page(balancer.address, 'bob');
  context.after(() => Promise.all([ann.close(), bob.close()]));
  const [newest, invalid, none] = await Promise.all([
    enter(ann, topic, { since: 2 }),
    enter(bob, topic, { since: 'no position' }),
    enter(ann, topicOf('room'), { since: '5m' }),
  ]);
  await until('two messages', () => newest.seen.messages.length === 2);
  assert.deepEqual([newest.seen.messages, newest.seen.gaps], [['4', '5'], []]);
  assert.deepEqual([invalid.seen.gaps, none.seen.gaps], [['invalid_position'], ['no_history']]);
});

test('application continues after a restart', async (context) => {
  const [topic, storage] = [topicOf('history'), slowStorage()];
  const start = async (user) => {
    const client = page(balancer.address, user, { storage });
    context.after(() => client.close());
    return [client, await enter(client, topic, { store: true, since: 20 })];
  };
  const [first, before] = await start('ann');
  for (const text of numbers(1, 5)) await publish(cluster, topic, text);
  await until('five messages', () => before.seen.messages.length === 5);
  await until('the position is stored', () => isStored(storage, before));
  await first.close();
  await publish(cluster, topic, '6');
  const [, again] = await start('ann');
  await until('the missed message', () => again.seen.messages.length > 0);
  assert.deepEqual(again.seen, { messages: ['6'], gaps: [], states: ['joined'] });
  const [, other] = await start('bob');
  await until('another user receives all messages', () => other.seen.messages.length === 6);
});

test('unhandled message arrives again after a restart', async (context) => {
  const [topic, storage] = [topicOf('history'), slowStorage()];
  const first = page(balancer.address, 'ann', { storage });
  const room = await enter(first, topic, { store: true });
  await publish(cluster, topic, '1');
  await until('the first message', () => room.seen.messages.length === 1);
  await until('the position is stored', () => isStored(storage, room));
  // The application ends while its database saves the next message.
  room.onMessage(() => new Promise(() => {}));
  for (const text of numbers(2, 3)) await publish(cluster, topic, text);
  await until('all messages', () => room.seen.messages.length === 3);
  await first.close();
  const second = page(balancer.address, 'ann', { storage });
  context.after(() => second.close());
  const again = await enter(second, topic, { store: true });
  await until('two messages', () => again.seen.messages.length === 2);
  assert.deepEqual(again.seen.messages, ['2', '3']);
});

test('restart of all nodes causes no gap or leave', { timeout: 180_000 }, async (context) => {
  const topic = topicOf('history');
  const [ann, bob] = [page(balancer.address, 'ann'), page(balancer.address, 'bob')];
  context.after(() => Promise.all([ann.close(), bob.close()]));
  const [room, other] = [await enter(ann, topic), await enter(bob, topic, { presence: {} })];
  await until('bob is there', () => room.count === 1);
  const changes = [];
  room.onPeople((_, { joined, left }) => changes.push(...joined, ...left));
  let [sent, isOver] = [0, false];
  // A gap ends the wait, so that the assertions below show it.
  const have = (count) =>
    [room, other].every(({ seen }) => seen.messages.length >= count || seen.gaps.length > 0);
  const progress = () => {
    const counts = [room, other].map(({ state, seen }) => `${seen.messages.length} (${state})`);
    return `${counts.join(' and ')} of ${sent} messages; errors: ${[...ann.problems, ...bob.problems].join('; ')}`;
  };
  const publishing = (async () => {
    while (!isOver) {
      const ready = cluster.nodes.findLast((node) => node.isReady !== false);
      await publish({ http: [`http://${ready.http}`] }, topic, `${sent + 1}`);
      sent += 1;
      // The nodes keep 100 messages, so a page that is away must not miss more.
      await until(progress, () => have(sent - 50), 60);
    }
  })();
  publishing.catch(() => {}); // reported below
  for (const node of cluster.nodes) {
    node.isReady = false;
    await node.restart();
    node.isReady = true;
  }
  isOver = true;
  await publishing;
  await until(progress, () => have(sent), 60);
  for (const { seen } of [room, other]) {
    assert.deepEqual([seen.messages, seen.gaps], [numbers(1, sent), []]);
  }
  assert.deepEqual(changes, []);
});

test('long polling replaces a WebSocket that fails', async (context) => {
  // A presence that lingers outlasts the last wait.
  const own = await startCluster({ nodes: 1, flags: ['--presence-linger', '10m'] });
  const [web] = own.web;
  const ann = page(web, 'ann', { transport: BlockedWebSocket, longPollFallbackMs: 500 });
  const bob = page(web, 'bob');
  context.after(() => Promise.all([ann.close(), bob.close()]).finally(own.stop));
  const topic = topicOf('history');
  const [one, other] = await Promise.all([enter(ann, topic, { presence: {} }), enter(bob, topic)]);
  await other.send('move', { to: 'e4' });
  await until('the move', () => one.seen.messages.length === 1);
  await one.send('move', { to: 'e5' });
  await until('the answer', () => other.seen.messages.length === 1);
  await until('ann is there', () => other.count === 1);
  await ann.close();
  await until('ann has left', () => other.count === 0);
});
