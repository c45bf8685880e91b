// Tests signed tokens and the handler for calls of the nodes, without a node.
import assert from 'node:assert/strict';
import { createHmac, generateKeyPairSync, verify } from 'node:crypto';
import { once } from 'node:events';
import { test } from 'node:test';
import express from 'express';
import { expressHandler, handler, literal, refuse, Routes, token } from 'waxwing-client';

const parse = (part) => JSON.parse(Buffer.from(part, 'base64url'));

test('token has the claims of its options', () => {
  const secret = 's'.repeat(32);
  const options = {
    secret: `${secret}\n`,
    issuer: 'app',
    user: 'ann',
    subscribe: 'room:*',
    kid: '2026',
    expires: 60,
  };
  const [header, payload, signature] = token({
    ...options,
    claims: { deny_subscribe: ['room:secret'] },
  }).split('.');
  assert.deepEqual(parse(header), { alg: 'HS256', typ: 'JWT', kid: '2026' });
  const { iat, exp, ...claims } = parse(payload);
  assert.equal(exp - iat, 60);
  assert.deepEqual(claims, {
    iss: 'app',
    aud: 'waxwing',
    sub: 'ann',
    subscribe: ['room:*'],
    deny_subscribe: ['room:secret'],
  });
  assert.equal(createHmac('sha256', secret).update(`${header}.${payload}`).digest('base64url'), signature);
});

test('literal escapes each wildcard', () => {
  assert.equal(literal('room:*?[a-z]\\ü'), 'room:\\*\\?\\[a-z\\]\\\\ü');
});

test('private key signs with EdDSA', () => {
  const { privateKey, publicKey } = generateKeyPairSync('ed25519');
  const pem = privateKey.export({ type: 'pkcs8', format: 'pem' });
  const [header, payload, signature] = token({ secret: pem, issuer: 'app' }).split('.');
  assert.equal(parse(header).alg, 'EdDSA');
  assert.ok(
    verify(null, Buffer.from(`${header}.${payload}`), publicKey, Buffer.from(signature, 'base64url')),
  );
});

