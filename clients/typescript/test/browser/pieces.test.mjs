// Streamed output, rows, and failures of uploads in a real browser.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { skip } from './chromium.mjs';
import { noDjango, Site } from './live-pages.mjs';

const HISTORY = 8;
const folder = (process.env.UPLOADS = mkdtempSync(join(tmpdir(), 'waxwing-uploads-')));
const site = new Site({ backend: 'pieces', nodes: 2, history: `${HISTORY} 1h 1MB` });
before(() => skip || site.start());
after(() => site.stop().then(() => rmSync(folder, { recursive: true })));

function addHook() {
  const seen = (globalThis.seen = []);
  const note = (name) => [name, () => seen.push(name)];
  const Row = Object.fromEntries(['mounted', 'updated', 'destroyed'].map(note));
  globalThis.waxwing = { hooks: { Row } };
}

/** Opens a user's page. Its `tell` controls the backend, and returns the number of renders. */
async function open(context, { name = site.name('user'), rows = 3, language = 'en' } = {}) {
  const prepare = (tab) => tab.addInitScript(addHook);
  const path = `/?name=${name}&rows=${rows}&language=${language}`;
  const page = await site.open(context, { path, prepare });
  const tell = async (command, values) => {
    const query = new URLSearchParams({ name, ...values });
    const response = await fetch(`${site.url}/do/${command}?${query}`, { method: 'POST' });
    assert.ok(response.ok, site.log);
    return response.json();
  };
  return Object.assign(page, { name, tell });
}

/** Starts the work, and returns a function that streams a text as one piece. */
async function ask(page) {
  await page.tab.click('#ask');
  let all = '';
  await page.shows('#answer', all);
  return async (text) => {
    await page.tell('say', { text });
    await page.shows('#answer', (all += text));
  };
}

const assertQuiet = (page) => assert.deepEqual([page.errors, page.exceptions], [[], []]);
const idsOf = (page) => page.tab.$$eval('#rows tr', (rows) => rows.map(({ id }) => id).join(' '));

const WITH_EACH_BACKEND = {
  async 'output reaches only its user, without renders'(context) {
    const [page, other] = await Promise.all([open(context), open(context)]);
    const say = await ask(page);
    const script = '<script>seen.push("secret")</script>';
    await say(script);
    const renders = await page.tell('renders');
    for (const text of ['bold', '😀']) await say(text);
    assert.equal(await page.tell('renders'), renders);
    await page.countTo(1);
    await say('!');
    const escaped = script.replaceAll('<', '&lt;').replaceAll('>', '&gt;');
    assert.equal(await page.tab.innerHTML('#answer'), `${escaped}<b>bold</b>😀!`);
    assert.equal(await page.tab.getAttribute('progress', 'value'), '0.5');
    await page.tell('say', { text: 'end' });
    await page.shows('#answer', `saved: ${script}bold😀!`);
    await other.countTo(1);
    assert.doesNotMatch(JSON.stringify(other.received), /secret|waxwing:pieces/);
    // The history still has the first run.
    await (await ask(page))('again');
    assertQuiet(page);
  },

  async 'failed work shows a notice'(context) {
    const page = await open(context);
    await (await ask(page))('half');
    await page.tell('say', { text: 'fail' });
    await page.shows('.waxwing-notice', 'That did not work. Please try again.');
  },

  async 'row of 2,000 costs one row'(context) {
    const page = await open(context, { rows: 2000 });
    await page.countTo(1);
    await page.tab.fill('[name=note]', 'typed');
    await page.tab.$eval('#rows', (list) => {
      const changed = (globalThis.changed = new Set());
      const rowOf = (node) => (node === list || node.id ? node : rowOf(node.parentNode));
      const note = (changes) => changes.forEach(({ target }) => changed.add(rowOf(target).id));
      const all = { subtree: true, childList: true, characterData: true, attributes: true };
      new globalThis.MutationObserver(note).observe(list, all);
    });
    const [renders, frames] = [await page.tell('renders'), page.received.length];
    await page.tab.click('#rename');
    await page.shows('#row-1', 'Renamed');
    await page.tab.waitForSelector('#rename:not(.phx-click-loading)');
    assert.ok(JSON.stringify(page.received.slice(frames)).length < 1024);
    assert.deepEqual(await page.read(() => [...globalThis.changed]), ['row-1']);
    assert.equal(await page.tab.inputValue('[name=note]'), 'typed');

    await page.tell('put', { id: 'new', text: 'New', at: 'start' });
    await page.tell('put', { id: 'new', text: '<b>' });
    await page.shows('#rows tr', '<b>');
    await page.tell('remove', { id: 'new' });
    await page.shows('#rows tr', 'Card 0');
    assert.deepEqual(await page.read(() => globalThis.seen), ['mounted', 'updated', 'destroyed']);
    assert.equal(await page.tell('renders'), renders);
    assertQuiet(page);
  },

  async 'slow render undoes no row'(context) {
    const page = await open(context);
    await page.countTo(1);
    const renders = await page.tell('hold');
    await page.tab.click('#add');
    await page.until('the render has its rows', async () => (await page.tell('renders')) > renders);
    await page.tell('remove', { id: '0' });
    await page.tell('put', { id: '3', text: 'Late' });
    await page.shows('#row-3', 'Late');
    await page.tell('release');
    await page.shows('#count', '2');
    await page.until('the rows stay', async () => (await idsOf(page)) === 'row-1 row-2 row-3');
  },
};

