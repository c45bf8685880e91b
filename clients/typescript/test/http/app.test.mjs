// Tests `WAXWING_APP`: its forms, and nodes in production that have the application's file.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { inspect, promisify } from 'node:util';
import { connect, expressHandler, http, refuse, Routes, token } from 'waxwing-client';
import * as browser from 'waxwing-client/browser';
import WebSocket from 'ws';
import { findApp } from '../../dist/esm/app.js';
import { readSettings } from '../../dist/esm/node/settings.js';
import { startApp, until, VECTORS } from '../nodes.mjs';

const { value: VALUE, means: MEANS, without_tls: PLAIN } = VECTORS;
const fileWith = (handler) => `
[[app]]
name = "shop"
namespaces = ["default", "tenant-*"]
handler = "${handler}"

[[app.rule]]
pattern = "room:*"
history = "100 5m"

[[app.rule]]
pattern = "board:*"
join = "handler"
`;

const routes = new Routes()
  .join('board:secret', () => refuse('first'))
  .join('board:?', ({ namespace }) => ({ response: { namespace } }))
  .event('board:*', 'move', async ({ payload }) => ({ response: payload }));

let cluster, server;
before(async () => {
  server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  cluster = await startApp(fileWith(`http://127.0.0.1:${server.address().port}/`), { nodes: 3 });
  process.env.WAXWING_APP = cluster.variable;
  server.on('request', expressHandler(routes));
});
after(async () => {
  await cluster?.stop();
  server.close().closeAllConnections();
});

/** Returns the status with which a page that has this token may see a topic. */
async function statusOfPage(signed, topic) {
  const headers = { authorization: `Bearer ${signed}` };
  return (await fetch(`${http().pagesUrl}/v1/topics/${topic}/presence`, { headers })).status;
}

test('variable gives the values of the vectors', () => {
  const { name, ca, tokenSecret, handlerSecret, ...rest } = findApp(VALUE);
  const authorities = ca.match(/BEGIN/g).length;
  assert.deepEqual({ app: name, authorities, token_secret: tokenSecret, handler_secret: handlerSecret, ...rest }, MEANS);
  for (const same of VECTORS.same) assert.deepEqual(findApp(same), findApp(VALUE));
  assert.doesNotMatch(inspect(http({ app: VALUE }), { depth: null }), new RegExp(`wx_app|${tokenSecret}`));
});

test('wrong variable names its part and no secret', () => {
  const cut = [...VALUE.slice(1)].map((_, at) => ({ value: VALUE.slice(0, at + 1), part: '\\w+' }));
  for (const { value, part } of [...VECTORS.bad.filter((it) => it.value), ...cut]) {
    const isRight = (error) =>
      new RegExp(`part ${part} .*app env`).test(error.message) && !inspect(error).includes(VALUE.slice(-43, -31));
    assert.throws(() => http({ app: value }), isRight, value);
  }
});

test("only the app's addresses are shuffled", async () => {
  // None of these calls connects.
  const firsts = (read) => new Set(Array.from({ length: 200 }, () => read()[0])).size;
  assert.equal(firsts(() => readSettings([], {}).addresses), 3);
  assert.equal(firsts(() => readSettings(cluster.grpc, {}).addresses), 1);
  assert.equal(firsts(() => http().requests.addresses), 1);
  for (const urls of [cluster.http, cluster.http.toReversed()]) assert.deepEqual(http(...urls).requests.addresses, urls);
  const many = Array.from({ length: 20 }, (_, at) => `127.0.0.1:${at + 1}`);
  const app = PLAIN.replace(/http=[^,]+/, `http=${many.join('+')}`);
  const code = "import('waxwing-client').then(({ http }) => console.log(http().requests.addresses))";
  const order = () => promisify(execFile)(process.execPath, ['--eval', code], { env: { WAXWING_APP: app } });
  assert.notEqual((await order()).stdout, (await order()).stdout);
});

