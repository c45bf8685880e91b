// The hooks with React's build for development, in StrictMode. A server renders the page first.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { createElement } from 'react';
import { renderToString } from 'react-dom/server';
import { connect } from 'waxwing-client/browser';
import { usePeople } from 'waxwing-client/react';
import { startCluster, until } from '../nodes.mjs';
import { launch, skip } from './chromium.mjs';
import { enter, page as pageOf, publish, tokenOf } from './pages.mjs';
import { App } from './react-app.mjs';

const MAIN = `
  import { createElement } from 'react';
  import { hydrateRoot } from 'react-dom/client';
  import { connect } from 'waxwing-client/browser';
  import { App } from './react-app.mjs';
  const { address, topic } = globalThis.settings;
  const client = (globalThis.client = connect(address, { token: () => globalThis.settings.token }));
  hydrateRoot(document.querySelector('main'), createElement(App, { client, topic }));`;

let cluster, server, browser, script;
before(async () => {
  if (skip) return;
  const stdin = { contents: MAIN, resolveDir: fileURLToPath(new URL('.', import.meta.url)) };
  const define = { 'process.env.NODE_ENV': '"development"' };
  script = (await build({ stdin, define, bundle: true, write: false })).outputFiles[0].text;
  cluster = await startCluster({ nodes: 1 });
  server = createServer((request, response) => {
    const client = connect(`http://${cluster.web[0]}`, { token: assert.fail });
    const html = renderToString(createElement(App, { client, topic: request.url.slice(1) }));
    response.setHeader('content-type', 'text/html').end(`<!doctype html><main>${html}</main>`);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  browser = await launch();
});
after(async () => {
  await browser?.close();
  server?.close();
  await cluster?.stop();
});

/** `sent` has the events that the page has sent, and `problems` the errors in its console. */
async function open(topic, token) {
  const page = await browser.newPage();
  const [sent, problems] = [[], []];
  page.on('websocket', (socket) => socket.on('framesent', ({ payload }) => sent.push(JSON.parse(payload)[3])));
  page.on('console', (message) => message.type() === 'error' && problems.push(message.text()));
  page.on('pageerror', (error) => problems.push(error.message));
  await page.goto(`http://127.0.0.1:${server.address().port}/${topic}`);
  assert.equal(await page.textContent('#state'), 'joining', 'as the server has rendered it');
  await page.evaluate((settings) => (globalThis.settings = settings), { address: `http://${cluster.web[0]}`, token, topic });
  await page.addScriptTag({ content: script });
  const shows = async (id, text) => {
    let shown;
    await until(() => `${text}, not ${shown}`, async () => (shown = await page.textContent(id)) === text);
  };
  return { page, sent, problems, shows, change: (props) => page.evaluate((props) => globalThis.change(props), props) };
}

test('components share a topic while they are mounted', { skip }, async (context) => {
  const [topic, other] = [`history:${randomUUID()}`, `history:${randomUUID()}`];
  const bob = pageOf(cluster.web[0], 'bob');
  context.after(() => bob.close());
  const room = await enter(bob, topic, { presence: { seat: 's' } });
  await room.send('chat', { text: 'early' });
  const { page, sent, problems, shows, change } = await open(topic, tokenOf('ann'));
  await shows('#state', 'joined');
  await shows('#people', 'ann:n bob:s');
  assert.deepEqual(sent.filter((event) => event.startsWith('phx_')), ['phx_join']);

  await change({ seat: 'w', hasChat: true });
  await shows('#people', 'ann:w bob:s');
  await shows('#chat', '[bob:early]');
  await page.click('#chat');
  await shows('#chat', '[bob:early ann:hi]');
  await publish(cluster, topic, '{"text":"no"}', 'other');
  await publish(cluster, topic, '{"text":"bye"}', 'chat');
  await shows('#chat', '[bob:early ann:hi backend:bye]');
  await change({ hasChat: false });
  await change({ seat: 'e' });
  await shows('#people', 'ann:e bob:s');
  assert.ok(!sent.includes('phx_leave'));

  await change({ topic: other });
  await shows('#people', 'ann:e');
  await until('ann has left the first topic', () => room.count === 1);
  await change({ topic: null });
  await shows('#state', 'left');
  await shows('#people', '');
  assert.deepEqual(problems, []);
});

for (const [name, ownTopic] of [['alone', 'room:other'], ['beside a visible component']]) {
  test(`hidden components continue at their positions, ${name}`, { skip }, async () => {
    const topic = `history:${randomUUID()}`;
    const say = (text) => publish(cluster, topic, JSON.stringify({ text }), 'chat');
    const { page, problems, shows, change } = await open(ownTopic ?? topic, tokenOf('ann'));
    const hide = async (...hidden) => {
      await change({ hidden });
      for (const id of hidden) await page.locator(`#${id}`).waitFor({ state: 'hidden' });
    };
    await shows('#state', 'joined');
    await change({ logs: [{ id: 'late', topic, options: { since: 20 } }, { id: 'early', topic }] });
    await shows('#early', 'joined');
    await say('1');
    await shows('#early', 'joined 1');
    await hide('early');
    await say('2');
    await shows('#late', 'joined 1 2');
    await hide('early', 'late');
    await say('3');
    await hide();
    await say('4');
    for (const id of ['#early', '#late']) await shows(id, 'joined 1 2 3 4');
    assert.deepEqual(problems, []);
  });
}

test('hidden component without history reports a gap', { skip }, async () => {
  const { page, shows, change } = await open('room:other', tokenOf('ann'));
  await shows('#state', 'joined');
  await change({ logs: [{ id: 'log', topic: `room:${randomUUID()}` }] });
  await shows('#log', 'joined');
  await change({ hidden: ['log'] });
  await page.locator('#log').waitFor({ state: 'hidden' });
  await change({ hidden: [] });
  await shows('#log', 'joined gap');
});

test('hooks join as the next user after reset', { skip }, async () => {
  const { page, shows, change } = await open(`history:${randomUUID()}`, tokenOf('ann'));
  await shows('#people', 'ann:n');
  await change({ hasChat: true });
  await page.evaluate((token) => {
    globalThis.settings.token = token;
    globalThis.client.reset();
  }, tokenOf('bob'));
  await shows('#people', 'bob:n');
  await page.click('#chat');
  await shows('#chat', '[bob:hi]');
});

test('refusal is the error of useRoom', { skip }, async () => {
  const { shows } = await open('room:1', tokenOf('ann', 3600, { subscribe: ['other'] }));
  await shows('#state', 'forbidden');
});

test('hook without a provider names it', () => {
  assert.throws(() => renderToString(createElement(() => usePeople('room:1').length)), /<WaxwingProvider/);
});
