import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { after, before, test } from 'node:test';
import { connect } from 'waxwing-client/browser';
import { startCluster, until, unusedAddress, within } from '../nodes.mjs';
import { BlockedWebSocket, enter, page, tokenOf } from './pages.mjs';

let cluster;
before(async () => {
  cluster = await startCluster({ nodes: 1 });
});
after(() => cluster?.stop());

const topicOf = () => `room:${randomUUID()}`;

test('refusals contain the next step', async (context) => {
  const cases = [
    [{ token: undefined }, 'unauthenticated', /requires a key .*option `token`/],
    [{ token: tokenOf('ann', 3600, { subscribe: ['other'] }) }, 'forbidden', /may not subscribe .*rights in the token/],
    [{ token: tokenOf('ann', -10) }, 'token_expired', /expired .*must return a new token/],
  ];
  await Promise.all(cases.map(async ([options, code, text]) => {
    const ann = page(cluster.web[0], 'ann', options);
    context.after(() => ann.close());
    const topic = topicOf();
    ann.join(topic);
    const error = await until(`the refusal ${code}`, () => ann.problems[0]);
    assert.deepEqual([error.code, error.topic], [code, topic]);
    assert.match(error.message, text);
  }));
});

test('topic that no client can join ends the room', async (context) => {
  const ann = page(cluster.web[0], 'ann');
  context.after(() => ann.close());
  const room = ann.join('x'.repeat(2000));
  await until('the room has ended', () => room.state === 'left');
  assert.deepEqual(ann.problems.map(({ code }) => code), ['topic_too_long']);
});

test('event without a rule is refused', async (context) => {
  const secured = await startCluster({ nodes: 1, isSecure: true });
  context.after(() => secured.stop());
  const [node] = secured.nodes;
  await node.run('namespace', 'create', 'default');
  await node.run('namespace', 'rule', 'default', 'room:*', '--client-events', 'typing');
  const token = (await node.run('--output', 'table', 'key', 'create', '--subscribe', '*')).trim();
  const ann = page(secured.web[0], 'ann', { token });
  context.after(() => ann.close());
  const room = await enter(ann, topicOf());
  await room.send('typing', {});
  await assert.rejects(room.send('chat', {}), { code: 'event_not_allowed', message: /--client-events/ });
});

test('missing node is reported within 5 seconds', async (context) => {
  // A server that accepts connections, and never answers.
  const silent = createServer().listen(0, '127.0.0.1');
  await once(silent, 'listening');
  context.after(() => silent.close());
  const cases = [
    [await unusedAddress(), 'no_node', /no node answers at ws:\/\/.*waxwing dev/],
    [`127.0.0.1:${silent.address().port}`, 'no_node', /no node answers/],
    [cluster.nodes[0].http, 'wrong_port', /port for browsers/],
    [cluster.nodes[0].redis, 'no_node', /no node answers/],
    // Another program may use this port.
    ['127.0.0.1:7402', 'wrong_port', /the HTTP API .*7404/, { transport: BlockedWebSocket }],
  ];
  await Promise.all(cases.map(async ([address, code, text, options]) => {
    const ann = page(address, 'ann', options);
    context.after(() => ann.close());
    const sent = assert.rejects(ann.join(topicOf()).send('move', {}), { code: 'not_joined', message: text });
    const error = await within(5, until(`the error for ${address}`, () => ann.problems[0]));
    assert.equal(error.code, code);
    assert.match(error.message, text);
    await sent;
    assert.equal(ann.problems.length, 1, 'an outage is reported once');
  }));
});

test('invalid address is refused at once', () => {
  for (const address of [undefined, { token: 't' }, [], ['ws://a', 7], '', 'localhost:7404', 'ftp://localhost', 'ws://a b']) {
    assert.throws(() => connect(address), { code: 'invalid', message: /use one such as wss:/ }, String(address));
  }
  assert.throws(() => connect('app=shop,pages=https://a,secret=hidden'), ({ message }) => !message.includes('hidden'));
});

test('address may have another scheme and path', async (context) => {
  const { web: [address] } = cluster;
  for (const url of [`http://${address}`, `ws://${address}/socket`, `ws://${address}/app/websocket`]) {
    const ann = page(url, 'ann');
    context.after(() => ann.close());
    await enter(ann, topicOf());
  }
});

test('wrong options cause warnings', (context) => {
  const { mock } = context.mock.method(console, 'warn', () => {});
  const ann = page(cluster.web[0], 'ann', { namespace: 'acme' });
  context.after(() => ann.close());
  ann.join(topicOf(), 'ann');
  const warnings = mock.calls.map((call) => call.arguments[0]).join();
  assert.match(warnings, /'namespace' is unknown.*token.*a string.*presence/);
});