test('.env counts if nothing else is set', (t) => {
  const [start, folder] = [process.cwd(), mkdtempSync(join(tmpdir(), 'waxwing-env-'))];
  t.after(() => {
    process.chdir(start);
    process.env.WAXWING_APP = cluster.variable;
    rmSync(folder, { recursive: true });
  });
  process.chdir(folder);
  delete process.env.WAXWING_APP;
  for (const content of [
    `A=1\nWAXWING_APP=${PLAIN}`,
    `\ufeffexport WAXWING_APP = '${PLAIN}' # development\r\nB=\r\n`,
    `WAXWING_APP=old\nWAXWING_APP=${PLAIN}  # new\n#WAXWING_APP=x\n`,
    `WAXWING_APP="${PLAIN.slice(0, 50)}\n${PLAIN.slice(50)}"\n`,
    Buffer.from(`\ufeffWAXWING_APP=${PLAIN}\r\n`, 'utf16le'),
    Buffer.from(`A=caf\xe9\rWAXWING_APP=${PLAIN}\r`, 'latin1'),
  ]) {
    writeFileSync('.env', content);
    assert.deepEqual(http().pagesUrls, MEANS.pages);
  }
  for (const waxwing of [http('http://127.0.0.1:1'), http({ app: '' })]) {
    assert.throws(() => waxwing.token({}), /set WAXWING_APP/);
  }
});

