// Live parts that come and go with the page's HTML, and live pages on a dead line.
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { until, unusedAddress } from '../nodes.mjs';
import { skip } from './chromium.mjs';
import { noLibraries } from './libraries.mjs';
import { startLine } from './line.mjs';
import { Site } from './live-pages.mjs';

const site = new Site({ backend: 'navigation', nodes: 1 });
before(() => skip || site.start().then(() => site.startBackend('Express')));
after(() => site.stop());

const sent = (page, name) => page.sent.filter(([, , , event]) => event === name);
const assertStayed = (page) => assert.deepEqual([page.loads, page.exceptions, page.errors], [1, [], []]);

async function count(page, id, expected) {
  await page.tab.locator(`.phx-connected > #${id}`).dispatchEvent('click');
  await page.shows(`#${id}`, String(expected));
}

async function visit(page, path) {
  await page.tab.click(`a[href="${path}"]`);
  await page.until(`the page is ${path}`, async () => (await page.tab.title()) === path);
}

/** Inserts the fragment as a script without a library does. */
const insert = (page, source) => page.tab.evaluate(async (source) => {
  const dialog = globalThis.document.querySelector('dialog');
  if (source) dialog.dataset.waxwingSource = source;
  dialog.innerHTML = await (await fetch('/fragment')).text();
}, source);

describe('parts that come and go', { skip: skip || noLibraries }, () => {
  for (const library of ['turbo', 'htmx-2', 'htmx-4']) {
    test(`${library} replaces pages, forwards and back`, async (context) => {
      const page = await site.open(context, { library, isLive: false });
      await visit(page, '/first');
      await count(page, 'first', 1);
      await visit(page, '/alarms');
      await page.isLive();
      await page.tab.selectOption('#site', 'south');
      await page.shows('#shown', 'south');
      assert.equal(sent(page, 'phx_leave').length, 1);
      await page.tab.goBack();
      await page.until('the part has joined again', () => sent(page, 'phx_join').length >= 3);
      await page.shows('#first', '0');
      await count(page, 'first', 1);
      await visit(page, '/list');
      await page.isLive();
      await page.tab.click('#next');
      await page.shows('#page', '2');
      assertStayed(page);
      await page.tab.goBack();
      await page.shows('#page', '1');
    });

    test(`${library} leaves forms and links to their part`, async (context) => {
      const page = await site.open(context, { library, path: '/list' });
      await page.tab.click('#next');
      await page.shows('#page', '2');
      await page.tab.click('#go');
      await page.shows('#page', '9');
      assert.deepEqual([sent(page, 'phx_join').length, new URL(page.tab.url()).search], [1, '?page=2']);
      assertStayed(page);
    });
  }

  for (const [name, library, load] of [
    ['htmx 2', 'htmx-2', (page) => page.tab.click('#open')],
    ['htmx 4', 'htmx-4', (page) => page.tab.click('#open')],
    ['a Turbo frame', 'turbo', (page) => page.tab.click('#load')],
    ['a named source', 'none', (page) => insert(page, '/fragment')],
  ]) {
    test(`fragment of ${name} renews its token`, async (context) => {
      const page = await site.open(context, { library, path: '/first', expires: '4' });
      await load(page);
      await count(page, 'inner', 1);
      await page.until('the fragment has two new tokens', () => sent(page, 'access_token').length >= 2);
      await count(page, 'inner', 2);
      assert.deepEqual([page.loads, page.exceptions], [1, []]);
    });
  }

  test('fragment without a source is reported', async (context) => {
    const page = await site.open(context, { path: '/first', expires: '8' });
    await insert(page);
    await page.reports(/lacks counter-.*set data-waxwing-source/);
    await page.shows('dialog', '');
    await page.isLive();
    assert.equal(page.loads, 2);
  });

  test('permanent element keeps its state', async (context) => {
    const page = await site.open(context, { library: 'turbo', path: '/first', bell: 'yes' });
    await count(page, 'bell', 1);
    await visit(page, '/list');
    await page.isLive();
    await page.tab.click('#next');
    await page.shows('#page', '2');
    await count(page, 'bell', 2);
    assertStayed(page);
  });

  test('page has one notice while it navigates offline', async (context) => {
    const page = await site.open(context, { library: 'turbo', path: '/first' });
    context.after(() => site.direct(site.cluster.web[0]));
    const notices = page.tab.locator('.waxwing-notice');
    site.direct(await unusedAddress());
    site.balancer.cut();
    await notices.waitFor();
    await visit(page, '/list');
    await notices.first().waitFor();
    assert.equal(await notices.count(), 1);
    site.direct(site.cluster.web[0]);
    await notices.waitFor({ state: 'detached' });
  });

  test('dialog is closed when its page returns', async (context) => {
    const page = await site.open(context, { library: 'turbo', path: '/first' });
    await visit(page, '/list');
    await page.tab.click('#open');
    await page.tab.goBack();
    await page.shows('#first', '0');
    await page.tab.goForward();
    await page.shows('#page', '1');
    assert.equal(await page.tab.locator('dialog[open]').count(), 0);
  });

  test('page without parts ends its connection', async (context) => {
    const page = await site.open(context, { library: 'turbo', path: '/first' });
    await visit(page, '/');
    await page.until('the connection has ended', () => page.sockets[0].isClosed());
    await visit(page, '/alarms');
    await page.isLive();
    assertStayed(page);
  });

  // Turbo's copy of the page has the last rendered choice, which is no edit.
  for (const [library, expected, loads] of [['none', 'south', 3], ['turbo', 'north', 1]]) {
    test(`filter agrees with its data after Back, with ${library}`, async (context) => {
      const page = await site.open(context, { library, path: '/alarms' });
      await page.tab.press('#site', 'ArrowDown');
      await page.shows('#shown', 'south');
      await visit(page, '/first');
      await page.tab.goBack();
      await page.shows('#shown', expected);
      await page.isLive();
      assert.deepEqual([await page.tab.inputValue('#site'), page.loads], [expected, loads]);
    });
  }
});

