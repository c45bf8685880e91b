// Tests publishes with a key, without nodes.
import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { http } from 'waxwing-client';

const PUBLISHED = { id: '1', stored: true, repeated: true };
const ok = () => Response.json(PUBLISHED);
const proxy = (status) => () => new Response('', { status });
const refusal = (status, code) => () => Response.json({ error: { code, message: code } }, { status });
const broken = (code) => () => Promise.reject(Object.assign(new Error(code), { code }));
const silent = () => new Promise(() => {});

// Time passes only when a timer fires.
let now = Date.now();
const later = setTimeout;
mock.method(Date, 'now', () => now);
mock.method(globalThis, 'setTimeout', (callback, ms) =>
  later(() => {
    now += ms;
    callback();
  }, ms),
);

/** Returns a client that receives these answers. The last one repeats. */
function clientWith(...answers) {
  const requests = [];
  const fetch = async (url, init) => answers[Math.min(requests.push({ url, ...init }), answers.length) - 1]();
  return { requests, client: http('http://a.invalid', 'http://b.invalid', { fetch, timeout: 1 }) };
}

test('failed publish is repeated on another node', async () => {
  for (const failure of [...[502, 503, 504].map(proxy), refusal(503, 'unknown'), broken('ECONNRESET'), silent]) {
    const { client, requests } = clientWith(failure, ok);
    assert.deepEqual(await client.publish('t', '', { once: 'k' }), PUBLISHED);
    const tries = requests.map(({ url, headers }) => `${new URL(url).host} ${headers['idempotency-key']}`);
    assert.deepEqual(tries, ['a.invalid k', 'b.invalid k']);
  }
});

test('last error reports a possible publish', async () => {
  for (const [code, ...answers] of [
    ['no_node', broken('ECONNREFUSED')],
    ['outcome_unknown', proxy(502), broken('ECONNREFUSED')],
    ['outcome_unknown', proxy(502), refusal(429, 'rate'), ok],
    ['forbidden', refusal(403, 'forbidden'), ok],
  ]) {
    await assert.rejects(clientWith(...answers).client.publish('t', '', { once: 'k' }), { code });
  }
});

test('batch is repeated only with all keys', async () => {
  const answers = [{ error: { code: 'unknown' } }, PUBLISHED].map((row) => () => Response.json({ results: [row] }));
  const { client, requests } = clientWith(...answers);
  assert.deepEqual(await client.publish('t', '', { once: '"ü"' }), PUBLISHED);
  assert.deepEqual(requests.map(({ body }) => JSON.parse(body)[0].once), ['"ü"', '"ü"']);
  const mixed = clientWith(proxy(502));
  await assert.rejects(mixed.client.publishMany([{ topic: 't', data: '', once: 'k' }, { topic: 't', data: '' }]));
  assert.equal(mixed.requests.length, 1);
});

test('invalid key is refused', async () => {
  for (const once of ['', 'ü'.repeat(128), '\ud800', {}, true]) {
    await assert.rejects(clientWith(ok).client.publish('t', '', { once }), { code: 'invalid' });
  }
});
