// A page whose user, or whose user's rights, change without a reload.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import WebSocket from 'ws';
import { startCluster, until } from '../nodes.mjs';
import { enter, page, tokenOf } from './pages.mjs';

let cluster;
before(async () => {
  cluster = await startCluster({ nodes: 1 });
});
after(() => cluster?.stop());

/** A page whose backend answers with `client.token`. */
function pageOf(context, token, options = {}) {
  const client = page(cluster.web[0], '', { token: () => ((client.wasAsked = true), client.token), ...options });
  context.after(() => client.close());
  return Object.assign(client, { token });
}

const only = (topic) => tokenOf('ann', 3600, { subscribe: [topic] });

/** Refuses the first join of the topic late, as a node does after its longest delay. */
const refusingLate = (refused, reason) => {
  let hasRefused = false;
  return class extends WebSocket {
    send(frame) {
      const [joinRef, ref, topic] = JSON.parse(frame);
      if (hasRefused || topic !== refused) return super.send(frame);
      hasRefused = true;
      const reply = [joinRef, ref, topic, 'phx_reply', { status: 'error', response: { reason } }];
      setTimeout(() => this.onmessage({ data: JSON.stringify(reply) }), 4100);
    }
  };
};

async function senderIn(room) {
  let sender;
  room.onMessage((message) => (sender = message.sender));
  await until('the room is joined', () => room.state === 'joined');
  await room.send('chat');
  return until('the event returns', () => sender);
}

test('login', { concurrency: true }, (parent) => Promise.all([
  ...['leave', 'reset'].map((way) => parent.test(`after ${way} sends as the next user`, async (context) => {
    const client = pageOf(context, tokenOf('ann'));
    const room = await enter(client, `room:${way}`);
    if (way === 'leave') room.leave();
    else client.reset();
    await assert.rejects(room.send('chat'), { code: 'closed' });
    client.token = tokenOf('bob');
    const next = await enter(client, room.topic, { self: true, presence: {} });
    assert.equal(await senderIn(next), 'bob');
    await until('Bob is online', () => next.people[0]?.key === 'bob');
  })),
  parent.test('ignores a late token of the earlier user', async (context) => {
    let answer;
    const client = pageOf(context, new Promise((resolve) => (answer = resolve)));
    client.join('room:late');
    await until('the backend is asked', () => client.wasAsked);
    client.reset();
    client.token = tokenOf('bob');
    answer(tokenOf('ann'));
    assert.equal(await senderIn(await enter(client, 'room:late', { self: true })), 'bob');
  }),
  parent.test('without reset changes open rooms', async (context) => {
    const client = pageOf(context, only('room:1'));
    const room = await enter(client, 'room:1', { self: true });
    client.token = tokenOf('bob');
    await enter(client, 'room:2');
    assert.equal(await senderIn(room), 'bob');
  }),
  ...['bob', undefined].map((sub) => parent.test(`as ${sub ?? 'a guest'} drops earlier events and presence`, async (context) => {
    const topic = `room:waiting-${sub}`;
    const client = pageOf(context, only(topic));
    await enter(client, topic, { presence: { name: 'Ann' } });
    client.token = tokenOf(sub);
    const waiting = client.join(`${topic}-2`, { presence: { name: 'Ann' } });
    await assert.rejects(waiting.send('chat'), { code: 'not_joined' });
    const ended = () => client.problems.filter(({ message }) => /another user/.test(message));
    await until('both presences end', () => ended().length === 2 && waiting.state === 'joined');
    await enter(pageOf(context, tokenOf('eve')), waiting.topic, { presence: {} });
    await until('only Eve is online', () => waiting.people.map(({ key }) => key).join() === 'eve');
  })),
  ...['forbidden', 'token_expired'].map((reason) => parent.test(`of a guest keeps events and presence after ${reason}`, async (context) => {
    const guest = tokenOf(undefined, 3600, { subscribe: ['room:public'] });
    const client = pageOf(context, guest, { transport: refusingLate(`room:${reason}`, reason) });
    await enter(client, 'room:public');
    client.token = tokenOf('bob');
    const room = client.join(`room:${reason}`, { presence: { name: 'Bob' } });
    await room.send('chat');
    await until('Bob is online', () => room.people[0]?.key === 'bob');
    assert.deepEqual(client.problems, []);
  })),
  parent.test('with a new right reports no refusal', async (context) => {
    const client = pageOf(context, only('room:3'));
    await enter(client, 'room:3');
    client.token = only('room:*');
    await enter(client, 'room:4');
    assert.deepEqual(client.problems, []);
    const other = client.join('history:1');
    await until('a lasting refusal is reported', () => other.error?.code === 'forbidden');
  }),
  parent.test('after shared rooms reports no untrack', async (context) => {
    const client = pageOf(context, tokenOf('ann'));
    const rooms = [await enter(client, 'room:5', { presence: {} }), await enter(client, 'room:5')];
    rooms[0].leave();
    // This presence times out after the untrack.
    const later = rooms[1].track({});
    rooms[1].leave();
    await assert.rejects(later, { code: 'outcome_unknown' });
    assert.deepEqual(client.problems.filter(({ message }) => /untrack/.test(message)), []);
  }),
]));
