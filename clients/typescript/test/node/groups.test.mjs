// Tests groups, requests and services on three nodes.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { connect } from 'waxwing-client';
import { startCluster, until } from '../nodes.mjs';

const LIMIT = { timeout: 120_000 };
const PATIENT = { timeout: 30 };

let cluster;
before(async () => {
  cluster = await startCluster();
});
after(() => cluster?.stop());

async function connectTo(t, node) {
  const client = await connect(cluster.grpc[node], { onWarning: () => {} });
  t.after(() => client.close());
  return client;
}

/** Subscribes, and collects the events in the background. */
async function collect(client, topics, options) {
  const [member, numbers, gaps] = [client.subscribe(topics, options), [], []];
  await member.ready;
  const read = async () => {
    for await (const event of member) {
      if (event.type === 'gap') gaps.push(event);
      else numbers.push(event.json());
    }
  };
  return { member, numbers, gaps, ended: read() };
}

/** A responder that answers after `open`. */
function gated() {
  const gate = { calls: 0 };
  const opened = new Promise((resolve) => (gate.open = resolve));
  gate.responder = async ({ text }) => {
    gate.calls += 1;
    await opened;
    return text;
  };
  return gate;
}

const range = (length) => Array.from({ length }, (_, at) => at);

test('request returns the reply or the failure', LIMIT, async (t) => {
  const [caller, server] = [await connectTo(t, 0), await connectTo(t, 1)];
  await assert.rejects(caller.request('ask', '', PATIENT), { code: 'no_responders' });
  const [large, gate] = [new Uint8Array(5 << 20), gated()];
  const answers = {
    echo: (request) => [request.json(), request.headers.a],
    fail: ({ text }) => Promise.reject(new Error(text)),
    large: () => large,
    slow: gate.responder,
  };
  await server.serve('ask', (request) => answers[request.event](request));
  const ask = (event, data, options) => caller.request('ask', data, { event, ...PATIENT, ...options });
  const waiting = ask('slow', 'kept');
  await assert.rejects(ask('fail', 'sold out'), { code: 'request_failed', message: /sold out/ });
  await assert.rejects(ask('fail', ''), { code: 'request_failed' });
  await assert.rejects(ask('large'), { code: 'request_failed', message: /bytes/ });
  await assert.rejects(ask('echo', large), { code: 'payload_too_large' });
  await assert.rejects(ask('slow', '', { timeout: 0.05 }), { code: 'timeout' });
  assert.deepEqual((await ask('echo', 1, { headers: { a: 'b' } })).json(), [1, 'b']);
  gate.open();
  assert.equal((await waiting).text, 'kept');
  await assert.rejects(server.serve('ask', () => 1, { group: 'a b' }), /name of a group/);
  await caller.close();
  await assert.rejects(ask('echo', 1), { code: 'closed' });
});

test('closing client answers its waiting requests', LIMIT, async (t) => {
  const [caller, server, gate] = [await connectTo(t, 0), await connectTo(t, 0), gated()];
  await server.serve('close', gate.responder, { concurrency: 3 });
  const replies = range(10).map(async (it) => (await caller.request('close', it, PATIENT)).json());
  await until('three handlers', () => gate.calls >= 3);
  await assert.rejects(caller.request('none', '', PATIENT), { code: 'no_responders' }); // the node has all ten
  assert.equal(gate.calls, 3);
  const closed = server.close();
  gate.open();
  assert.deepEqual(await Promise.all(replies), range(10));
  await closed;
});

test('abandoned messages become a gap for others', LIMIT, async (t) => {
  const client = await connectTo(t, 0);
  const events = client.subscribe('left', { group: 'left' });
  await events.ready;
  await Promise.all(range(5).map((it) => client.publish('left', it)));
  await events[Symbol.asyncIterator]().next();
  const other = await collect(await connectTo(t, 1), 'left', { group: 'left' });
  await events[Symbol.asyncIterator]().return();
  await until('a gap', () => other.gaps.length > 0);
});

test('closing a member without a reader causes a gap', LIMIT, async (t) => {
  const member = (await connectTo(t, 0)).subscribe('unread', { group: 'unread' });
  await member.ready;
  const client = await connectTo(t, 0);
  await client.publish('unread', 1);
  await member[Symbol.asyncIterator]().next();
  const other = await collect(client, 'unread', { group: 'unread' });
  await member.close();
  await until('a gap', () => other.gaps.length > 0);
});

for (const way of ['break', 'early', 'close', 'outside', 'unread']) {
  test(`drained loop reports only unhandled messages: ${way}`, LIMIT, async (t) => {
    const [other, client, topic] = [await connectTo(t, 0), await connectTo(t, 0), `retire:${way}`];
    const orders = client.subscribe(topic, { group: way });
    await orders.ready;
    for (const it of range(way === 'unread' ? 2 : 1)) await other.publish(topic, it, { confirm: 'cluster' });
    let successor, closed;
    for await (const order of orders) {
      successor = await collect(other, order.topic, { group: way });
      const drained = orders.drain();
      if (way !== 'early') await drained;
      if (way === 'close') await client.close();
      else if (way === 'outside') {
        closed = client.close();
        for (const it of range(20)) await client.publish('t', it);
      } else break;
    }
    await (closed ?? client.close());
    if (way === 'unread') await until('a gap', () => successor.gaps.shift());
    await other.publish(topic, 7, { confirm: 'cluster' });
    await Promise.all([successor.member.drain(), successor.ended]);
    assert.deepEqual([successor.numbers, successor.gaps], [[7], []]);
  });
}

test('serve refuses a pattern', LIMIT, async (t) => {
  const client = await connectTo(t, 0);
  for (const topic of ['users.*', 'users.?', 'users.[ab]']) {
    await assert.rejects(client.serve(topic, () => {}), { code: 'invalid', message: /once for each topic/ });
  }
});
