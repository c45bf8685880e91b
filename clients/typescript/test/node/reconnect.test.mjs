// Tests the errors and warnings of an outage. scripts/checks/contract.py has the other cases.
import assert from 'node:assert/strict';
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

/** Connects to the given nodes first. The client learns the addresses of the others. */
async function connectTo(numbers, options = {}) {
  const warnings = [];
  const onWarning = (text) => warnings.push(text);
  const client = await connect(...numbers.map((at) => cluster.grpc[at]), { onWarning, ...options });
  clients.push(client);
  return { client, warnings };
}

test('long interruption is reported, and ends by itself', { timeout: 90_000 }, async () => {
  const { client, warnings } = await connectTo([0, 1, 2], { timeout: 1 });
  // Only the publishes during the outage have the short timeout.
  client.settings.timeout = 20;
  const events = client.subscribe('history:away');
  const matching = client.subscribe([], { patterns: ['history:*'] });
  await Promise.all([events.ready, matching.ready]);
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  client.settings.timeout = 1;
  await assert.rejects(client.publish('history:away', 'x'), (error) =>
    ['no_node', 'outcome_unknown'].includes(error.code),
  );
  await assert.rejects(client.publish('history:away', 'x'), { code: 'no_node' });
  client.settings.timeout = 20;
  await until('a warning', () => warnings.length > 0);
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
  const gaps = {};
  for await (const event of matching) {
    if (event.text === 'back') break;
    gaps[event.topics] = event.reason;
  }
  // The node answers for the topic and for the pattern in any order.
  assert.deepEqual(gaps, { 'history:*': 'reconnected', 'history:away': gap });
});
