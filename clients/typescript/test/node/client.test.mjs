// Tests what the client does with three healthy nodes.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createConnection, createServer } from 'node:net';
import { after, before, test } from 'node:test';
import { connect } from 'waxwing-client';
import { startCluster, until } from '../nodes.mjs';

let cluster;
const clients = [];
before(async () => {
  cluster = await startCluster();
});
after(async () => {
  await Promise.all(clients.map((client) => client.close()));
  await cluster?.stop();
});

async function connectTo(node, options = {}) {
  const client = await connect(cluster.grpc[node], options);
  clients.push(client);
  return client;
}

/** Returns the next events of a loop. */
async function take(events, count) {
  const taken = [];
  const iterator = events[Symbol.asyncIterator]();
  while (taken.length < count) taken.push((await iterator.next()).value);
  return taken;
}

test('message reaches a subscriber of another node', async () => {
  const [publisher, subscriber] = [await connectTo(0), await connectTo(1)];
  const events = subscriber.subscribe('client:message');
  await events.ready;
  const options = { event: 'greeting', headers: { from: 'test' }, confirm: 'cluster' };
  const published = await publisher.publish('client:message', { text: 'hello' }, options);
  assert.equal(published.subscriptions, 1);
  const [message] = await take(events, 1);
  assert.deepEqual(message.json(), { text: 'hello' });
  assert.deepEqual(
    [message.topic, message.event, message.headers, message.id],
    ['client:message', 'greeting', { from: 'test' }, published.id],
  );
  assert.ok(Math.abs(Date.now() - message.time) < 60_000);
  for (const [data, text] of [
    ['text', 'text'],
    [Buffer.from('bytes'), 'bytes'],
    [[1, null], '[1,null]'],
    [0, '0'],
  ]) {
    await publisher.publish('client:message', data);
    assert.equal((await take(events, 1))[0].text, text);
  }
});

test('subscriptions of a client receive their own messages only', async () => {
  const client = await connectTo(0);
  const [one, same, all] = [
    client.subscribe('own:1'),
    client.subscribe(['own:1', 'own:2']),
    client.subscribe([], { patterns: ['own:*'] }),
  ];
  await Promise.all([one.ready, same.ready, all.ready]);
  const publish = async (...topics) => {
    for (const topic of topics) await client.publish(topic, topic);
  };
  await publish('own:3', 'own:2', 'own:1');
  const texts = async (events, count) => (await take(events, count)).map((message) => message?.text);
  assert.deepEqual(await texts(one, 1), ['own:1']);
  assert.deepEqual(await texts(same, 2), ['own:2', 'own:1']);
  assert.deepEqual(await texts(all, 3), ['own:3', 'own:2', 'own:1']);
  one.close();
  await publish('own:1', 'own:2');
  assert.deepEqual(await texts(same, 2), ['own:1', 'own:2']);
  assert.deepEqual(await texts(one, 1), [undefined], 'a closed subscription has ended');
});

test('leaving the loop ends the subscription on the nodes', async () => {
  const client = await connectTo(0);
  const events = client.subscribe('client:leave');
  await events.ready;
  await client.publish('client:leave', 'last');
  for await (const { text } of events) {
    assert.equal(text, 'last');
    break;
  }
  await until(
    'no client is subscribed',
    async () => (await client.publish('client:leave', 'x')).subscriptions === 0,
  );
});

test('since returns earlier and new messages once', async () => {
  const client = await connectTo(0);
  const other = await connectTo(1);
  const live = client.subscribe('history:since');
  await live.ready;
  for (let at = 0; at < 80; at += 1) await other.publish('history:since', `${at}`);
  const late = client.subscribe('history:since', { since: 70 });
  const seen = (await take(late, 1)).map(({ text }) => text);
  for (let at = 80; at < 90; at += 1) await other.publish('history:since', `${at}`);
  seen.push(...(await take(late, 79)).map(({ text }) => text));
  assert.deepEqual(
    seen,
    Array.from({ length: 80 }, (_, at) => `${at + 10}`),
  );
  const rest = client.subscribe('history:since', { since: late.position('history:since') });
  await other.publish('history:since', 'new');
  assert.deepEqual(
    (await take(rest, 1)).map(({ text }) => text),
    ['new'],
  );
  assert.equal((await take(live, 90)).at(-1).text, '89');
});

test('since without history is a gap', async () => {
  const client = await connectTo(0);
  const events = client.subscribe('client:plain', { since: '5m' });
  const [gap] = await take(events, 1);
  assert.deepEqual(gap, { type: 'gap', topics: ['client:plain'], reason: 'no_history' });
  await client.publish('client:plain', 'new');
  assert.equal((await take(events, 1))[0].text, 'new');
});

test('slow subscriber does not delay other calls, and receives a gap', async () => {
  const [client, publisher] = [await connectTo(0), await connectTo(0)];
  const slow = client.subscribe('client:slow');
  await slow.ready;
  const count = 12_000;
  for (let at = 0; at < count; at += 1000) {
    await Promise.all(Array.from({ length: 1000 }, (_, n) => publisher.publish('client:slow', `${at + n}`)));
  }
  await client.publish('client:slow', 'end');
  const events = await take(slow, 10_001);
  assert.equal(events[9999].text, '9999');
  assert.deepEqual([events[10_000].reason, events[10_000].missing], ['slow_subscriber', count + 1 - 10_000]);
});