test('key goes to no unchecked address', async () => {
  // None of these calls connects.
  assert.throws(() => http('http://127.0.0.1:1'), /needs TLS/);
  assert.throws(() => http({ fetch }), /option fetch can't check/);
  assert.throws(() => http('https://other.invalid', { app: PLAIN }), /ca=none/);
  await assert.rejects(connect('other.invalid:7400', { app: PLAIN }), /ca=none/);
  http('http://localhost:1', { app: PLAIN });
  http('http://other.invalid', { key: 'own' });
});

test('key of public address goes nowhere else', async () => {
  // None of these calls connects.
  const app = VECTORS.public;
  http('https://LIVE.example.com/', { app });
  for (const other of ['http://live.example.com:443', 'https://other.invalid', 'http://127.0.0.1:1']) {
    assert.throws(() => http(other, { app }), /ca=public/);
    http(other, { app, key: 'own' });
  }
  for (const args of [[{ app }], [{ app, key: 'own' }], ['127.0.0.1:1', { app }]]) {
    await assert.rejects(connect(...args), /needs gRPC.*use http\(\)/);
  }
});

test('public address needs an authority of the system', async (t) => {
  const app = VECTORS.public.replace('live.example.com:443', new URL(cluster.http[0]).host);
  await assert.rejects(http({ app }).publish('room:public', 'refused'), /not trusted/);
  const folder = mkdtempSync(join(tmpdir(), 'waxwing-ca-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const env = { WAXWING_APP: app, NODE_EXTRA_CA_CERTS: join(folder, 'ca.pem') };
  writeFileSync(env.NODE_EXTRA_CA_CERTS, findApp().ca);
  for (const build of ['node', 'workerd']) {
    const code = `import('waxwing-client').then(({ http }) => http().publish('room:public', '${build}'))`;
    await promisify(execFile)(process.execPath, ['--conditions', build, '--eval', code], { env });
  }
  assert.deepEqual((await http().history('room:public')).messages.map(({ text }) => text), ['node', 'workerd']);
});

test('other authority is refused', async () => {
  const app = cluster.variable.replace(/ca=[^,]+/, VALUE.match(/ca=[^,]+/)[0]);
  const message = /another authority[^]*waxwing app env/;
  await assert.rejects(http({ app }).publish('room:no', ''), { code: 'no_node', message });
  await assert.rejects(connect(cluster.grpc[0], { app, tls: false }), { message });
  assert.deepEqual((await http(cluster.http[0].replace('127.0.0.1', 'localhost')).history('room:no')).messages, []);
});

test('tenants of one client are separate', async (t) => {
  const waxwing = http();
  for (const namespace of [undefined, 'tenant-1', 'tenant-2']) {
    await waxwing.publish('room:1', `${namespace}`, { event: 'größe', namespace });
    await waxwing.publish('room:1', 'more', { headers: { a: 'b' }, namespace });
    await waxwing.present('room:1', `${namespace}`, undefined, { namespace });
  }
  await waxwing.absent('room:1', 'tenant-2', { namespace: 'tenant-2' });
  const keysOf = (people) => people.map(({ key }) => key);
  for (const [namespace, keys] of [[undefined, ['undefined']], ['tenant-1', ['tenant-1']], ['tenant-2', []]]) {
    const { messages } = await waxwing.history('room:1', { namespace });
    assert.deepEqual(messages.map(({ event, text }) => event + text), [`größe${namespace}`, 'more']);
    assert.deepEqual(keysOf(await waxwing.who('room:1', { namespace })), keys);
    assert.equal(await waxwing.count('room:1', { namespace }), keys.length);
  }
  for (const [namespace, code] of [['other', 'other_namespace'], ['', 'invalid'], [{}, 'invalid']]) {
    await assert.rejects(waxwing.publish('room:1', '', { namespace }), { code });
  }
  const client = await connect({ namespace: 'tenant-1' });
  t.after(() => client.close());
  await until('its node has the presence', async () => (await client.who('room:1')).length > 0);
  assert.deepEqual(keysOf(await client.who('room:1')), ['tenant-1']);
  assert.doesNotMatch(inspect(client, { depth: 4 }), /wx_app/);
});

test('nodes call the first matching route with the tenant', async (t) => {
  const waxwing = http();
  const signed = waxwing.token({ user: 'bob', subscribe: '*', publish: '*', namespace: 'tenant-7' });
  const page = browser.connect(waxwing.pagesUrl, { token: signed, transport: WebSocket });
  t.after(() => page.close());
  const refusals = {};
  page.onError(({ topic, code }) => (refusals[topic] = code));
  const [room] = ['board:1', 'board:secret', 'board:12'].map((topic) => page.join(topic, { watch: 'none' }));
  await until('all joins have an answer', () => room.state === 'joined' && refusals['board:12'] && refusals['board:secret']);
  assert.deepEqual([refusals['board:secret'], refusals['board:12']], ['first', 'no_route']);
  assert.equal(room.response.namespace, 'tenant-7');
  assert.deepEqual(await room.send('move', { to: 4 }), { to: 4 });
  await assert.rejects(room.send('other', {}), { code: 'no_route' });
  assert.deepEqual(await waxwing.who('board:2'), []); // The key has the right `serve`.
});

test('mistakes in routes accept no join', async () => {
  assert.throws(() => new Routes().event('room:*', () => ({})), /argument of a route/);
  const wrong = new Routes().join('*', ({ user }) => user === 'bob');
  await assert.rejects(wrong.decide({ type: 'join', topic: 'a', user: 'ann' }), /returns a boolean/);
  assert.deepEqual(await wrong.decide({ type: 'leave', topic: 'a' }), {});
});

test('removed user loses the topic of one tenant', async (t) => {
  const rights = { user: 'ann', subscribe: 'room:*', presence: 'room:*' };
  const [here, there] = [http({ namespace: 'tenant-3' }).token(rights), token({ ...rights, namespace: 'tenant-4' })];
  const statuses = (signed) => Promise.all(['room:1', 'room:2'].map((topic) => statusOfPage(signed, topic)));
  await assert.rejects(http().remove('ann', { namespace: 'tenant-3' }), /must be texts/);
  assert.deepEqual(await http().remove('ann', 'room:1', { refuseFor: 60, namespace: 'tenant-3' }), []);
  assert.deepEqual([await statuses(here), await statuses(there)], [[403, 200], [200, 200]]);
  const client = await connect({ namespace: 'tenant-4' });
  t.after(() => client.close());
  assert.deepEqual(await client.remove('ann', 'room:1', { refuseFor: 60 }), []);
  assert.deepEqual(await statuses(there), [403, 200]);
  await assert.rejects(client.remove('ann', ''), { code: 'topic_empty' });
  assert.deepEqual(await client.remove('ann'), []);
  assert.deepEqual(await statuses(there), [401, 401]);
});

test('publish continues after a node is killed', async () => {
  const waxwing = http();
  await waxwing.publish('room:kill', 'before');
  await cluster.nodes[cluster.http.indexOf(waxwing.requests.addresses[0])].kill();
  await until('the others answer', () => waxwing.count('room:kill').then(() => true));
  assert.ok((await http().publish('room:kill', 'after')).id);
});

test('plain app uses only a replaced fetch', async (t) => {
  const server = createServer(({ headers }, response) => response.end(`{"keys":${'user-agent' in headers ? 1 : 0}}`));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const at = `127.0.0.1:${server.address().port}`;
  const waxwing = http({ app: `app=a,grpc=${at},http=${at},pages=http://${at},ca=none,secret=${'A'.repeat(43)}` });
  assert.equal(await waxwing.count('room:1'), 0);
  t.mock.method(globalThis, 'fetch', async () => new Response('{"keys":2}'));
  assert.equal(await waxwing.count('room:1'), 2);
});