test('invalid options are refused', () => {
  const rsa = generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey.export({
    type: 'pkcs8',
    format: 'pem',
  });
  for (const [options, expected] of [
    [{ secret: 'short' }, /less than 32 characters/],
    [{ secret: undefined }, /needs the secret/],
    [{ secret: rsa }, /no Ed25519 key/],
    [{ secret: '-----BEGIN' }, /can't be read/],
    [{ secret: 's'.repeat(32), info: globalThis }, /JSON can't hold/],
    [{ secret: 's'.repeat(32), expires: '1h' }, /number of seconds/],
    [{ secret: 's'.repeat(32), info: 'x'.repeat(9000) }, /at most 8192/],
  ]) {
    assert.throws(() => token({ issuer: 'app', ...options }), expected);
  }
});

const SECRET = 'whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw';
const KEY = Buffer.from(SECRET.slice(6), 'base64');
const now = () => Math.floor(Date.now() / 1000);

/** Returns a request as nodes send it. */
function signed(calls, { at = now(), key = KEY } = {}) {
  const body = JSON.stringify(calls);
  const signature = createHmac('sha256', key).update(`call_1.${at}.${body}`).digest('base64');
  const headers = {
    'webhook-id': 'call_1',
    'webhook-timestamp': `${at}`,
    'webhook-signature': `v1,${'A'.repeat(44)} v1,${signature}`,
  };
  return { method: 'POST', headers: { ...headers, 'content-type': 'application/json' }, body };
}

function decide({ type, user, event, payload }) {
  if (type === 'join' && user !== 'ann') return refuse('stranger', 'only ann may join');
  if (type === 'event') return { effects: [{ type: 'publish', event, payload: `${payload}` }] };
}

const cases = [
  [{ type: 'join', user: 'ann' }, {}],
  [
    { type: 'join', user: 'bob' },
    { status: 'error', response: { reason: 'stranger', message: 'only ann may join' } },
  ],
  [
    { type: 'event', event: 'say', data: 'aGk=' },
    { effects: [{ type: 'publish', event: 'say', payload: 'hi' }] },
  ],
  [
    [{ type: 'leave' }, { type: 'event', event: 'say', payload: 1 }],
    [{}, { effects: [{ type: 'publish', event: 'say', payload: '1' }] }],
  ],
];
const wrong = [{ at: now() - 400 }, { key: Buffer.from('other') }];

test('handler answers signed calls only', async () => {
  const handle = handler(SECRET, decide);
  const send = (...args) => handle(new Request('http://127.0.0.1/waxwing', signed(...args)));
  for (const [call, expected] of cases) {
    const response = await send(call);
    assert.deepEqual([response.status, await response.json()], [200, expected]);
  }
  for (const options of wrong) assert.equal((await send({ type: 'leave' }, options)).status, 401);
  assert.equal((await handle(new Request('http://127.0.0.1/', { method: 'POST', body: '{}' }))).status, 401);
  for (const [secret, reason] of [
    [undefined, /not set/],
    ['a secret', /begins with "whsec_"/],
  ]) {
    await assert.rejects(handler(secret, decide)(new Request('http://127.0.0.1/', signed({}))), reason);
  }
});

test('handlers refuse a request of more than 64 MiB', async (t) => {
  const long = { method: 'POST', body: new Uint8Array(65 << 20) };
  assert.equal((await handler(SECRET, decide)(new Request('http://127.0.0.1/', long))).status, 413);
  const server = express().post('/', expressHandler(SECRET, decide)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  // The connection may end before the sender reads the answer.
  fetch(`http://127.0.0.1:${server.address().port}/`, long).catch(() => {});
  const [, response] = await once(server, 'request');
  await once(response, 'finish');
  assert.equal(response.statusCode, 413);
});

test('failed call of a list is refused alone', async (t) => {
  const logged = t.mock.method(console, 'error', () => {});
  const handle = handler(SECRET, ({ payload }) => ({ response: { id: payload.big ? globalThis : payload.id } }));
  const send = (calls) => handle(new Request('http://127.0.0.1/waxwing', signed(calls)));
  const [good, throws, invalid] = [{ id: 1 }, null, { big: true }].map((payload) => ({ type: 'event', payload }));
  const answers = await (await send([throws, good, invalid])).json();
  assert.deepEqual(answers.map(({ response }) => response.reason ?? response.id), ['handler_failed', 1, 'handler_failed']);
  assert.equal(logged.mock.callCount(), 2);
  await assert.rejects(send([throws]), TypeError);
  await assert.rejects(send([good, { type: 'leave' }]), TypeError);
});

test('occupancy is confirmed unless its route fails', async () => {
  for (const [method, type, member] of [
    ['occupied', 'occupied'],
    ['vacated', 'vacated'],
    ['memberAdded', 'member_added', { user: 'ann' }],
    ['memberRemoved', 'member_removed', { user: 'ann' }],
  ]) {
    const [routes, seen] = [new Routes(), []];
    routes[method]('room:*', (call) => seen.push(call));
    routes[method]('fails', () => Promise.reject(new RangeError()));
    const call = (topic) => ({ id: '1', type, time: 5, namespace: 'shop', topic, epoch: 7, ...member });
    const send = (topic) => handler(SECRET, routes)(new Request('http://127.0.0.1/waxwing', signed(call(topic))));
    for (const topic of ['room:1', 'other']) assert.deepEqual(await (await send(topic)).json(), {});
    assert.deepEqual(seen, [call('room:1')]);
    await assert.rejects(send('fails'), RangeError);
    assert.throws(() => routes[method](() => {}), new RegExp(`routes.${method}`));
  }
});

test('Express handler answers signed calls only', async (t) => {
  const app = express();
  app.post('/waxwing', expressHandler(SECRET, decide));
  app.post(
    '/fails',
    expressHandler(SECRET, () => {
      throw new Error('failed');
    }),
  );
  app.post('/parsed', express.json(), expressHandler(SECRET, decide));
  app.use((error, _request, response, _next) => response.status(500).send(error.message));
  const server = app.listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  const send = (path, ...args) => fetch(`http://127.0.0.1:${server.address().port}${path}`, signed(...args));
  for (const [call, expected] of cases) {
    const response = await send('/waxwing', call);
    assert.deepEqual([response.status, await response.json()], [200, expected]);
  }
  for (const options of wrong) assert.equal((await send('/waxwing', { type: 'leave' }, options)).status, 401);
  assert.equal(await (await send('/fails', { type: 'leave' })).text(), 'failed');
  assert.match(await (await send('/parsed', { type: 'leave' })).text(), /before express.json\(\)/);
});
