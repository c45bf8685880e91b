// Tests the current tenant: where a call of a node sets it, and which methods read it.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { capturePieces, connect, handler, http, live, liveHandler, output, publish, Routes } from 'waxwing-client';
import { send, startWork, stateful } from 'waxwing-client';
import { inNamespace } from '../../dist/esm/call-namespace.js';
import { answerOf, serve, signed } from '../live/calls.mjs';
import { startApp, startCluster, until, VECTORS } from '../nodes.mjs';

process.env.WAXWING_APP = VECTORS.without_tls;

const JOBS = [{ queue: 'q', kind: 'k' }];
/** The arguments of each method, up to its options. */
const CALLS = {
  absent: ['t', 'ann'],
  addToBatch: [1, JOBS],
  batch: [1],
  cancelJob: [1],
  count: ['t'],
  deleteState: ['t'],
  enqueue: ['q', 'k', {}],
  enqueueBatch: [JOBS],
  history: ['t'],
  job: [1],
  present: ['t', 'ann', {}],
  publish: ['t', 1],
  publishMany: [[{ topic: 't', data: 1 }]],
  remove: ['ann', 't'],
  send: ['t', 'e', {}],
  state: ['t'],
  who: ['t'],
};
/** The members that an application doesn't call, or that send nothing. */
const OTHERS = 'constructor endpoints nodeCount pagesUrl pagesUrls progress store tenantOf tenantOfJobs work';

async function namespaceOf(name, options = {}, settings = {}, create = http) {
  let namespace;
  const fetch = async (_, { headers }) => {
    namespace = headers['waxwing-namespace'];
    return Response.json({ error: { code: 'forbidden', message: 'no', hint: '' } }, { status: 403 });
  };
  const client = create({ fetch, ...settings });
  if (name === 'token') return JSON.parse(Buffer.from(client.token(options).split('.')[1], 'base64url')).namespace;
  await assert.rejects(client[name](...CALLS[name], options), { code: 'forbidden' }, name);
  return namespace;
}

test('each method follows the tenant', async () => {
  const members = Object.getOwnPropertyNames(Object.getPrototypeOf(http()));
  for (const name of members.filter((it) => !OTHERS.split(' ').includes(it))) {
    assert.equal(await namespaceOf(name), undefined, name);
    const all = () =>
      Promise.all([
        namespaceOf(name),
        namespaceOf(name, { namespace: 'named' }),
        namespaceOf(name, {}, { namespace: 'own' }),
        namespaceOf(name, {}, { key: 'wx_abcdefghij_secret' }),
      ]);
    assert.deepEqual(await inNamespace('acme', all), ['acme', 'named', 'own', undefined], name);
  }
  assert.equal(await inNamespace('default', () => namespaceOf('publish')), 'default');
  const namespaces = [];
  const tx = { query: async (_, values) => (namespaces.push(values.at(-1)), { rows: [{ id: 1 }] }) };
  await inNamespace('acme', () => Promise.all([publish(tx, 't', 'e'), send(tx, 't', 'e')]));
  assert.deepEqual(namespaces, ['acme', 'acme']);
});

test('each call of a node runs for its tenant', async () => {
  const seen = [];
  const note = async () => void seen.push(await namespaceOf('publish'));
  const part = live('part', { render: async () => (await note(), '') });
  const topic = stateful('game:*', { state: {}, events: { move: note } });
  const all = liveHandler(part, topic, new Routes().join('*', note).job('q', 'k', note));
  const calls = [
    [handler(note), { type: 'join', topic: 'room' }],
    [all, { type: 'join', topic: 'room' }],
    [all, { type: 'job', queue: 'q', kind: 'k', attempt: 1 }],
    [all, { type: 'live_render', name: 'part', args: {}, state: {} }],
    [all, { type: 'event', event: 'move', topic: 'game:1', version: 0, state: null }],
  ];
  for (const [answer, call] of calls) {
    const request = signed({ id: 'job_1', time: 1, namespace: 'acme', ...call });
    await answer(new Request('http://localhost/', { method: 'POST', ...request }));
  }
  assert.deepEqual(seen, calls.map(() => 'acme'));
});

test('job enqueues in its tenant with any key', async () => {
  const enqueue = () => namespaceOf('enqueue', {}, { key: 'wx_abcdefghij_secret' });
  assert.equal(await inNamespace('acme', enqueue, true), 'acme');
  assert.equal(await inNamespace('default', enqueue, true), undefined);
});

test('both builds of the package share the tenant', async () => {
  const other = createRequire(import.meta.url)('waxwing-client');
  assert.equal(await inNamespace('acme', () => namespaceOf('publish', {}, {}, other.http)), 'acme');
});

test("listener of a job's signal has its tenant", async () => {
  let seen;
  const routes = new Routes().job('q', 'k', ({ signal }) => {
    signal.addEventListener('abort', () => (seen = namespaceOf('publish')));
    return once(signal, 'abort');
  });
  await answerOf({ type: 'job', id: 'job_1', namespace: 'acme', queue: 'q', kind: 'k', timeout: 0.01 }, routes);
  assert.equal(await seen, 'acme');
});

test('next request of a connection has no tenant', async (t) => {
  const note = async () => ({ response: { namespace: await namespaceOf('publish') } });
  const [route, sockets] = [liveHandler(note), new Set()];
  const url = await serve(t, (incoming, response) => {
    sockets.add(incoming.socket);
    if (incoming.method === 'POST') route(incoming, response);
    else void note().then((it) => response.end(JSON.stringify(it)));
  });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const seen = [];
  for (const namespace of ['acme', undefined, 'other', undefined]) {
    const { body, ...options } = namespace ? signed({ type: 'join', topic: 'room', namespace }) : {};
    const [response] = await once(request(url, { agent, ...options }).end(body), 'response');
    seen.push(JSON.parse((await response.toArray()).join('')).response.namespace);
  }
  assert.deepEqual([seen, sockets.size], [['acme', undefined, 'other', undefined], 1]);
});

