// A list that stays beside a pane while the path changes. The address and the page must agree.
/* global document, history */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { skip } from './chromium.mjs';
import { noLibraries } from './libraries.mjs';
import { Site } from './live-pages.mjs';

const site = new Site({ backend: 'desk', nodes: 1 });
before(() => skip || site.start().then(() => site.startBackend('Express')));
after(() => site.stop());

const open = (context, layout, options) => site.open(context, { layout, path: '/tickets/7', ...options });
const go = (page, steps) => page.tab.evaluate((it) => history.go(it), steps);
const assertStayed = (page) => assert.deepEqual([page.loads, page.exceptions, page.errors], [1, [], []]);

/** Waits until the address, the list and the pane all show this. */
async function agrees(page, address) {
  const { pathname, searchParams } = new URL(address, site.url);
  searchParams.sort();
  await page.isAt(address);
  await page.shows('h1', pathname.split('/').at(-1));
  await page.isLive();
  for (const id of ['list', 'pane']) await page.shows(`#${id}-query`, `${searchParams}`);
}

async function follow(page, selector, address) {
  await page.tab.click(selector);
  await agrees(page, address);
}

describe('kept list', { skip: skip || noLibraries }, () => {
  for (const layout of ['turbo', 'turbo-frame', 'htmx-2', 'htmx-4']) {
    test(`${layout}: links, search and history agree`, async (context) => {
      const page = await open(context, layout);
      await page.tab.fill('#note', 'typed');
      await follow(page, '#third', '/tickets/7?page=3');
      await follow(page, '.to-8', '/tickets/8?page=3');
      await follow(page, '#jump', '/tickets/8?page=3#note');
      await follow(page, '#closed', '/tickets/8?status=closed');
      await page.tab.fill('#q', 'late');
      await agrees(page, '/tickets/8?status=closed&q=late');
      await follow(page, '.to-6', '/tickets/6?q=late&status=closed');
      await follow(page, '#all', '/tickets/6?status=all');
      for (const [steps, address] of [
        [-1, '/tickets/6?q=late&status=closed'],
        [-1, '/tickets/8?status=closed&q=late'],
        [-1, '/tickets/8?page=3#note'],
        [-1, '/tickets/8?page=3'],
        [-1, '/tickets/7?page=3'],
        [-1, '/tickets/7'],
        [3, '/tickets/8?page=3#note'],
        [3, '/tickets/6?status=all'],
        [-6, '/tickets/7'],
      ]) {
        await go(page, steps);
        await agrees(page, address);
        assert.equal(await page.tab.inputValue('#q'), new URL(address, site.url).searchParams.get('q') ?? '');
      }
      assert.equal(await page.tab.inputValue('#note'), 'typed');
      assertStayed(page);
    });

    test(`${layout}: Back within a page keeps the pane's state`, async (context) => {
      const page = await open(context, layout);
      await follow(page, '.to-8', '/tickets/8');
      await page.tab.click('#like');
      await follow(page, '#closed', '/tickets/8?status=closed');
      await go(page, -1);
      await agrees(page, '/tickets/8');
      await page.tab.click('#like');
      await page.shows('#like', '2');
    });

    test(`${layout}: late script takes over`, async (context) => {
      let script;
      const isWanted = new Promise((resolve) => (script = resolve));
      let isDown = true;
      const prepare = (tab) => tab.route('**/v1/live.js*', (route) => (isDown ? route.abort() : script(route)));
      const page = await open(context, layout, { prepare, path: '/tickets/7?page=3', isLive: false });
      await page.tab.$eval('.to-8', (it) => it.click());
      await page.shows('h1', '8');
      await page.tab.fill('#q', 'early');
      isDown = false;
      await (await isWanted).fallback();
      await agrees(page, '/tickets/8?q=early');
      await page.tab.click('#like');
      await follow(page, '#closed', '/tickets/8?status=closed');
      await go(page, -1);
      await agrees(page, '/tickets/8?q=early');
      await page.tab.click('#like');
      await page.shows('#like', '2');
      await go(page, -1);
      await agrees(page, '/tickets/7?page=3');
      assertStayed(page);
    });
  }

  for (const layout of ['none', 'turbo', 'turbo-frame', 'htmx-2', 'htmx-4']) {
    test(`${layout}: event navigates with its query and flash`, async (context) => {
      const page = await open(context, layout, { path: '/tickets/7?page=3' });
      await follow(page, '#open', '/tickets/9?page=3');
      await page.shows('#waxwing-notices', 'Opened');
      await follow(page, '#elsewhere', '/tickets/5');
      await follow(page, '#closed', '/tickets/5?status=closed');
      await follow(page, '#swap', '/tickets/9?status=closed');
      assert.equal(page.loads, layout === 'none' ? 4 : 1);
      await go(page, -1);
      await agrees(page, '/tickets/5');
      await page.until('the link has gone', () => page.read(() => !document.querySelector('a[hidden]')));
    });
  }

  for (const [layout, way] of [['none', 'redirect'], ['none', 'link'], ['turbo', 'link'], ['htmx-4', 'link']]) {
    test(`${layout}: deleted record interrupts no slow ${way}`, async (context) => {
      // Playwright can't look into a page that is being left, so the page itself releases the next one.
      const page = await open(context, layout);
      await page.hold();
      await page.tab.evaluate((way) => {
        const { error } = console;
        console.error = (text) => {
          error(text);
          // A notice would appear 2 s after the first refusal.
          setTimeout(() => {
            globalThis.sessionStorage.notices ??= document.querySelectorAll('.waxwing-notice').length;
            void fetch('/release', { method: 'POST' });
          }, 3000);
        };
        document.querySelector(way === 'link' ? '#slow' : '#remove').click();
        if (way === 'link') void fetch('/remove', { method: 'POST' });
      }, way);
      await agrees(page, '/tickets/slow');
      assert.equal(await page.tab.evaluate('sessionStorage.notices'), '0');
    });
  }

  test('list outlives the record of its first address', async (context) => {
    const page = await open(context, 'turbo', { prepare: (tab) => tab.clock.install() });
    await page.tab.request.post('/remove');
    await page.shows('#waxwing-notices', 'This no longer exists.');
    await follow(page, '.to-8', '/tickets/8');
    await page.tab.clock.fastForward(40_000);
    await page.until('the list has a new token', () => page.sent.some((it) => /^lv:list/.test(it[2]) && it[3] === 'access_token'));
    assert.equal(page.loads, 1);
  });

  test("permanent element takes another team's list", async (context) => {
    const page = await open(context, 'turbo');
    await follow(page, '#foreign', '/tickets/foreign');
    await page.shows('#team', '2');
    await go(page, -1);
    await page.shows('#team', '1');
    await page.tab.fill('#note', 'typed');
    await follow(page, '.to-8', '/tickets/8');
    assert.equal(await page.tab.inputValue('#note'), 'typed');
  });

  test('late merge applies to the present address', async (context) => {
    const page = await open(context, 'turbo');
    await follow(page, '#closed', '/tickets/7?status=closed');
    await follow(page, '.to-8', '/tickets/8?status=closed');
    await follow(page, '#third', '/tickets/8?page=3');
    const release = await page.hold();
    await page.tab.fill('#q', 'late');
    await go(page, -2);
    await page.shows('h1', '7');
    await release();
    await agrees(page, '/tickets/7?status=closed&q=late');
    assertStayed(page);
  });

  test('answer of a replaced pane shows its flash', async (context) => {
    const page = await open(context, 'htmx-4');
    const release = await page.hold();
    await page.tab.click('#close');
    await follow(page, '.to-8', '/tickets/8');
    await release();
    await page.shows('#waxwing-notices', 'Closed');
    await page.until('the pane has left', () => page.sent.some((it) => it[3] === 'phx_leave'));
    assertStayed(page);
  });

  test('waiting click of a replaced pane shows an error', async (context) => {
    const page = await open(context, 'htmx-4');
    await page.disconnect();
    await page.tab.click('#like');
    await page.tab.click('.to-8');
    await page.reports(/"like".*not_connected/);
    await page.connect();
    await page.tab.click('#like');
    await page.shows('#like', '1');
    assert.equal(page.sent.filter((it) => it[3] === 'event').length, 1);
  });

  for (const layout of ['htmx-2', 'htmx-4']) {
    test(`${layout}: Back without a backend is undone`, async (context) => {
      const page = await open(context, layout);
      await follow(page, '#closed', '/tickets/7?status=closed');
      await follow(page, '.to-8', '/tickets/8?status=closed');
      await page.tab.route('**/tickets/7*', (route) => route.abort(), { times: 1 });
      await go(page, -1);
      await page.tab.waitForSelector('.waxwing-notice[data-kind=error]');
      await agrees(page, '/tickets/8?status=closed');
      await go(page, -1);
      await agrees(page, '/tickets/7?status=closed');
    });

    test(`${layout}: link without a backend shows an error`, async (context) => {
      const page = await open(context, layout);
      await page.tab.route('**/tickets/8', (route) => route.abort());
      await page.tab.click('.to-8');
      await page.tab.waitForSelector('.waxwing-notice[data-kind=error]');
      await agrees(page, '/tickets/7');
    });

    test(`${layout}: entry before an anchor is restored`, async (context) => {
      const page = await open(context, layout);
      await follow(page, '#jump', '/tickets/7#note');
      await follow(page, '.to-8', '/tickets/8');
      await go(page, -2);
      await agrees(page, '/tickets/7');
    });
  }

  // The betas of htmx 4 restore only entries with their mark, and add it to no entry with a state.
  test('entry that htmx leaves gets its mark', async (context) => {
    const page = await open(context, 'none');
    await page.tab.evaluate(() => history.pushState({ htmx: true }, '', '/tickets/8'));
    await go(page, -1);
    await page.isAt('/tickets/7');
    assert.equal(await page.tab.evaluate(() => history.state.htmx), true);
  });
});

