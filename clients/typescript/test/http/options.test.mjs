// Tests calls that are written as in Python, or with unknown options. No node runs.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { handler, http, live, liveScript, publish, refuse, Routes, token } from 'waxwing-client';

const NODE = 'http://127.0.0.1:1';
const fetch = async () => Response.json({ keys: 3, results: [{ id: '1' }] });
const waxwing = http(NODE, { app: '', fetch });
const issuer = { issuer: 'app', secret: 's'.repeat(32) };

test('wrong call gets the right form', async () => {
  const tx = { query: async () => [] };
  const part = live('a', { render: () => '', events: { go: (it) => it.publish('a', { n: 1 }) } });
  const wrong = { tenant: 'acme' };
  const cases = [
    [() => token('ann', { subscribe: 'a' }), /token\({ user: 'ann'/],
    [() => waxwing.token('ann', { subscribe: 'a' }), /token\({ user: 'ann'/],
    [() => waxwing.token(null, { subscribe: 'a' }), /token\({ user: 'ann'/],
    [() => token({ ...issuer, deny_subscribe: 'a' }), /'deny_subscribe' is unknown.*claims/],
    [() => http(NODE, { key_file: 'a' }), /'key_file' is unknown.*keyFile/],
    [() => http([NODE]), /a list.*\.\.\.addresses/],
    [() => http(new URL(NODE)), /no text/],
    [() => waxwing.publish('a', 1, 'said'), /a string.*event/],
    [() => waxwing.publishMany([['a', 1]]), /{ topic, data }/],
    [() => waxwing.publishMany([{ topic: 'a', data: 1, namespace: 'acme' }]), /another namespace/],
    [() => waxwing.remove('ann', undefined, { refuse_for: 60 }), /refuseFor/],
    [() => publish(tx, 'a', { n: 1 }, { event: 'said' }), /topic, event, payload/],
    [async () => (await part.test()).send('go'), /topic, event, payload/],
    [() => refuse('busy', '', { retry: true }), /retry: true/],
    [() => liveScript({ nonce: 'a' }), /'nonce' is unknown/],
    [() => handler(new Routes(), 'whsec_YQ=='), /handler\(secret, routes\)/],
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
    await assert.rejects(async () => call(), { code: 'invalid', message }, String(call));
  }
});

test('harmless options are accepted', async (context) => {
  assert.equal(await waxwing.count('a', { tenant: undefined }), 3);
  const message = { topic: 'a', data: 1, id: 'old', namespace: 'acme' };
  assert.deepEqual(await waxwing.publishMany([message], { namespace: 'acme' }), [{ id: '1' }]);
  const claims = Buffer.from(token({ ...issuer, user: 7 }).split('.')[1], 'base64url');
  assert.equal(JSON.parse(claims).sub, '7');
  const { mock } = context.mock.method(console, 'warn', () => {});
  assert.equal(await http(NODE, { app: '', fetch, linger: 5, ca: 'ca.pem' }).count('a'), 3);
  assert.match(mock.calls[0].arguments[0], /NODE_EXTRA_CA_CERTS/);
});
