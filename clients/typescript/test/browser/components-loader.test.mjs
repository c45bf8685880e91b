// Pages that load while the nodes are down, with the tags of both packages.
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { unusedAddress } from '../nodes.mjs';
import { skip } from './chromium.mjs';
import { noDjango, Site } from './live-pages.mjs';

const OFFLINE = '.waxwing-notice[data-kind=offline]';
const ERROR = '.waxwing-notice[data-kind=error]';
const LIBRARIES = {
  Turbo: '@hotwired/turbo/dist/turbo.es2017-esm.js',
  'htmx 2': 'htmx-2/dist/htmx.js',
  'htmx 4': 'htmx.org/dist/htmx.js',
};
const hasLibraries = existsSync(new URL('../../../../scripts/checks/node_modules/htmx-2', import.meta.url));
const noLibraries = !hasLibraries && !process.env.CI && 'run npm ci in scripts/checks';

const site = new Site({ backend: 'components', nodes: 1 });
before(() => skip || site.start());
after(() => site.stop());

const comeBack = () => site.direct(site.cluster.web[0]);
const isGone = (page, selector) => page.tab.waitForSelector(selector, { state: 'detached' });

/** `options` is `window.waxwing`. `page.tries` counts the requests for the script. */
async function openOffline(context, { options, hasClock, ...others } = {}) {
  site.direct(await unusedAddress());
  site.balancer.cut();
  context.after(comeBack);
  let tries = 0;
  const prepare = async (tab) => {
    tab.on('requestfailed', (request) => (tries += request.url().endsWith('/v1/live.js')));
    if (hasClock) await tab.clock.install();
    await tab.addInitScript((options) => {
      Object.assign(globalThis, { waxwing: options, seen: [] });
      globalThis.addEventListener('phx:waxwing:error', ({ detail }) => globalThis.seen.push(detail.reason));
    }, options);
  };
  const page = await site.open(context, { path: '/menu', isLive: false, prepare, ...others });
  return Object.defineProperty(page, 'tries', { get: () => tries });
}

async function assertComesAlive(page) {
  comeBack();
  await page.isLive();
  await isGone(page, OFFLINE);
  await page.countTo(1);
  assert.equal(await page.tab.locator('.waxwing-notice').count(), 0);
  assert.deepEqual([page.loads, page.exceptions, page.errors, page.sockets.length], [1, [], [], 1]);
}

const WITH_EACH_BACKEND = {
  async 'page says that it is offline, and returns'(context) {
    const page = await openOffline(context, { nonce: 'abc', policy: "'nonce-abc'" });
    await page.shows(OFFLINE, 'Connection lost. Reconnecting…');
    const box = await page.tab.locator(OFFLINE).boundingBox();
    assert.ok(box.y > page.tab.viewportSize().height / 2, 'the styles apply');
    await page.tab.fill('#text', 'secret');
    await page.tab.keyboard.press('Enter');
    await page.shows(ERROR, 'That did not work. Please try again.');
    await page.until('a retry has failed', () => page.tries > 1);
    await assertComesAlive(page);
    assert.deepEqual([await page.tab.inputValue('#text'), new URL(page.tab.url()).search], ['secret', '']);
  },

  async 'policy without inline scripts leaves the page live'(context) {
    const page = await site.open(context, { path: '/menu', policy: `http://${site.balancer.address}` });
    await page.countTo(1);
    assert.deepEqual([await page.read(() => 'waxwingLoader' in globalThis), page.exceptions], [false, []]);
  },
};

for (const kind of ['Express', 'Django']) {
  describe(kind, { skip: skip || (kind === 'Django' && noDjango) }, () => {
    before(() => site.startBackend(kind));
    after(() => site.stopBackend());
    for (const [name, run] of Object.entries(WITH_EACH_BACKEND)) test(name, run);
  });
}

describe('loader', { skip }, () => {
  before(() => site.startBackend('Express'));
  after(() => site.stopBackend());

  test('notices have the texts of the page', async (context) => {
    const page = await openOffline(context, { options: { texts: { offline: 'Getrennt', error: '<b>Fehler' } } });
    await page.tab.click('#add');
    await page.shows(ERROR, '<b>Fehler');
    await page.shows(OFFLINE, 'Getrennt');
  });

  test('page without notices receives the error', async (context) => {
    const page = await openOffline(context, { options: { notices: false } });
    await page.until('two retries have failed', () => page.tries > 2);
    await page.tab.click('#add');
    await page.sees('connection_lost');
    assert.equal(await page.tab.locator('.waxwing-notice').count(), 0);
    await assertComesAlive(page);
  });

  test('pauses grow to at most 10 seconds', async (context) => {
    const page = await openOffline(context, { hasClock: true });
    await page.pause();
    await page.tab.evaluate(() => {
      const { setTimeout } = globalThis;
      globalThis.setTimeout = (run, ms) => setTimeout(run, ms, void globalThis.seen.push(ms));
    });
    const pauses = () => page.read(() => globalThis.seen);
    for (let count = 1; count <= 8; count += 1) {
      await page.tab.clock.runFor(10_000);
      await page.until('the retry has failed', async () => (await pauses()).length >= count);
    }
    const late = (await pauses()).slice(3);
    assert.ok(late.every((ms) => ms > 4000 && ms < 10_000) && new Set(late).size > 1, late.join());
    assert.ok(await page.tab.locator('script[src$="/v1/live.js"]').count() <= 2);
  });

  test('click during a slow load shows an error', async (context) => {
    const page = await site.open(context, { path: '/other', isLive: false });
    let script;
    await page.tab.route('**/v1/live.js', (route) => (script = route));
    await page.tab.goto('/menu', { waitUntil: 'commit' });
    await page.tab.waitForSelector(OFFLINE);
    await page.tab.click('#add');
    await script.fallback();
    await page.isLive();
    await page.shows(ERROR, 'That did not work. Please try again.');
    await page.countTo(1);
    await isGone(page, '.waxwing-notice');
  });

  for (const [name, library] of Object.entries(LIBRARIES)) {
    test(`page from ${name} comes alive too`, { skip: noLibraries }, async (context) => {
      const page = await openOffline(context, { path: '/tickets', library, nonce: 'abc', policy: "'nonce-abc'" });
      await page.tab.waitForSelector(OFFLINE);
      await page.tab.click('#away');
      await page.tab.waitForSelector('#add');
      assert.equal(await page.tab.locator(`${OFFLINE}:visible`).count(), 1);
      await assertComesAlive(page);
      await page.tab.click('#link');
      await page.tab.waitForURL('/menu?a=1');
      await page.countTo(2);
      assert.deepEqual(page.errors, []);
    });
  }
});
