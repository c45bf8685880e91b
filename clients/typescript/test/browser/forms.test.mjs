// Forms, uploads, notices, addresses and timers in a real browser. Each page has the content
// security policy of the manual.
import assert from 'node:assert/strict';
import { createHash, randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { unusedAddress } from '../nodes.mjs';
import { skip } from './chromium.mjs';
import { noDjango, Site } from './live-pages.mjs';

const PNG = Buffer.from('89504e470d0a1a0a', 'hex');
const NOTICE = '.waxwing-notice';

const folder = mkdtempSync(join(tmpdir(), 'waxwing-uploads-'));
const site = new Site({ backend: 'forms', nodes: 1 });
before(() => skip || site.start());
after(() => site.stop().then(() => rmSync(folder, { recursive: true })));

function startBackend(kind) {
  const nodes = `http://${site.balancer.address} ws://${site.balancer.address}`;
  const POLICY = `default-src 'self'; script-src 'nonce-abc'; connect-src 'self' ${nodes}`;
  Object.assign(process.env, { POLICY, UPLOADS: folder, NODE_ENV: 'development' });
  return site.startBackend(kind);
}

const open = (context, parts, options) =>
  site.open(context, { path: `/parts/${parts}`, ...options });
const configure = (settings) => (tab) =>
  tab.addInitScript((it) => (globalThis.waxwing = it), settings);
const hashOf = (content) => createHash('sha256').update(content).digest('hex');
const count = (page, selector) => page.tab.locator(selector).count();
const assertQuiet = (page) => assert.deepEqual([page.errors, page.exceptions], [[], []]);
const storedFiles = () =>
  readdirSync(folder, { recursive: true, withFileTypes: true }).filter((it) => it.isFile());

/** Causes a render, as another user would. */
async function wave(page) {
  await page.shows('#waves', await (await fetch(`${site.url}/wave`)).text());
}

async function fillNote({ tab }, text, password) {
  await tab.click('#open');
  await tab.check('#agree');
  await tab.fill('#password', password);
  await tab.fill('#text', text);
}

const fieldsOf = ({ tab }) =>
  Promise.all([tab.inputValue('#text'), tab.inputValue('#password'), tab.isChecked('#agree')]);

const WITH_EACH_BACKEND = {
  async 'fields, errors and dialog outlive other renders'(context) {
    const page = await open(context, 'note');
    const { tab } = page;
    await tab.click('summary');
    await tab.click('#open');
    await tab.fill('#password', 'abc');
    await page.shows('#password-error', 'wrong');
    await page.shows('#agree-error', '');
    await tab.check('#agree');
    await tab.uncheck('#agree');
    await tab.fill('#text', 'a+b=c & 100%');
    await page.shows('#preview', 'a+b=c');
    await wave(page);
    for (const name of ['password', 'agree']) await page.shows(`#${name}-error`, 'wrong');
    assert.deepEqual(await fieldsOf(page), ['a+b=c & 100%', 'abc', false]);
    assert.equal(await count(page, '#help[open], #dialog[open]:modal'), 2);

    await tab.check('#agree');
    await tab.fill('#password', 'green kettle');
    await tab.press('#password', 'Enter');
    await page.shows('#saved', `text ${hashOf('a+b=c & 100%')}`);
    await tab.click('#open');
    assert.deepEqual(await fieldsOf(page), ['', '', false]);
    assert.doesNotMatch(JSON.stringify(page.received), /kettle/);
    assertQuiet(page);
  },

  async 'text of 1 MB is kept and saved'(context) {
    const page = await open(context, 'note');
    const text = 'ж'.repeat(500_000);
    await fillNote(page, '', 'secret');
    // Chromium needs seconds to lay out this text.
    await page.tab.$eval('#text', (field, value) => {
      const sheet = new globalThis.CSSStyleSheet();
      sheet.replaceSync('#text { display: none }');
      globalThis.document.adoptedStyleSheets.push(sheet);
      field.value = value;
    }, text);
    await page.tab.dispatchEvent('#text', 'input');
    await page.shows('#preview', 'жжжжж');
    await wave(page);
    await page.tab.click('#save');
    await page.shows('#saved', `text ${hashOf(text)}`);
    assertQuiet(page);
  },

  async 'file reaches the event without passing a node'(context) {
    const page = await open(context, 'note');
    const { tab } = page;
    const submit = async (buffer) => {
      await tab.setInputFiles('#photo', { name: 'Köln & I.png', mimeType: 'image/png', buffer });
      await tab.click('#save');
    };
    await fillNote(page, 'Hello', 'abc');
    await submit(Buffer.from('This is no image.'));
    await tab.waitForSelector('#photo + [data-reason=bad_file_type]');
    assert.deepEqual(storedFiles(), []);

    const photo = Buffer.concat([PNG, randomBytes(3_000_000)]);
    await submit(photo);
    await tab.waitForSelector('progress[value="1"]');
    await page.until('the form is sent', () => page.sent.some((it) => it[4].event === 'save'));
    await wave(page);
    await tab.fill('#password', 'secret');
    assert.equal(storedFiles().length, 1);
    await tab.click('#save');
    await page.shows('#saved', `Köln & I.png ${hashOf(photo)}`);
    await page.until('the upload is deleted', () => storedFiles().length === 0);
    assert.equal(await tab.inputValue('#photo'), '');
    assert.ok(JSON.stringify(page.sent).length < 20_000);
    assertQuiet(page);
  },

  async 'submit before the script loads sends nothing'(context) {
    const page = await site.open(context, { path: '/other', isLive: false });
    const { tab } = page;
    let script;
    await tab.route('**/v1/live.js', (route) => (script = route));
    await tab.goto('/parts/login', { waitUntil: 'commit' });
    await tab.fill('#password', 'secret');
    await tab.press('#password', 'Enter');
    await (await page.until('the page requests the script', () => script)).fallback();
    await page.isLive();
    assert.deepEqual([new URL(tab.url()).search, page.loads], ['', 2]);
    await tab.press('#password', 'Enter');
    await page.shows(NOTICE, '6 letters');
  },

  async 'failures and flashes show a notice'(context) {
    const prepare = configure({ texts: { sold_out: 'Ausverkauft' } });
    const page = await open(context, 'actions', { prepare });
    const { tab } = page;
    await tab.click('#crash');
    assert.match(await tab.innerText(NOTICE), /^That did not work.*Error: a <b>mistake<\/b>$/);
    const colour = await tab.$eval(NOTICE, (it) => globalThis.getComputedStyle(it).color);
    assert.equal(colour, 'rgb(255, 255, 255)');
    await tab.click('#refuse');
    await page.shows('#waxwing-notices', 'Ausverkauft');
    await tab.click('#leave');
    await tab.waitForURL('/');
    await page.shows(`${NOTICE}[data-kind=success]`, '<b>Saved</b>');
    await tab.reload();
    assert.equal(await count(page, NOTICE), 0);
  },

  async 'plain form posts the CSRF token'(context) {
    const page = await open(context, 'actions');
    assert.equal(await page.tab.inputValue('[type=hidden]'), 'waxwing-csrf');
    await page.tab.click('#pay');
    await page.shows('h1', 'Paid');
  },

  async 'part is a row of a table'(context) {
    const page = await open(context, 'row');
    await page.countTo(1);
    assert.equal(await count(page, 'tbody > tr[data-phx-session] > td'), 2);
    assert.equal(await count(page, '#count'), 1);
    assertQuiet(page);
  },

  async 'all parts follow a replaced address'(context) {
    const page = await open(context, 'results,search?q=tit');
    const { tab } = page;
    for (const [act, q] of [
      [() => tab.click('#link'), 'owl'],
      [() => tab.press('#q', 'End').then(() => tab.keyboard.type('e')), 'owle'],
      [() => tab.keyboard.type('ts'), 'owlets'],
      [() => tab.goBack(), 'tit'],
      [() => tab.goForward(), 'owlets'],
    ]) {
      await act();
      await page.shows('#results', q);
      await page.until(`the field has ${q}`, async () => (await tab.inputValue('#q')) === q);
      assert.equal(new URL(tab.url()).search, `?q=${q}`);
    }
    assert.equal(page.loads, 1);
    assertQuiet(page);
  },

  async 'timers run while their elements exist'(context) {
    const page = await open(context, 'clock,row', { prepare: (tab) => tab.clock.install() });
    await page.shows('#ticks', '103');
    await page.tab.click('#hurry');
    await page.reports(/"fast".*invalid_timer/);
    await page.tab.clock.fastForward(5000);
    await page.countTo(1);
    assert.equal(page.sent.filter((it) => it[4].event === 'tick').length, 4);
  },
};

const WITH_EXPRESS = {
  async 'closing button does not submit its form'(context) {
    const page = await open(context, 'note');
    await fillNote(page, 'draft', 'secret');
    await page.tab.click('#cancel');
    await fillNote(page, 'final', 'secret');
    await page.tab.press('#password', 'Enter');
    await page.shows('#saved', `text ${hashOf('final')}`);
    assert.equal(page.sent.filter((it) => it[4].event === 'save').length, 1);
  },

  async 'CSV file from Windows is accepted'(context) {
    const page = await open(context, 'note');
    await fillNote(page, 'table', 'secret');
    const file = { name: 'a.csv', mimeType: 'application/vnd.ms-excel', buffer: Buffer.from('a') };
    await page.tab.setInputFiles('#photo', file);
    await page.tab.click('#save');
    await page.shows('#saved', `a.csv ${hashOf('a')}`);
  },

  async 'flash replaces the notice of a failure'(context) {
    const page = await open(context, 'actions');
    await page.tab.click('#refuse');
    await page.tab.waitForSelector(NOTICE);
    await page.tab.click('#greet');
    await page.shows(`${NOTICE}[data-kind=info]`, 'Hello');
    assert.equal(await count(page, NOTICE), 1);
  },

  async 'lost connection shows a notice, unless turned off'(context) {
    const quiet = await open(context, 'actions', { prepare: configure({ notices: false }) });
    const page = await open(context, 'actions');
    await quiet.tab.click('#refuse');
    await quiet.reports(/sold_out/);
    site.direct(await unusedAddress());
    context.after(() => site.direct(site.cluster.web[0]));
    site.balancer.cut();
    await page.shows(`${NOTICE}[data-kind=offline]`, 'Connection lost. Reconnecting…');
    assert.equal(await count(quiet, NOTICE), 0);
    site.direct(site.cluster.web[0]);
    await page.tab.waitForSelector(NOTICE, { state: 'detached' });
  },
};

const WITH_DJANGO = {
  async 'impossible date shows its error before the submit'(context) {
    const page = await open(context, 'birthday');
    await page.tab.selectOption('[name=born_month]', '2');
    await page.tab.selectOption('[name=born_day]', '31');
    await page.shows('.errorlist', 'Enter a valid date.');
    assert.equal(await page.tab.inputValue('[name=born_month]'), '2');
  },
};

for (const [kind, cases, reason] of [
  ['Express', WITH_EXPRESS, skip],
  ['Django', WITH_DJANGO, skip || noDjango],
]) {
  describe(`forms with ${kind}`, { skip: reason }, () => {
    before(() => startBackend(kind));
    after(() => site.stopBackend());
    for (const [name, run] of Object.entries({ ...WITH_EACH_BACKEND, ...cases })) test(name, run);
  });
}
