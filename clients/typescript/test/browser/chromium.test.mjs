// The package in a real browser, which loads it without a bundler.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { fileURLToPath, URLSearchParams } from 'node:url';
import { startCluster, until, unusedAddress } from '../nodes.mjs';
import { launch, skip } from './chromium.mjs';
import { publish, startBalancer, tokenOf } from './pages.mjs';

const ENTRY = new URL(import.meta.resolve('waxwing-client/browser'));
const PHOENIX = import.meta.resolve('phoenix');
const PAGE = `<!doctype html><title>Test</title>
<script type="importmap">{"imports": {"phoenix": "/phoenix.js", "waxwing": "/dist/browser/index.js"}}</script>
<script type="module">
  import { connect } from "waxwing";
  const { address, topic, user } = Object.fromEntries(new URLSearchParams(location.search));
  const client = connect(address, { token: () => fetch("token?" + user) });
  const seen = window.seen = { messages: [], gaps: [], changes: [], errors: [] };
  client.onError(({ message }) => seen.errors.push(message));
  const room = window.room = client.join(topic, { presence: {}, store: true, since: 20 });
  room.onMessage(({ text }) => seen.messages.push(text));
  room.onGap(({ reason }) => seen.gaps.push(reason));
  room.onPeople((_, { joined, left }) => {
    seen.changes.push(...joined.map(({ key }) => "+" + key), ...left.map(({ key }) => "-" + key));
  });
</script>`;

let cluster, server, browser, origin;
before(async () => {
  if (skip) return;
  // On a busy machine, a reload can take longer than the default linger.
  cluster = await startCluster({ flags: ['--presence-linger', '10m'] });
  server = createServer(async (request, response) => {
    const { pathname, search } = new URL(request.url, 'http://page');
    if (pathname === '/') return response.setHeader('content-type', 'text/html').end(PAGE);
    if (pathname === '/token') return response.end(tokenOf(search.slice(1)));
    if (!pathname.endsWith('.js')) return response.writeHead(404).end();
    const file = pathname === '/phoenix.js' ? PHOENIX : new URL(`..${pathname.slice('/dist'.length)}`, ENTRY);
    return response.setHeader('content-type', 'text/javascript').end(await readFile(fileURLToPath(file)));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  origin = `http://127.0.0.1:${server.address().port}`;
  browser = await launch();
});
after(async () => {
  await browser?.close();
  server?.close();
  await cluster?.stop();
});

/** Opens the page as on another device. */
async function open(address, topic, user) {
  const page = await (await browser.newContext()).newPage();
  await page.goto(`${origin}/?${new URLSearchParams({ address: `ws://${address}`, topic, user })}`);
  return page;
}
const isJoined = (page) => page.waitForFunction(() => globalThis.room?.state === 'joined');
const seen = (page) => page.evaluate(() => globalThis.seen);

test('reloaded page misses nothing and stays online', { skip }, async () => {
  const topic = `history:${randomUUID()}`;
  const [ann, bob] = [await open(cluster.web[0], topic, 'ann'), await open(cluster.web[1], topic, 'bob')];
  await Promise.all([ann, bob].map(isJoined));
  await ann.waitForFunction(() => globalThis.room.count === 2);
  await bob.evaluate(() => globalThis.room.send('move', { to: 'e4' }));
  await publish(cluster, topic, 'one');
  await until('ann has both', async () => (await seen(ann)).messages.length === 2);
  await until('bob has one', async () => (await seen(bob)).messages.length === 1);
  const before = await seen(ann);
  const url = bob.url();
  await bob.goto('about:blank');
  await publish(cluster, topic, 'two');
  await bob.goto(url);
  await isJoined(bob);
  await publish(cluster, topic, 'three');
  await until('bob has the others', async () => (await seen(bob)).messages.length === 2);
  assert.deepEqual(await seen(bob), { messages: ['two', 'three'], gaps: [], changes: [], errors: [] });
  // A presence that the earlier page had left behind would hide this leave.
  await bob.evaluate(() => globalThis.room.leave());
  await until('bob has left', async () => (await seen(ann)).changes.length > before.changes.length);
  assert.deepEqual((await seen(ann)).changes.slice(before.changes.length), ['-bob']);
});

test('second window has a secret of its own', { skip }, async () => {
  const first = await open(cluster.web[0], `room:${randomUUID()}`, 'ann');
  await isJoined(first);
  const [second] = await Promise.all([
    first.waitForEvent('popup'),
    first.evaluate(() => void globalThis.open(globalThis.location.href)),
  ]);
  await isJoined(second);
  const secrets = [];
  for (const page of [first, second, first]) {
    const [socket] = await Promise.all([page.waitForEvent('websocket'), page.reload()]);
    secrets.push(new URL(socket.url()).searchParams.get('tab'));
    await isJoined(page);
  }
  assert.notEqual(secrets[0], secrets[1]);
  assert.equal(secrets[0], secrets[2]);
});

test('hidden page connects again', { skip }, async (context) => {
  const balancer = await startBalancer(cluster.web);
  context.after(() => balancer.stop());
  const page = await open(balancer.address, `room:${randomUUID()}`, 'ann');
  await isJoined(page);
  await page.evaluate(() => Object.defineProperty(globalThis.document, 'visibilityState', { value: 'hidden' }));
  balancer.cut();
  await until('the page is back', async () => (await seen(page)).gaps.length === 1);
});

test('example shows earlier messages', { skip }, async (context) => {
  const folder = mkdtempSync(join(tmpdir(), 'waxwing-web-'));
  cpSync(new URL('../../../../examples/web', import.meta.url), folder, { recursive: true, filter: (path) => !path.includes('node_modules') });
  mkdirSync(join(folder, 'node_modules'));
  // The packages of the example, without an installation.
  symlinkSync(fileURLToPath(new URL('../../..', ENTRY)), join(folder, 'node_modules/waxwing-client'));
  symlinkSync(fileURLToPath(new URL('../..', new URL('.', PHOENIX))), join(folder, 'node_modules/phoenix'));
  const env = { ...process.env, PORT: '0', WAXWING_HTTP: cluster.nodes[0].http, WAXWING_WEB: cluster.web[0] };
  const example = spawn(process.execPath, ['server.mjs'], { cwd: folder, env, stdio: ['ignore', 'pipe', 'inherit'] });
  context.after(() => {
    example.kill();
    rmSync(folder, { recursive: true });
  });
  const [line] = await once(example.stdout, 'data');
  const url = `${String(line).trim()}history.html`;
  const [ann, bob] = [await browser.newPage(), await browser.newPage()];
  await ann.goto(url);
  await ann.locator('input').fill('hello');
  await ann.locator('input').press('Enter');
  await ann.locator('#messages li', { hasText: 'hello' }).waitFor();
  await bob.goto(url);
  await bob.locator('#messages li', { hasText: 'hello' }).waitFor();
});

test('page reports why it has no connection', { skip }, async () => {
  const cases = [[cluster.nodes[0].http, /accept pages .*web\.origins/], [await unusedAddress(), /no node answers/]];
  await Promise.all(cases.map(async ([address, expected]) => {
    const page = await open(address, 'room:1', 'ann');
    await page.waitForFunction(() => globalThis.seen.errors.length > 0);
    assert.match((await seen(page)).errors[0], expected);
  }));
});
