// Tests the current tenant: where a call of a node sets it, and which methods read it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { followTenant, handler, http, live, liveHandler, publish, Routes, send, stateful } from 'waxwing-client';
import { inNamespace } from '../../dist/esm/call-namespace.js';
import { signed } from '../live/calls.mjs';
import { VECTORS } from '../nodes.mjs';

process.env.WAXWING_APP = VECTORS.without_tls;

const JOBS = [{ queue: 'q', kind: 'k' }];
/** The arguments of each method, up to its options. */
const CALLS = {
  absent: ['t', 'ann'],
  addToBatch: [1, JOBS],
  batch: [1],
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

async function namespaceOf(name, options = {}, settings = {}) {
  let namespace;
  const fetch = async (_, { headers }) => {
    namespace = headers['waxwing-namespace'];
    return Response.json({ error: { code: 'forbidden', message: 'no', hint: '' } }, { status: 403 });
  };
  const client = http({ fetch, ...settings });
  if (name === 'token') return JSON.parse(Buffer.from(client.token(options).split('.')[1], 'base64url')).namespace;
  await assert.rejects(client[name](...CALLS[name], options), { code: 'forbidden' }, name);
  return namespace;
}

// The order of the tests counts, because `followTenant` can't be undone.
test('without followTenant, a publish keeps the default and warns once', async (t) => {
  const warn = t.mock.method(console, 'warn', () => {});
  const names = () => Promise.all(['enqueue', 'publish', 'count'].map((name) => namespaceOf(name)));
  assert.deepEqual(await inNamespace('acme', names, true), ['acme', undefined, undefined]);
  assert.deepEqual(warn.mock.calls.map(({ arguments: [text] }) => text.includes('followTenant()')), [true]);
});

test('each method follows the tenant', async () => {
  followTenant();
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
