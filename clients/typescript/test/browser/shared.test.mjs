// Several rooms of one page in the same topic.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import WebSocket from 'ws';
import { startCluster, until } from '../nodes.mjs';
import { enter, page, publish } from './pages.mjs';

let cluster;
before(async () => {
  cluster = await startCluster({ nodes: 2 });
});
after(() => cluster?.stop());

/** A page whose `sent` has the events that it has sent. With `held`, frames wait there. */
function pageOf(context, user, options) {
  const wire = { sent: [], held: undefined };
  class Observed extends WebSocket {
    send(frame) {
      if (wire.held) return void wire.held.push(() => this.send(frame));
      wire.sent.push(JSON.parse(frame)[3]);
      super.send(frame);
    }
  }
  const client = Object.assign(page(cluster.web[0], user, { transport: Observed, ...options }), { wire });
  context.after(() => client.close());
  return client;
}
const countOf = (client, event) => client.wire.sent.filter((sent) => sent === event).length;
const has = (room, texts) => until(() => `${texts}, not ${room.seen.messages}`, () => `${room.seen.messages}` === `${texts}`);

test('channel ends with its last room', async (context) => {
  const [topic, ann] = [`room:${randomUUID()}`, pageOf(context, 'ann')];
  const [first, second] = await Promise.all([enter(ann, topic), enter(ann, topic)]);
  const third = await enter(ann, topic);
  await publish(cluster, topic, 'one');
  await Promise.all([first, second, third].map((room) => has(room, ['one'])));
  first.leave();
  first.leave();
  second.leave();
  await assert.rejects(first.send('move'), { code: 'closed' });
  await publish(cluster, topic, 'two');
  await has(third, ['one', 'two']);
  assert.deepEqual(first.seen, { messages: ['one'], gaps: [], states: ['joined', 'left'] });
  assert.deepEqual([countOf(ann, 'phx_join'), countOf(ann, 'phx_leave')], [1, 0]);
  third.leave();
  assert.equal(countOf(ann, 'phx_leave'), 1);
});

test('late room sees the people, and the newest presence counts', async (context) => {
  const [topic, ann] = [`room:${randomUUID()}`, pageOf(context, 'ann')];
  const first = await enter(ann, topic, { presence: { seat: 'n' } });
  const isSeat = (seat) => until(`the seat ${seat}`, () => first.people[0]?.presences.map(({ meta }) => meta.seat).join() === seat);
  await isSeat('n');
  const lists = [];
  const second = ann.join(topic, { presence: { seat: 's' } });
  second.onPeople((people, change) => lists.push([people.map(({ key }) => key), change]));
  await isSeat('s');
  assert.deepEqual(lists[0], [['ann'], { joined: [], left: [] }]);
  await first.track({ seat: 'w' });
  await isSeat('w');
  await first.untrack();
  await isSeat('s');
  second.leave();
  await until('ann is not listed', () => first.count === 0);
});

test('late room gets the wider watch and its own events', async (context) => {
  const [topic, ann] = [`history:${randomUUID()}`, pageOf(context, 'ann')];
  const first = await enter(ann, topic, { watch: 'none', presence: {} });
  const answered = first.send('move', { n: 1 });
  const second = await enter(ann, topic, { self: true });
  await answered;
  await until('the list', () => second.count === 1);
  await first.send('move', { n: 2 });
  await has(second, ['{"n":2}']);
  assert.deepEqual([first.seen.gaps, first.seen.states], [[], ['joined']]);
});

for (const details of [true, false]) {
  test(`only the late room gets its history; details: ${details}`, async (context) => {
    const [topic, ann] = [`history:${randomUUID()}`, pageOf(context, 'ann', { details })];
    const texts = [1, 2, 3, 4].map((n) => `{"n":${n}}`);
    await publish(cluster, topic, texts[0]);
    await publish(cluster, topic, texts[1]);
    const first = await enter(ann, topic);
    await publish(cluster, topic, texts[2]);
    await has(first, [texts[2]]);
    const second = await enter(ann, topic, { since: 2 });
    await publish(cluster, topic, texts[3]);
    await Promise.all([has(first, texts.slice(2)), has(second, texts.slice(1))]);
    assert.deepEqual([first.seen.gaps, second.seen.gaps, first.seen.states], [[], [], ['joined']]);
  });
}

test('earlier room misses nothing while a late one joins', async (context) => {
  const [topic, ann] = [`history:${randomUUID()}`, pageOf(context, 'ann')];
  const first = await enter(ann, topic);
  const held = (ann.wire.held = []);
  const entering = enter(ann, topic, { since: 1 });
  await until('the second join', () => held.length === 1);
  for (const text of ['one', 'two', 'three']) await publish(cluster, topic, text);
  ann.wire.held = undefined;
  held[0]();
  const second = await entering;
  await publish(cluster, topic, 'four');
  await Promise.all([has(first, ['one', 'two', 'three', 'four']), has(second, ['three', 'four'])]);
  assert.deepEqual([first.seen.gaps, second.seen.gaps], [[], []]);
});

test('late room without history reports a gap alone', async (context) => {
  const [topic, ann] = [`room:${randomUUID()}`, pageOf(context, 'ann')];
  const first = await enter(ann, topic);
  const second = await enter(ann, topic, { since: 20 });
  assert.deepEqual([first.seen.gaps, second.seen.gaps, countOf(ann, 'phx_join')], [[], ['no_history'], 1]);
});
