// Tests what the client does while nodes are restarted or killed.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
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

/** Connects to the given nodes first. The client learns the addresses of the others. */
async function connectTo(numbers, options = {}) {
  const warnings = [];
  const onWarning = (text) => warnings.push(text);
  const client = await connect(...numbers.map((at) => cluster.grpc[at]), { onWarning, ...options });
  clients.push(client);
  return { client, warnings };
}

/** Publishes numbers until `stop`, which returns how many there were. */
function publishNumbers(client, topic) {
  let isStopped = false;
  const run = async () => {
    let number = 0;
    for (; !isStopped; number += 1) {
      await client.publish(topic, `${number}`, { confirm: 'cluster' });
      await sleep(20); // the nodes keep 100 messages
    }
    return number;
  };
  const running = run();
  running.catch(() => {}); // `stop` reports the error
  return {
    stop: () => {
      isStopped = true;
      return running;
    },
  };
}

/** Collects the events of a loop in the background. */
function collect(events) {
  const collected = { numbers: [], gaps: [] };
  const run = async () => {
    for await (const event of events) {
      if (event.type === 'gap') collected.gaps.push(event);
      else collected.numbers.push(Number(event.text));
    }
  };
  void run();
  return collected;
}

const upTo = (count) => Array.from({ length: count }, (_, at) => at);
const sorted = (numbers) => [...numbers].sort((a, b) => a - b);

test('rolling restart loses and repeats no message', { timeout: 120_000 }, async () => {
  const [publisher, subscriber] = [await connectTo([0]), await connectTo([1])];
  const collected = ['history:rolling', 'reconnect:rolling'].map((topic) => {
    const events = subscriber.client.subscribe(topic);
    return { topic, events, result: collect(events) };
  });
  await Promise.all(collected.map(({ events }) => events.ready));
  const publishing = collected.map(({ topic }) => publishNumbers(publisher.client, topic));
  for (const node of cluster.nodes) await node.restart();
  const counts = await Promise.all(publishing.map(({ stop }) => stop()));
  for (const [at, { topic, result }] of collected.entries()) {
    await until(
      () => `${topic}: ${result.numbers.length} of ${counts[at]}`,
      () => result.numbers.length >= counts[at],
    );
    assert.deepEqual(sorted(result.numbers), upTo(counts[at]), topic);
    assert.deepEqual(result.gaps, [], topic);
  }
  assert.deepEqual([publisher.warnings, subscriber.warnings], [[], []]);
});

test('killed node loses no message with history', { timeout: 60_000 }, async (t) => {
  const [publisher, subscriber] = [await connectTo([0]), await connectTo([1])];
  const [kept, plain] = ['history:killed', 'reconnect:killed'].map((topic) =>
    subscriber.client.subscribe(topic),
  );
  const [keptResult, plainResult] = [collect(kept), collect(plain)];
  await Promise.all([kept.ready, plain.ready]);
  const publishing = publishNumbers(publisher.client, 'history:killed');
  await until('messages arrive', () => keptResult.numbers.length > 10);
  const watcher = await connectTo([2]);
  await subscriber.client.track('reconnect:killed', 'alice');
  for (const { client } of [publisher, watcher])
    await until('the other nodes list alice', async () => (await client.who('reconnect:killed')).length === 1);
  const room = await watcher.client.join('reconnect:killed');
  assert.equal(room.people.length, 1);
  await cluster.nodes[1].kill();
  t.after(() => cluster.nodes[1].start());
  await until('the client reports a possible loss', () => plainResult.gaps.length > 0);
  // The nodes may report the death of the node, too.
  assert.ok(plainResult.gaps.some(({ reason }) => reason === 'reconnected'));
  assert.ok(plainResult.gaps.every(({ topics: [topic] }) => topic === 'reconnect:killed'));
  const count = await publishing.stop();
  await until('the others arrive', () => keptResult.numbers.length >= count);
  assert.deepEqual(sorted(keptResult.numbers), upTo(count));
  assert.deepEqual(keptResult.gaps, []);
  await watcher.client.publish('reconnect:killed', 'end');
  for await (const event of room) {
    assert.ok(['message', 'gap'].includes(event.type), `nobody left: ${JSON.stringify(event)}`);
    if (event.text === 'end') break;
  }
});

test('lease is kept when a node is killed', { timeout: 60_000 }, async (t) => {
  // New nodes, because one that was killed needs some time until it votes again.
  const { nodes, grpc, stop } = await startCluster();
  t.after(stop);
  await until('all nodes vote, so that two are a majority', async () => {
    const { members } = JSON.parse(await nodes[0].run('-o', 'json', 'control', 'status'));
    return members.filter(({ role }) => role === 'voter' || role === 'leader').length === nodes.length;
  });
  const client = await connect(grpc[0]);
  t.after(() => client.close());
  const lease = await client.lease('reconnect:lease', { ttl: 8 });
  await nodes[0].kill();
  const end = Date.now() + 9000;
  await until('the first ttl is over', () => lease.lost || Date.now() > end);
  assert.ok(!lease.lost && !lease.signal.aborted);
});

test('long interruption is reported, and ends by itself', { timeout: 90_000 }, async () => {
  const { client, warnings } = await connectTo([0, 1, 2], { timeout: 1 });
  const events = client.subscribe('history:away');
  await events.ready;
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  await assert.rejects(client.publish('history:away', 'x'), (error) =>
    ['no_node', 'outcome_unknown'].includes(error.code),
  );
  await assert.rejects(client.publish('history:away', 'x'), { code: 'no_node' });
  await until('a warning', () => warnings.length > 0, 10);
  assert.match(warnings[0], /^no connection for 5 s.*connection refused/s);
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await until('another warning', () => warnings.length > 1);
  assert.match(warnings[1], /^connected again/);
  await client.publish('history:away', 'back');
  const seen = [];
  for await (const event of events) {
    seen.push(event.text ?? event.reason);
    if (event.text === 'back') break;
  }
  const [gap, ...rest] = seen;
  assert.ok(['unknown_start', 'no_answer'].includes(gap), `the nodes have lost the history: ${gap}`);
  assert.deepEqual(rest, ['back']);
});
