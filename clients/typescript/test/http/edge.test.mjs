// Bundles the package as the platforms for edge functions do, and runs it without Node.js's globals.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { createHmac, generateKeyPairSync } from 'node:crypto';
import { after, before, test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { build } from 'esbuild';
import * as forNode from 'waxwing-client';
import { startCluster, VECTORS } from '../nodes.mjs';

const WEB = 'AbortController Response TextDecoder TextEncoder URL URLSearchParams atob btoa clearTimeout crypto fetch setTimeout';

async function load(condition, platform = {}) {
  const { outputFiles } = await build({
    stdin: { contents: "export * from 'waxwing-client';", resolveDir: '.' },
    bundle: true,
    write: false,
    platform: 'neutral',
    conditions: [condition],
    format: 'iife',
    globalName: 'waxwing',
  });
  const globals = Object.fromEntries(WEB.split(' ').map((name) => [name, globalThis[name]]));
  return runInNewContext(`${outputFiles[0].text}; waxwing`, { ...globals, ...platform });
}

let cluster, edge;
before(async () => {
  [cluster, edge] = [await startCluster({ nodes: 1 }), await load('edge-light')];
});
after(() => cluster?.stop());

test('edge functions import the same names', async () => {
  assert.deepEqual(Object.keys(await load('workerd')).sort(), Object.keys(forNode));
  await assert.rejects(edge.connect(), /needs Node.js .*use http\(\)/);
  assert.throws(() => edge.http({ keyFile: 'app.key' }), /has no files/);
});

test('edge function publishes and reads', async () => {
  const waxwing = edge.http(cluster.http[0]);
  const bytes = Uint8Array.from({ length: 20_000 }, (_, at) => at % 256);
  await waxwing.publish('history:edge', { a: 1 }, { event: 'plain' });
  await waxwing.publish('history:edge', bytes, { event: 'größe' });
  const [first, second] = (await waxwing.history('history:edge')).messages;
  assert.deepEqual([first.event, first.text], ['plain', '{"a":1}']);
  assert.deepEqual([second.event, [...second.data]], ['größe', [...bytes]]);
});

test('edge function signs the same tokens', () => {
  const pemOf = (...kind) => generateKeyPairSync(...kind).privateKey.export({ type: 'pkcs8', format: 'pem' });
  const options = { issuer: 'app', user: 'zoë', claims: { iat: 1, exp: 2 } };
  for (const secret of ['ä'.repeat(32), 's'.repeat(200), pemOf('ed25519'), pemOf('ed25519').replaceAll('\n', '\r\n')]) {
    assert.equal(edge.token({ ...options, secret }), forNode.token({ ...options, secret }));
  }
  assert.throws(() => edge.token({ ...options, secret: pemOf('x25519') }), /no Ed25519 key/);
  assert.throws(() => edge.token({ ...options, secret: '-----BEGIN' }), /can't be read/);
});

test('edge function reads the structure of a key', () => {
  const sign = (secret) => edge.token({ issuer: 'app', user: 'ann', claims: { iat: 1, exp: 2 }, secret });
  const pem = (hex) => `-----BEGIN PRIVATE KEY-----\n${Buffer.from(hex, 'hex').toString('base64')}\n-----END PRIVATE KEY-----`;
  const key = `300506032b657004220420${'07'.repeat(32)}`;
  // Version 2 has further fields, which can make the length need two bytes.
  assert.equal(sign(pem(`308190020101${key}a060${'00'.repeat(96)}`)), sign(pem(`302e020100${key}`)));
  for (const invalid of ['30', key, `302f020100${key}`, `302d020100${key}`, `042e020100${key}`]) {
    assert.throws(() => sign(pem(invalid)), /not valid PKCS #8/, invalid);
  }
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  for (const type of ['pkcs8', 'sec1']) {
    assert.throws(() => sign(privateKey.export({ type, format: 'pem' })), /no Ed25519 key/);
  }
});

test('edge function signs for an app, and cannot check its authority', async () => {
  const [app, options] = [VECTORS.value, { user: 'ann', claims: { iat: 1, exp: 2 } }];
  assert.equal(edge.http({ app }).token(options), forNode.http({ app }).token(options));
  const pinned = edge.http('https://127.0.0.1:1', { app });
  await assert.rejects(pinned.publish('room:1', ''), /can't check the authority of WAXWING_APP/);
  assert.ok((await edge.http(cluster.http[0], { app, key: 'own' }).publish('room:1', '')).id);
});

test('edge function answers signed calls only', async () => {
  const secret = 'MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw';
  const handle = edge.handler(`whsec_${secret}`, ({ payload }) => ({ response: { bytes: [...payload] } }));
  const [body, at] = ['{"type":"event","data":"AP8="}', Math.floor(Date.now() / 1000)];
  const valid = createHmac('sha256', Buffer.from(secret, 'base64')).update(`1.${at}.${body}`).digest('base64');
  const send = (signature) => {
    const headers = { 'webhook-id': '1', 'webhook-timestamp': `${at}`, 'webhook-signature': `v1,${signature}` };
    return handle(new Request('http://127.0.0.1/', { method: 'POST', headers, body }));
  };
  assert.deepEqual(await (await send(valid)).json(), { response: { bytes: [0, 255] } });
  for (const wrong of ['', valid.slice(0, -1), `${valid}A`, [...valid].reverse().join('')]) {
    assert.equal((await send(wrong)).status, 401);
  }
});

/** Returns a function that publishes, and resolves to the namespace of its request. */
function publisherOf({ http }) {
  const fetch = async (_, { headers }) => Response.json({ id: headers['waxwing-namespace'] ?? 'none' });
  return async (options) => (await http({ fetch }).publish('t', '', options)).id;
}

async function inCall({ Routes }, namespace, run) {
  const routes = new Routes().join('*', async () => ({ response: await run() }));
  return (await routes.decide({ type: 'join', topic: 'room', namespace })).response;
}

test("edge function follows the tenant with the platform's storage", async () => {
  for (const platform of [{ AsyncLocalStorage }, { process: { getBuiltinModule: process.getBuiltinModule } }]) {
    const waxwing = await load('workerd', platform);
    const publish = publisherOf(waxwing);
    assert.deepEqual(await Promise.all([inCall(waxwing, 'acme', publish), publish()]), ['acme', 'none']);
  }
});

test('edge function without a storage refuses to guess', async () => {
  const publish = publisherOf(edge);
  await assert.rejects(inCall(edge, 'acme', publish), /pass namespace.*nodejs_compat/);
  assert.equal(await inCall(edge, 'acme', () => publish({ namespace: 'acme' })), 'acme');
  assert.deepEqual([await inCall(edge, 'default', publish), await publish()], ['none', 'none']);
});

test("edge function encrypts a part's first state", async () => {
  const part = edge.live('part', { state: { code: 4711 }, render: () => '' });
  const [, claims] = /data-phx-session="[\w-]+\.([\w-]+)/.exec(await part('ann', {}, { app: VECTORS.value }));
  assert.match(JSON.parse(Buffer.from(claims, 'base64url')).live.state, /^2\.[\w-]{60}$/);
});