describe('live pages in trouble', { skip }, () => {
  test('parts of two namespaces work on one page', async (context) => {
    const page = await site.open(context, { path: '/tenant' });
    for (const id of ['bell', 'board']) await count(page, id, 1);
    assertStayed(page);
  });

  test('render leaves a select open', async (context) => {
    const page = await site.open(context, { path: '/alarms' });
    await page.tab.click('#level');
    for (let render = 0; render < 3; render += 1) {
      const before = await page.tab.textContent('#renders');
      await fetch(`${site.url}/change`, { method: 'POST' });
      await page.until('the part has rendered', async () => (await page.tab.textContent('#renders')) !== before);
    }
    assert.ok(await page.tab.locator('#level').evaluate((it) => it.matches(':open')));
  });

  test('dead line shows its notices in time', async (context) => {
    const line = await startLine(site.cluster.web[0]);
    site.direct(line.address);
    context.after(() => [line.stop(), site.direct(site.cluster.web[0])]);
    const prepare = (tab) => tab.clock.install();
    for (const [clicks, ms, kind] of [[true, 15_000, 'error'], [false, 20_000, 'offline']]) {
      const page = await site.open(context, { path: '/first', prepare });
      // From here on, only the test moves the page's clock.
      await page.tab.clock.pauseAt((await page.tab.evaluate(() => Date.now())) + 2000);
      await count(page, 'first', 1);
      site.direct(await unusedAddress());
      line.kill();
      if (clicks) await page.tab.locator('#first').dispatchEvent('click');
      await page.tab.clock.runFor(ms);
      await until(`the notice ${kind}`, () => page.tab.locator(`.waxwing-notice[data-kind=${kind}]`).count());
      site.direct(line.address);
    }
  });
});