describe('address without a library', { skip }, () => {
  test('Back to an anchor keeps the parts', async (context) => {
    const page = await open(context, 'none');
    await follow(page, '#jump', '/tickets/7#note');
    await follow(page, '#closed', '/tickets/7?status=closed');
    await go(page, -1);
    await agrees(page, '/tickets/7#note');
    await page.tab.click('#like');
    await page.shows('#like', '1');
    assertStayed(page);
  });

  for (const [part, link, reason] of [['its own', '#secret', /forbidden/], ['another', '#gone', /not_found/]]) {
    test(`link that ${part} part refuses changes nothing`, async (context) => {
      const page = await open(context, 'none', { path: '/tickets/7?page=3' });
      await page.tab.click(link);
      await page.reports(reason);
      await page.tab.click('#like');
      await page.shows('#like', '1');
      await agrees(page, '/tickets/7?page=3');
    });
  }

  test('reconnect repeats no search', async (context) => {
    const page = await open(context, 'none');
    await page.tab.fill('#q', 'late');
    await agrees(page, '/tickets/7?q=late');
    await follow(page, '#third', '/tickets/7?page=3');
    await page.disconnect();
    await page.connect();
    assert.equal(page.sent.filter((it) => it[4].event === 'search').length, 1);
    await agrees(page, '/tickets/7?page=3');
  });

  test('Back during a long outage fails, and catches up', async (context) => {
    const page = await open(context, 'none', { prepare: (tab) => tab.clock.install() });
    await follow(page, '#third', '/tickets/7?page=3');
    await page.disconnect();
    await go(page, -1);
    await page.isAt('/tickets/7');
    await page.tab.clock.fastForward(8000);
    await page.reports(/new address.*not_connected/);
    await page.connect();
    await agrees(page, '/tickets/7');
    assert.equal(page.loads, 1);
  });

  test('event navigates to no other site', async (context) => {
    const page = await open(context, 'none');
    await page.tab.click('#abroad');
    await page.reports(/can't navigate to/);
    assert.equal(page.loads, 1);
  });
});