test("work without a tenant keeps the app's default", async (t) => {
  t.mock.method(console, 'warn', () => {});
  t.mock.method(globalThis, 'fetch', async () => {
    return Response.json({ error: { code: 'no_database', message: 'no', hint: '' } }, { status: 409 });
  });
  let ran;
  const routes = new Routes().job('q', 'k', () => void ran(namespaceOf('publish')));
  const starts = [
    () => startWork(routes, 'q', 'k'),
    () => capturePieces(() => startWork(routes, 'q', 'k')),
  ];
  const tenantOf = (start) => new Promise((resolve, reject) => ((ran = resolve), start().catch(reject)));
  for (const start of starts) {
    assert.deepEqual([await inNamespace('acme', () => tenantOf(start)), await tenantOf(start)], ['acme', undefined]);
  }
  assert.equal(await tenantOf(() => routes.testJob('q', 'k')), undefined);
  assert.equal(await tenantOf(() => routes.testJob('q', 'k', {}, { namespace: 'acme' })), 'acme');
});

test('output keeps its namespace when a tenant writes', async (t) => {
  const seen = [];
  let onPiece;
  t.mock.method(globalThis, 'fetch', async (_, { headers }) => {
    seen.push(headers['waxwing-namespace']);
    onPiece?.();
    return Response.json({ id: '1' });
  });
  await output('lv:log', {}, async (out) => {
    await setImmediate(); // the first piece has left
    inNamespace('acme', () => out.text('a'));
    await new Promise((resolve) => (onPiece = resolve));
  });
  assert.deepEqual(seen, [undefined, undefined, undefined]);
});

test("gRPC callbacks use their session's tenant", async (t) => {
  const cluster = await startCluster({ nodes: 1 });
  t.after(() => cluster.stop());
  for (const namespace of [undefined, 'own']) {
    const seen = [];
    const note = () => void seen.push(namespaceOf('publish'));
    // The first user of a shared client creates it.
    const client = await inNamespace('acme', () => connect(cluster.grpc[0], { app: '', namespace, onWarning: note }));
    await inNamespace('default', () =>
      client.serve('ask', () => {
        note();
        throw new Error('causes a warning');
      }),
    );
    await client.request('ask').catch(() => {});
    await client.close();
    assert.deepEqual(await Promise.all(seen), [namespace, namespace]);
  }
});

/** The arguments of each method of the gRPC client that sends or reads data. */
const SESSION_CALLS = {
  join: ['t'],
  lease: ['l'],
  publish: ['t', 1],
  remove: ['ann'],
  request: ['t'],
  serve: ['t', String],
  subscribe: ['t'],
  track: ['t', 'ann'],
  who: ['t'],
};
const SESSION_OTHERS =
  'constructor check checkNamespace close flush isConnected newMember newSubscription newTracked';

test('shared gRPC client refuses another tenant', async (t) => {
  const cluster = await startApp('[[app]]\nname = "shop"\nnamespaces = ["main", "acme"]\n');
  t.after(() => cluster.stop());
  const client = await connect({ app: cluster.variable });
  t.after(() => client.close());
  const room = await client.join('room', 'ann');
  const members = Object.getOwnPropertyNames(Object.getPrototypeOf(client));
  const calls = members
    .filter((name) => !SESSION_OTHERS.split(' ').includes(name))
    .map((name) => () => client[name](...SESSION_CALLS[name]));
  calls.push(() => client.publish('t', 1, { confirm: 'none' }), () => room.publish(1), () => room.update(1));
  await inNamespace('acme', async () => {
    const refusal = { code: 'invalid', message: /acme.*main.*connect\(\{ namespace/s };
    for (const call of calls) await assert.rejects(async () => call(), refusal);
    await client.flush();
    await room.leave();
  });
  await inNamespace('main', () => client.publish('t', 1));
});

test('gRPC client keeps its own namespace or key', async (t) => {
  const [plain, secure] = await Promise.all([startCluster({ nodes: 1 }), startCluster({ nodes: 1, isSecure: true })]);
  t.after(() => Promise.all([plain.stop(), secure.stop()]));
  t.mock.method(console, 'warn', () => {});
  const rows = [
    [plain, { namespace: 'default' }],
    [plain, {}, { namespace: 'default' }],
    [secure, { ca: secure.ca, keyFile: secure.keyFile }],
  ];
  for (const [cluster, settings, options] of rows) {
    const client = await connect(cluster.grpc[0], { app: '', ...settings });
    await inNamespace('acme', () => client.join('t', 'ann', {}, options)).finally(() => client.close());
  }
});

test('gRPC client restores a tenant session', async (t) => {
  const cluster = await startCluster({ nodes: 2 });
  t.after(() => cluster.stop());
  const client = await inNamespace('acme', () => connect(...cluster.grpc, { app: '' }));
  t.after(() => client.close());
  const room = await client.join('room', 'ann');
  await cluster.nodes[0].kill();
  await until('a publish succeeds', () => room.publish('again').catch(() => false));
  for await (const event of room) {
    if (event.text !== 'again') continue;
    assert.deepEqual((await client.who('room')).map(({ key }) => key), ['ann']);
    return assert.rejects(inNamespace('acme', () => room.publish('leak')), { code: 'invalid' });
  }
  assert.fail('the room has ended');
});