const WITH_DJANGO = {
  async 'row appears in the language of each page'(context) {
    const english = await open(context);
    const german = await open(context, { name: english.name, language: 'de' });
    for (const page of [english, german]) await page.countTo(1);
    for (const id of [3, 4]) {
      await english.tell('put', { id, text: 'Yes' });
      await english.shows(`#row-${id}`, 'Yes');
      await german.shows(`#row-${id}`, 'Ja');
    }
    assert.doesNotMatch(JSON.stringify(english.sent), /waxwing:render/);
    assertQuiet(german);
  },

  async 'ignored list takes a row of another language'(context) {
    const german = await open(context, { language: 'de' });
    await german.countTo(1);
    await german.tab.$eval('#rows', (it) => it.setAttribute('phx-update', 'ignore'));
    await german.tell('put', { id: 3, text: 'Yes' });
    await german.shows('#row-3', 'Yes');
  },
};

const file = (name, size = 5, mimeType = 'text/plain') => ({
  name,
  mimeType,
  buffer: Buffer.alloc(size, 'x'),
});

/** These test the script, so one backend is enough. */
const WITH_EXPRESS = {
  async 'output continues on another node, or from renders'(context) {
    const page = await open(context);
    const say = await ask(page);
    await say('a');
    const late = await open(context, { name: page.name });
    await late.shows('#answer', 'a');
    const miss = async (letters, node) => {
      await late.tab.evaluate(() => new Promise((end) => globalThis.liveSocket.disconnect(end)));
      for (const letter of letters) await say(letter);
      site.direct(site.cluster.web[node]);
      await late.tab.evaluate(() => globalThis.liveSocket.connect());
    };
    await miss('bc', 1);
    await late.shows('#answer', 'abc');
    await say('d');
    await late.shows('#answer', 'abcd');
    const tooMany = 'x'.repeat(HISTORY + 1);
    await miss(tooMany, 0);
    await late.shows('#answer', `saved: abcd${tooMany}`);
    await say('z');
    await page.tell('say', { text: 'end' });
    await late.shows('#answer', `saved: abcd${tooMany}z`);
    assertQuiet(late);
  },

  async 'page orders pieces, and drops repeated and endless ones'(context) {
    const page = await open(context);
    await ask(page);
    const deliver = (part, [topic, run, numbers]) => {
      const all = numbers ?? Array(100_000).keys();
      const pieces = Array.from(all, (n) => ({ run, n, add: [{ text: String(n) }] }));
      const detail = { part: part.id, topic, pieces };
      globalThis.dispatchEvent(new globalThis.CustomEvent('phx:waxwing:pieces', { detail }));
      return part.querySelector('#answer').textContent.trim();
    };
    const run = Date.now() + 1000;
    const steps = [
      [run, [0, 2, 0], '0'],
      [run, [1, 2, 1, 3], '0123'],
      [run - 1, [4], '0123'],
      [run + 1, [0], '0'],
      [run + 1, null, 'saved:'],
    ];
    for (const [id, numbers, text] of steps) {
      const values = [`lv:${page.name}`, id, numbers];
      assert.equal(await page.tab.$eval('[data-phx-session]', deliver, values), text);
    }
    await page.reports(/50,000 pieces/);
    await page.countTo(1);
  },

  async 'failed upload keeps the form, and sends no event'(context) {
    const page = await site.open(context);
    const { tab } = page;
    const posts = [];
    await tab.route('**/waxwing/upload?*', async (post) => {
      if (posts.push(post) === 1) await post.continue();
      else if (posts.length === 2) await post.abort();
    });
    await tab.fill('[name=title]', 'Wine');
    const failures = {
      file_too_large: [file('a.txt', 1001)],
      bad_file_type: [file('a.png', 5, 'image/png')],
      too_many_files: ['a.txt', 'b.txt', 'c.txt'].map((name) => file(name)),
      upload_failed: [file('a&b.txt'), file('ü.txt')],
    };
    for (const [reason, files] of Object.entries(failures)) {
      await tab.setInputFiles('[name=receipt]', files);
      await tab.click('#save');
      await tab.waitForSelector(`[name=receipt] + [data-reason=${reason}]`);
    }
    await tab.dblclick('#save');
    await page.until('the second file is posted again', () => posts.length === 3);
    await page.countTo(1);
    assert.equal(await tab.getAttribute('progress', 'value'), '0.5');
    assert.doesNotMatch(JSON.stringify(page.sent), /"save"/);
    await posts[2].continue();
    await page.shows('[data-reason=refused]', '<b>Not paid</b>');
    await page.countTo(2);
    await page.shows('[data-reason=refused]', '<b>Not paid</b>');
    await tab.fill('[name=title]', 'Taxi');
    await tab.click('#save');
    await page.shows('#saved', 'Taxi draft a&b.txt,ü.txt');
    await tab.waitForSelector('progress[value="0"]');
    assert.deepEqual([posts.length, await tab.locator('[data-reason]').count()], [3, 0]);
    assertQuiet(page);
  },
};

for (const kind of ['Express', 'Django']) {
  describe(kind, { skip: skip || (kind === 'Django' && noDjango) }, () => {
    before(() => site.startBackend(kind));
    after(() => site.stopBackend());
    const tests = { ...WITH_EACH_BACKEND, ...(kind === 'Express' ? WITH_EXPRESS : WITH_DJANGO) };
    for (const [name, run] of Object.entries(tests)) test(name, run);
  });
}
