// The single file that nodes serve, in a real browser: its address, details of messages, and failover.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, get } from 'node:http';
import { createServer as createSocketServer } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { bundle, bundleLive, bundleRenew, FILE, LIVE_FILE, RENEW_FILE } from '../../scripts/bundle.mjs';
import { startCluster, until, unusedAddress } from '../nodes.mjs';
import { launch, skip } from './chromium.mjs';
import { publish, tokenOf } from './pages.mjs';

let cluster, server, browser;
before(async () => {
  cluster = await startCluster();
  server = createServer((_, response) => response.setHeader('content-type', 'text/html').end('<!doctype html>'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  if (!skip) browser = await launch();
});
after(async () => {
  await browser?.close();
  server?.close();
  await cluster?.stop();
});

/** Opens a page of another origin, which imports the file of a node and joins a topic. */
async function open(topic, { node = cluster.web[0], address, user = 'ann', join, polls } = {}) {
  const page = await (await browser.newContext()).newPage();
  await page.goto(`http://localhost:${server.address().port}/`);
  await page.evaluate(async ({ node, address, token, topic, join, polls }) => {
    const { connect } = await import(`http://${node}/v1/waxwing.js`);
    if (polls) globalThis.WebSocket = undefined;
    const client = (globalThis.client = address ? connect(address, { token }) : connect({ token }));
    const seen = (globalThis.seen = { messages: [], gaps: [], errors: [] });
    client.onError(({ message }) => seen.errors.push(message));
    const room = (globalThis.room = client.join(topic, join));
    room.onMessage(({ text, id, time, sender, replayed }) => seen.messages.push({ text, id, time: +time, sender, replayed }));
    room.onGap(({ reason }) => seen.gaps.push(reason));
  }, { node, address, token: tokenOf(user), topic, join, polls });
  await page.waitForFunction(() => globalThis.room.state === 'joined');
  return page;
}
const seen = (page) => page.evaluate(() => globalThis.seen);
const addressOf = (page) => page.evaluate(() => globalThis.client.address);
async function messagesOf(page, count) {
  await page.waitForFunction((count) => globalThis.seen.messages.length >= count, count);
  return (await seen(page)).messages;
}

test('committed file is built from the sources', async () => {
  const built = await bundle();
  assert.ok(readFileSync(FILE, 'utf8') === built, 'the file is stale; run `npm run bundle` in clients/typescript');
  assert.match(built, /Apache License[^]*phoenix \d[^]*Permission is hereby granted/);
});

test('every page may read and cache the file', async () => {
  const ask = (node, options) => fetch(`http://${node}/live/v1/waxwing.js?v=2`, options);
  const first = await ask(cluster.web[0], { headers: { origin: 'https://example.com' } });
  const headersOf = ({ headers }) => ['access-control-allow-origin', 'cache-control', 'etag'].map((name) => headers.get(name));
  const tag = first.headers.get('etag');
  assert.deepEqual(headersOf(first), ['*', 'no-cache', tag]);
  assert.ok((await first.text()) === readFileSync(FILE, 'utf8'), 'the program has another file; build it again');
  for (const [known, status] of [[tag, 304], [`"old", W/${tag}`, 304], [`${tag.slice(0, -1)}-gzip"`, 304], ['"old"', 200]]) {
    const next = await ask(cluster.web[1], { method: 'HEAD', headers: { 'if-none-match': known } });
    assert.deepEqual([next.status, headersOf(next)], [status, headersOf(first)], known);
  }
  assert.equal((await ask(cluster.web[0], { method: 'POST' })).status, 405);
});

test('committed renew script is built from the sources', async () => {
  const isCurrent = readFileSync(RENEW_FILE, 'utf8') === await bundleRenew();
  assert.ok(isCurrent, 'the file is stale; run `npm run bundle` in clients/typescript');
});

test('committed live script is built from the sources', async () => {
  const built = await bundleLive();
  for (const file of [readFileSync(LIVE_FILE), gunzipSync(readFileSync(`${LIVE_FILE}.gz`))]) {
    assert.ok(`${file}` === built, 'the file is stale; run `npm run bundle` in clients/typescript');
  }
  const [notices] = built.split('*/');
  assert.match(notices, /Apache License[^]*phoenix \d[^]*phoenix_live_view \d[^]*morphdom:/);
  assert.equal(notices.match(/Permission is hereby granted/g).length, 3);
});

test('live script is compressed if the browser accepts it', async () => {
  async function ask(headers) {
    const request = get(`http://${cluster.web[0]}/app/v1/live.js`, { headers });
    const [response] = await once(request, 'response');
    return { status: response.statusCode, ...response.headers, body: await buffer(response) };
  }
  for (const [accepted, encoding] of [
    ['gzip, deflate, br', 'gzip'], ['br;q=1, GZIP ; q=0.5', 'gzip'],
    ['gzip;q=0'], ['gzip;q=x'], ['br'], [''],
  ]) {
    const first = await ask({ 'accept-encoding': accepted });
    assert.deepEqual([first['content-encoding'], first.vary], [encoding, 'accept-encoding']);
    const body = encoding ? gunzipSync(first.body) : first.body;
    assert.ok(body.equals(readFileSync(LIVE_FILE)), 'the program has another file; build it again');
    const next = await ask({ 'accept-encoding': accepted, 'if-none-match': first.etag });
    assert.deepEqual([next.status, next.etag, next.vary], [304, first.etag, first.vary]);
  }
});

test('client connects to where its file came from', { skip }, async () => {
  const node = `${cluster.web[1]}/apps/live`;
  assert.equal(await addressOf(await open(`room:${randomUUID()}`, { node })), `ws://${node}/socket`);
});

test('details are the same on all nodes and in history', { skip }, async () => {
  const [topic, start] = [`history:${randomUUID()}`, Date.now()];
  const [ann, guest, bob] = await Promise.all([
    open(topic, { join: { self: true } }),
    open(topic, { user: '' }),
    open(topic, { node: cluster.web[1], user: 'bob', polls: true }),
  ]);
  const post = (headers, body) => fetch(`http://${cluster.web[2]}/v1/topics/${topic}/publish?confirm=cluster`, { method: 'POST', headers, body });
  const sends = [
    () => ann.evaluate(() => globalThis.room.send('chat', { sender: 'bob' })),
    () => ann.evaluate(() => globalThis.room.send('chat', new Uint8Array([104, 105]))),
    () => guest.evaluate(() => globalThis.room.send('chat', {})),
    () => post({ authorization: `Bearer ${tokenOf('"cé"')}`, sender: 'bob' }, 'user'),
    async () => (await fetch(`${cluster.http[2]}/v1/topics/${topic}/publish?confirm=cluster`, { method: 'POST', body: 'backend' })).json(),
  ];
  let published;
  for (const [at, send] of sends.entries()) {
    published = await send();
    await Promise.all([ann, bob].map((page) => messagesOf(page, at + 1)));
  }
  const live = await messagesOf(ann, 5);
  assert.deepEqual(live.map(({ text, sender }) => [text, sender]), [
    ['{"sender":"bob"}', 'ann'], ['hi', 'ann'], ['{}', '~'], ['user', '"cé"'], ['backend', undefined],
  ]);
  assert.equal(live[4].id, published.id);
  assert.equal(new Set(live.map(({ id }) => id)).size, 5);
  assert.ok(live.every(({ time, replayed }) => start <= time && time <= Date.now() && !replayed));
  assert.deepEqual(await messagesOf(bob, 5), live);
  const late = await open(topic, { node: cluster.web[1], user: 'dan', join: { since: 20 } });
  assert.deepEqual(await messagesOf(late, 5), live.map((message) => ({ ...message, replayed: true })));
});

for (const reader of ['EventSource', 'fetch']) {
  test(`renewal without history reports a gap: ${reader}`, { skip }, async (context) => {
    const [topic, page] = [`room:${randomUUID()}`, await browser.newPage()];
    context.after(() => page.unrouteAll({ behavior: 'ignoreErrors' }).then(() => page.close()));
    // If a token expires before its stream opens, the next one serves the test.
    const streamOf = () => `http://${cluster.web[0]}/v1/events?topic=${topic}&access_token=${tokenOf('ann', 3)}`;
    await page.goto(`http://localhost:${server.address().port}/`);
    await page.addScriptTag({ url: `http://${cluster.web[0]}/v1/renew.js` });
    await page.route(page.url(), (route) => route.fulfill({ body: `<ul data-stream="${streamOf()}"></ul>` }));
    await page.evaluate(([reader, stream]) => {
      globalThis.received = '';
      const write = (text) => void (globalThis.received += text);
      const { EventSource, TextDecoderStream, WritableStream } = globalThis;
      if (reader === 'EventSource') new EventSource(stream).addEventListener('gap', ({ data }) => write(data));
      else void fetch(stream).then(({ body }) => body.pipeThrough(new TextDecoderStream()).pipeTo(new WritableStream({ write })));
    }, [reader, streamOf()]);
    await page.waitForFunction(() => globalThis.received.includes('"reason":"reconnected"'));
  });
}

// This test ends nodes, so it is the last one.
test('page moves on from dead and silent addresses', { skip }, async (context) => {
  const silent = createSocketServer().listen(0, '127.0.0.1');
  await once(silent, 'listening');
  context.after(() => silent.close());
  const topic = `history:${randomUUID()}`;
  const [a, b] = cluster.web;
  const address = [`ws://${await unusedAddress()}`, `ws://127.0.0.1:${silent.address().port}`, `http://${a}+http://${b}/`];
  const page = await open(topic, { address });
  assert.equal(await addressOf(page), `ws://${a}/socket`);
  const single = await open(topic);
  await cluster.nodes[0].kill();
  await publish(cluster, topic, 'meanwhile');
  assert.deepEqual((await messagesOf(page, 1)).map(({ text }) => text), ['meanwhile']);
  assert.deepEqual([await addressOf(page), (await seen(page)).errors], [`ws://${b}/socket`, []]);
  const error = await until('the error', async () => (await seen(single)).errors[0]);
  assert.match(error, /no node answers at .* any more .*several addresses/);
  assert.doesNotMatch(error, /waxwing dev/);
});
