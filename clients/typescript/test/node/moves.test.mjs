// Tests moves of streams and presences. The tests add the GoAway of a rebalance
// to the streams, and so choose the target.
import assert from 'node:assert/strict';
import { hostname } from 'node:os';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'waxwing-client';
import { Attachment } from '../../dist/esm/node/attachment.js';
import { NEXT_ADDRESS } from '../../dist/esm/node/dial.js';
import { startCluster, unusedAddress, until } from '../nodes.mjs';

const LIMIT = { timeout: 60_000 };

let cluster;
before(async () => {
  cluster = await startCluster();
});
after(() => cluster?.stop());

/** Connects a client with all three kinds of streams to the first node. */
async function start(t, options = {}) {
  const [greeted, hellos] = [[], []];
  const { send } = Attachment.prototype;
  t.mock.method(Attachment.prototype, 'send', function (request) {
    if (request.hello && greeted.push(this)) hellos.push(request.hello);
    send.call(this, request);
  });
  const client = await connect(cluster.grpc[0], { onWarning: assert.fail, ...options });
  t.after(() => client.close());
  await client.serve(t.name, ({ text }) => text);
  const echo = async (text) => assert.equal((await client.request(t.name, text, { timeout: 30 })).text, text);
  await echo('first');
  const open = () => greeted.filter((it) => !it.hasEnded);
  /** Returns the addresses of the streams that replace these. */
  const move = async (streams, target) => {
    const others = open().filter((it) => !streams.includes(it));
    streams.forEach((it) => it.receive({ goAway: { reason: 'rebalance', endpoints: [target] } }));
    await until('the old streams end', () => streams.every((it) => it.hasEnded));
    return open().filter((it) => !others.includes(it)).map(({ address }) => address);
  };
  return { client, hellos, echo, open, move };
}

for (const [name, expected] of [[undefined, `moves.test@${hostname()}`], ['billing', 'billing']]) {
  test(`all hellos have can_move and name ${name}`, LIMIT, async (t) => {
    const { hellos } = await start(t, { name });
    assert.deepEqual(hellos.map((it) => [it.name, it.canMove]), Array(3).fill([expected, true]));
  });
}

test('each stream moves to its target and back', LIMIT, async (t) => {
  const { client, echo, open, move } = await start(t);
  const [[session, member, calls], [a, b, c]] = [open(), cluster.grpc];
  assert.deepEqual(await move([member], b), [b]);
  assert.deepEqual(await move([calls], c), [c]);
  assert.deepEqual(await move([session], c), [c]);
  await echo('apart');
  assert.deepEqual(await move(open(), a), [a, a, a]);
  await echo('back');
  // The first node may learn late that the others are ready.
  await until('the client knows all nodes', () => [a, b, c].every((it) => client.session.addresses().includes(it)));
});

test('slow target is preferred to other nodes', LIMIT, async (t) => {
  const { open, move } = await start(t);
  const [{ connect }, target] = [Attachment.prototype, cluster.grpc[1]];
  t.mock.method(Attachment.prototype, 'connect', async function () {
    if (this.address === target) await sleep(2000 * NEXT_ADDRESS); // the latency of the target
    return connect.call(this);
  });
  assert.deepEqual(await move(open(), target), [target, target, target]);
});

test('unreachable target loses nothing', LIMIT, async (t) => {
  const changes = [];
  const { client, echo, open, move } = await start(t, { onConnection: ({ type }) => changes.push(type) });
  const room = await client.join('room', 'ann');
  let [sent, isMoving] = [0, true];
  const moved = move(open(), await unusedAddress()).finally(() => (isMoving = false));
  while (isMoving) await Promise.all([room.publish(`${sent++}`), echo('during')]);
  // The client knows the other nodes only from the welcome.
  assert.equal((await moved).filter((address) => address !== cluster.grpc[0]).length, 3);
  await room.publish('end');
  const seen = [];
  for await (const { type, text } of room) if (text === 'end' || !seen.push(text ?? type)) break;
  assert.deepEqual(seen, Array.from({ length: sent }, (_, at) => `${at}`));
  assert.deepEqual(changes, ['moved']);
});

test('room keeps its presence for the linger', LIMIT, async (t) => {
  const { client } = await start(t);
  const [watcher, ann, bob] = await Promise.all([undefined, 'ann', 'bob'].map((key) => client.join('linger', key)));
  await until('both are listed', () => watcher.people.length === 2);
  await ann.leave(60);
  await bob.leave();
  await until('bob has left', () => watcher.people.every(({ key }) => key !== 'bob'));
  assert.deepEqual(watcher.people.map(({ key }) => key), ['ann']);
});

test('connection events arrive in order', LIMIT, async (t) => {
  const [events, warnings] = [[], []];
  const onConnection = ({ type, node, error }) => {
    events.push([type, node, error?.name, client.isConnected]);
    throw new Error('the client survives this');
  };
  const { client, open, move } = await start(t, { onConnection, onWarning: (text) => warnings.push(text) });
  assert.equal(client.isConnected, true);
  await move([open()[0]], cluster.grpc[1]);
  await cluster.nodes[1].kill();
  await until('three events', () => events.length === 3);
  await client.close();
  assert.deepEqual(events, [
    ['moved', 'b', undefined, true],
    ['disconnected', 'b', 'WaxwingError', false],
    ['reconnected', events[2][1] === 'a' ? 'a' : 'c', undefined, true],
  ]);
  assert.equal(client.isConnected, false);
  assert.match(warnings[0], /onConnection has failed: the client survives/);
});