test('people are shown while they are tracked', async () => {
  const [client, other] = [await connectTo(0), await connectTo(2)];
  const alice = await client.track('client:who', 'alice', { seat: 'w' }, { id: 'phone' });
  await client.track('client:who', 'alice', 'at the desk', { id: 'desk' });
  await client.track('client:who', 'bob');
  const people = await until('both are listed', async () => {
    const found = await other.who('client:who');
    return found.length === 2 && found[0].presences.length === 2 && found;
  });
  assert.deepEqual(
    people.map(({ key, presences }) => [key, presences.map(({ meta }) => meta)]),
    [
      ['alice', ['at the desk', { seat: 'w' }]],
      ['bob', [null]],
    ],
  );
  await alice.update({ seat: 'n' });
  await until('the change arrives', async () => {
    const [{ presences }] = await other.who('client:who');
    return presences.find(({ id }) => id === 'phone').meta.seat === 'n';
  });
  await alice.end();
  await client.close();
  await until('no client is left', async () => (await other.who('client:who')).length === 0);
});

test('room has messages and people in one loop', async () => {
  const [client, other] = [await connectTo(0), await connectTo(1)];
  const first = await client.join('client:room', 'alice', { seat: 'w' });
  assert.deepEqual(
    first.people.map(({ key }) => key),
    ['alice'],
  );
  const second = await other.join('client:room', 'bob');
  // A watcher that receives the join and the change together reports only the join.
  await until('both are there', () => first.people.length === 2 && second.people.length === 2);
  await second.publish('hello');
  await second.update('away');
  const events = [];
  for await (const event of first) {
    events.push(event.type === 'message' ? event.text : `${event.person.key} ${event.type}`);
    if (event.type === 'changed') await second.leave();
    if (event.type === 'left') break;
  }
  assert.deepEqual(events.sort(), ['bob changed', 'bob joined', 'bob left', 'hello']);
  const unlisted = await client.join('client:room');
  await assert.rejects(unlisted.update('x'), { code: 'not_tracked' });
  await until('the room is empty', async () => (await other.who('client:room')).length === 0);
});

test('error has the code of the node', async () => {
  const client = await connectTo(0);
  await assert.rejects(client.publish('', 'x'), { name: 'WaxwingError', code: 'topic_empty' });
  const events = client.subscribe(['client:error', 'x'.repeat(10_000)]);
  await assert.rejects(events.ready, { code: 'topic_too_long' });
  await assert.rejects(take(events, 1), { code: 'topic_too_long' });
  await until(
    'the valid topic has no subscription',
    async () => (await client.publish('client:error', 'x')).subscriptions === 0,
  );
});

test('closed client ends its loops and refuses calls', async () => {
  const client = await connectTo(0);
  const events = client.subscribe('client:close');
  await events.ready;
  const next = take(events, 1);
  await client.close();
  assert.deepEqual(await next, [undefined]);
  await assert.rejects(client.publish('client:close', 'x'), { code: 'closed' });
  await assert.rejects(client.who('client:close'), { code: 'closed' });
});

test('wrong call gets the right form', async () => {
  const client = await connectTo(0, { namespace: 'default' });
  for (const [call, message] of [
    [() => client.subscribe('a', 'b'), /subscribe\(\[topic/],
    [() => client.lease('a', 30), /a number.*ttl/],
    [() => client.remove('ann', 'a', 60), /refuseFor/],
    [() => client.track('a', 'ann', {}, 'phone'), /a string.*id/],
    [() => client.join('a', { since: 1 }), /topic, key, meta, options/],
    [() => client.publish('a', 1, { namespace: 'acme' }), /connect\({ namespace }\)/],
    [() => client.who('a', { namespace: 'acme' }), /connect\({ namespace }\)/],
  ]) {
    await assert.rejects(async () => call(), { code: 'invalid', message }, String(call));
  }
  const events = client.subscribe([], { patterns: 'one:*' });
  await events.ready;
  for (const topic of ['other:1', 'one:1']) await client.publish(topic, 1, { namespace: 'default' });
  assert.equal((await take(events, 1))[0].topic, 'one:1');
});

test('burst of small messages needs few frames', async (t) => {
  const sent = [];
  const proxy = createServer((socket) => {
    const [host, port] = cluster.grpc[0].split(':');
    const node = createConnection(Number(port), host).on('error', () => socket.destroy());
    socket.on('data', (bytes) => sent.push(bytes)).on('error', () => node.destroy());
    socket.pipe(node).pipe(socket);
  }).listen(0, '127.0.0.1');
  t.after(() => proxy.close());
  await once(proxy, 'listening');
  const client = await connect(`127.0.0.1:${proxy.address().port}`);
  for (let number = 0; number < 5000; number += 1) await client.publish('client:burst', 'x', { confirm: 'none' });
  await client.close();
  // The preface of HTTP/2 has 24 bytes, and the head of a frame has 9.
  const bytes = Buffer.concat(sent);
  let frames = 0;
  for (let at = 24; at + 9 <= bytes.length; at += 9 + bytes.readUIntBE(at, 3)) frames += 1;
  assert.ok(frames > 10 && frames < 1000, `${frames} frames`);
});

test('older handle changes a presence without ending it', async () => {
  const client = await connectTo(0);
  const track = () => client.track('client:handles', 'ann', {}, { id: 'tab' });
  const [old] = [await track(), await track()];
  await old.update({ typing: true });
  await old.end();
  assert.deepEqual((await client.who('client:handles'))[0].presences[0].meta, { typing: true });
});
