// Components, commands and addresses in a real browser. Django and Express run the same table.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, describe, test } from 'node:test';
import { skip } from './chromium.mjs';
import { noDjango, Site } from './live-pages.mjs';

const site = new Site({ backend: 'components', nodes: 1 });
before(() => skip || site.start());
after(() => site.stop());

const row = (id) => `tr[id^="Editor-${id}-"]`;
const sent = (page, name) => page.sent.filter(([, , , event]) => event === name);
const requests = async () => (await fetch(`${site.url}/requests`)).json();
const assertStayed = (page) => assert.deepEqual([page.loads, page.exceptions, page.errors], [1, [], []]);
const has = (page, selector) => page.tab.waitForSelector(selector, { state: 'attached' });

async function openRows(context, ...ids) {
  const page = await site.open(context, { path: '/table' });
  for (const id of ids) {
    await page.tab.click(`${row(id)} .open`);
    await has(page, `${row(id)} .save`);
  }
  return page;
}

const WITH_EACH_BACKEND = {
  async 'autocomplete calls its own parent'(context) {
    const page = await site.open(context, { path: '/desk' });
    const [first, second] = await page.tab.locator('[data-phx-session]').all();
    const ids = await page.tab.$$eval('form', (forms) => forms.map(({ id }) => id));
    const source = await (await page.tab.request.get('/desk')).text();
    assert.ok(ids[0] !== ids[1] && ids.every((id) => source.includes(`id="${id}"`)), ids.join());
    await first.locator('input').fill('B');
    await second.locator('input').pressSequentially('Ant');
    await second.getByText('Ann', { exact: true }).waitFor({ state: 'detached' });
    await second.getByRole('button', { name: 'Anton' }).click();
    await second.locator('.owner', { hasText: 'Anton' }).waitFor();
    await page.until('the field is empty', async () => (await second.locator('input').inputValue()) === '');
    assert.deepEqual(await first.locator('.owner, button').allTextContents(), ['', 'Bob']);
    assertStayed(page);
  },

  async '200 editors need one join and request'(context) {
    const page = await openRows(context);
    assert.equal(await page.tab.locator('.open').count(), 200);
    const before = await requests();
    await page.tab.click(`${row(150)} .open`);
    await has(page, `${row(150)} .save`);
    assert.deepEqual([sent(page, 'phx_join').length, (await requests()) - before], [1, 1]);
    assert.equal(await page.tab.locator('.save').count(), 1);
    assertStayed(page);
  },

  async 'each row checks, saves and uploads alone'(context) {
    const page = await openRows(context, 2, 3);
    const { tab } = page;
    await tab.fill(`${row(2)} [name=title]`, 'Draft');
    await tab.fill(`${row(3)} [name=title]`, 'P');
    await page.shows(`${row(3)} i`, 'short');
    await page.shows(`${row(2)} i`, '');
    await tab.fill(`${row(3)} [name=title]`, 'Plan');
    await tab.setInputFiles(`${row(3)} [name=note]`, { name: 'a.txt', mimeType: 'text/plain', buffer: Buffer.from(' B') });
    await tab.click(`${row(3)} .save`);
    await page.shows(`${row(3)} .title`, 'Plan B');
    await page.shows('.waxwing-notice', 'Saved.');
    assert.equal(await tab.inputValue(`${row(2)} [name=title]`), 'Draft');
    assertStayed(page);
  },

  async 'reset in one row spares the others'(context) {
    const page = await openRows(context, 2, 3);
    const title = (id) => page.tab.locator(`${row(id)} [name=title]`);
    for (const id of [2, 3]) await title(id).fill('Draft');
    await page.tab.click(`${row(3)} .undo`);
    await page.until('the row is reset', async () => (await title(3).inputValue()) === 'Card 3');
    assert.equal(await title(2).inputValue(), 'Draft');
    assertStayed(page);
  },

  async 'nested child survives a reconnect, and calls upwards'(context) {
    const page = await openRows(context, 7);
    await page.tab.fill(`${row(7)} [name=text]`, 'B');
    await has(page, `${row(7)} [phx-value-name=Bob]`);
    site.balancer.cut();
    await page.until('the part joins again', () => sent(page, 'phx_join').length > 1);
    await page.isLive();
    await page.tab.click(`${row(7)} [phx-value-name=Bob]`);
    await page.shows('#owner', 'Bob has 7');
    assert.deepEqual([page.loads, page.exceptions], [1, []]);
  },

  async 'command finds the element and event of its row'(context) {
    const page = await openRows(context, 1, 10);
    await page.tab.click(`${row(1)} .more`);
    await page.shows(`${row(1)} .more`, '2');
    await page.tab.waitForSelector(`${row(1)} p`);
    await page.shows(`${row(10)} .more`, '0');
    assert.equal(await page.tab.isVisible(`${row(10)} p`), false);
    assertStayed(page);
  },

  async 'render keeps what commands have changed'(context) {
    const page = await site.open(context, { path: '/menu' });
    let count = 0;
    for (const [button, result, focus] of [
      ['toggle', '#menu:visible', '#q'],
      ['toggle', '#menu[style*=none]'],
      ['show', '#menu[style*=flex]', '#q'],
      ['hide', '#menu[style*=none]', '#show'],
      ['mark', '#count.a.b ~ #mark[lang=de]'],
      ['flip', '#count.b.c:not(.a)'],
      ['clear', '#count.c:not(.b)'],
      ['strip', '#strip[dir=rtl]:not([title])'],
      ['strip', '#strip[dir=ltr]'],
    ]) {
      await page.tab.click(`#${button}`);
      await has(page, result);
      if (focus) await has(page, `${focus}:focus`);
      await page.countTo((count += 1));
      assert.equal(await page.tab.locator(result).count(), 1, result);
    }
    assert.equal(sent(page, 'event').length, count);
    assertStayed(page);
  },

  async 'command carries markup as text'(context) {
    const page = await site.open(context, { path: '/menu' });
    await page.tab.evaluate(() => globalThis.addEventListener('said', ({ target }) => (globalThis.seen = [target.id])));
    await page.tab.click('#say');
    await page.shows('#said', `"'><b>&amp;{count}`);
    await page.sees('say');
    assertStayed(page);
  },

  async 'child reads the query, merges and navigates'(context) {
    const page = await site.open(context, { path: '/tickets?page=3&ticket=1' });
    await page.tab.click('#search');
    await page.shows('#search', 'page=3&ticket=1');
    await page.shows('#shown', 'x 1 1');
    await page.tab.waitForURL(({ searchParams }) => [...searchParams].sort().join(' ') === 'q,x ticket,1');
    assertStayed(page);
    await page.tab.click('#leave');
    await page.tab.waitForURL('/menu?from=list');
    await page.shows('.waxwing-notice', 'Left.');
  },

  async 'presence follows the state'(context) {
    const room = site.name('room');
    const ann = await site.open(context, { path: '/tickets?ticket=1', room });
    const bob = await site.open(context, { path: '/tickets', room });
    await ann.shows('#shown', '- 1 1');
    await bob.tab.click('#next');
    await bob.shows('#shown', '- 2 1');
    await ann.tab.click('#next');
    for (const page of [ann, bob]) await page.shows('#shown', '- 2 2');
    await ann.tab.click('#close');
    await ann.shows('#shown', '- 0 0');
    await bob.shows('#shown', '- 2 1');
  },
};

for (const [kind, file] of [['Express', 'components-express.mjs'], ['Django', 'components_django.py']]) {
  test(`autocomplete for ${kind} has at most 25 lines`, () => {
    const source = readFileSync(new URL(file, import.meta.url), 'utf8');
    const lines = /autocomplete begins\.\n(.+)\n\S+ The autocomplete ends/s.exec(source)[1].trim().split('\n');
    assert.ok(lines.length <= 25, `${lines.length} lines`);
  });

  describe(kind, { skip: skip || (kind === 'Django' && noDjango) }, () => {
    before(() => site.startBackend(kind));
    after(() => site.stopBackend());
    for (const [name, run] of Object.entries(WITH_EACH_BACKEND)) test(name, run);
  });
}
