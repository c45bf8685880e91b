// Tests calls that are written as in Python, or with unknown options. No node runs.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { handler, http, live, publish, refuse, Routes, token } from 'waxwing-client';

const NODE = 'http://127.0.0.1:1';
const answer = { keys: [], results: [{ id: '1' }], version: 0, messages: [], unconfirmed: [] };
const fetch = async () => Response.json(answer);
const waxwing = http(NODE, { app: '', fetch });
const issuer = { issuer: 'app', secret: 's'.repeat(32) };
const tx = { query: async () => [] };
const part = live('a', { render: () => '', events: { go: (it) => it.publish('a', { n: 1 }) } });

test('wrong call gets the right form', async () => {
  const cases = [
    [() => token('ann', { subscribe: 'a' }), /token\({ user: 'ann'/],
    [() => waxwing.token('ann', { subscribe: 'a' }), /token\({ user: 'ann'/],
    [() => waxwing.token(null, { subscribe: 'a' }), /token\({ user: 'ann'/],
    [() => http([NODE]), /a list.*\.\.\.addresses/],
    [() => http(new URL(NODE)), /no text/],
    [() => waxwing.publish('a', 1, 'said'), /a string.*event/],
    [() => waxwing.publishMany([['a', 1]]), /{ topic, data }/],
    [() => waxwing.publishMany([{ topic: 'a', data: 1, namespace: 'acme' }]), /no effect/],
    [() => publish(tx, 'a', { n: 1 }, { event: 'said' }), /topic, event, payload/],
    [async () => (await part.test()).send('go'), /topic, event, payload/],
    [() => refuse('busy', '', { retry: true }), /retry: true/],
    [() => handler(new Routes(), 'whsec_YQ=='), /handler\(secret, routes\)/],
  ];
  for (const [call, message] of cases) {
    await assert.rejects(async () => call(), { code: 'invalid', message }, String(call));
  }
});

test('unknown option causes one warning', async (context) => {
  const { mock } = context.mock.method(console, 'warn', () => {});
  const wrong = { tenant: 'acme' };
  const cases = [
    [() => token({ ...issuer, deny_subscribe: 'a' }), /'deny_subscribe' is unknown.*claims/],
    [() => http(NODE, { app: '', key_file: 'a' }), /'key_file' is unknown.*keyFile/],
    [() => waxwing.remove('ann', undefined, { refuse_for: 60 }), /refuseFor/],
    [() => waxwing.publishMany([{ topic: 'a', data: 1, namespace: 'default' }]), /no effect/],
    ...[
      ...['state', 'deleteState', 'who', 'count', 'history'].map((it) => () => waxwing[it]('a', wrong)),
      () => waxwing.publishMany([], wrong),
      () => waxwing.present('a', 'ann', {}, wrong),
      () => waxwing.absent('a', 'ann', wrong),
      () => publish(tx, 'a', 'said', {}, wrong),
      () => part.test('ann', {}, wrong),
    ].map((call) => [call, /'tenant' is unknown.*namespace/]),
  ];
  for (const [call, message] of cases) {
    mock.resetCalls();
    await call();
    await call();
    assert.equal(mock.callCount(), 1, String(call));
    assert.match(mock.calls[0].arguments[0], message);
  }
});

test('harmless options cause no warning', async (context) => {
  const { mock } = context.mock.method(console, 'warn', () => {});
  await waxwing.who('a', { other: undefined });
  const message = { topic: 'a', data: 1, id: 'old', namespace: 'acme' };
  assert.deepEqual(await waxwing.publishMany([message], { namespace: 'acme' }), [{ id: '1' }]);
  const claims = Buffer.from(token({ ...issuer, user: 7 }).split('.')[1], 'base64url');
  assert.equal(JSON.parse(claims).sub, '7');
  assert.equal(mock.callCount(), 0);
});
