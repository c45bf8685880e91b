// Each action of a user has one outcome, and the user sees it: also during a join or an outage.
/* global document */
import assert from 'node:assert/strict';
import { after, before, describe, test } from 'node:test';
import { skip } from './chromium.mjs';
import { Site } from './live-pages.mjs';

const ERROR = '.waxwing-notice[data-kind=error]';

const site = new Site({ backend: 'desk', nodes: 1 });
before(() => skip || site.start().then(() => site.startBackend('Express')));
after(() => site.stop());

const assertStayed = (page) => assert.deepEqual([page.loads, page.exceptions], [1, []]);
/** Unlike Playwright's click, these take no time on a busy machine. */
const click = (page, ...selectors) =>
  page.tab.evaluate((all) => all.forEach((it) => document.querySelector(it).click()), selectors);

/** Opens a page whose actions expire only when the test moves its clock. */
async function openPaused(context) {
  const page = await site.open(context, { prepare: (tab) => tab.clock.install() });
  await page.disconnect();
  await page.tab.clock.pauseAt((await page.tab.evaluate(() => Date.now())) + 60_000);
  return page;
}

async function actInEachWay(page) {
  await click(page, '#click', '#click', '#command', '#hook');
  await page.tab.press('#keys', 'x');
  await page.tab.locator('#text').pressSequentially('Hi');
  await click(page, '#save', '#second');
}

describe('actions of a part that is not joined', { skip }, () => {
  test('each kind waits, and runs once in its order', async (context) => {
    const page = await openPaused(context);
    await actInEachWay(page);
    assert.equal(await page.tab.textContent('#click'), 'wait');
    await page.tab.clock.runFor(7900);
    await page.connect();
    await page.isAt('/?id=2');
    await page.shows('#log', 'click 1,command 1,hook 1,x 1,check Hi,save Hi');
    assert.deepEqual([await page.tab.inputValue('#text'), await page.tab.textContent('#click')], ['', 'click']);
    assertStayed(page);
  });

  test('each kind fails after 8 seconds, and text stays', async (context) => {
    const page = await openPaused(context);
    await actInEachWay(page);
    await page.tab.clock.runFor(8000);
    await page.tab.waitForSelector(ERROR);
    await page.until('six actions have failed', () => page.errors.filter((it) => /not_connected/.test(it)).length === 6);
    assert.ok(await page.tab.evaluate('isRejected'));
    assert.ok(await page.tab.isEnabled('#save'));
    await page.connect();
    await click(page, '#click');
    await page.shows('#log', 'check Hi,click 1');
    await page.isAt('/');
    assert.equal(await page.tab.inputValue('#text'), 'Hi');
    assertStayed(page);
  });

  for (const isJoinFirst of [false, true]) {
    test(`form works after its submit has expired ${isJoinFirst ? 'after' : 'before'} the join`, async (context) => {
      const page = await openPaused(context);
      const release = await page.hold();
      await page.tab.fill('#text', 'Hi');
      await click(page, '#save');
      await page.tab.clock.runFor(7000);
      if (isJoinFirst) await page.connect();
      await page.tab.clock.runFor(1000);
      await page.tab.waitForSelector(ERROR);
      if (!isJoinFirst) await page.connect();
      await release();
      await page.shows('#log', 'check Hi');
      assert.equal(await page.tab.locator('[class*=-loading], [data-phx-ref-src], :disabled').count(), 0);
      await click(page, '#save');
      await page.shows('#log', 'check Hi,save Hi');
    });
  }

  test('action that has waited fails within 15 seconds', async (context) => {
    const page = await openPaused(context);
    context.after(await page.hold().then((release) => () => release().catch(() => {})));
    await click(page, '#click');
    await page.tab.clock.runFor(7000);
    await page.connect();
    await page.until('the event is sent', () => page.sent.some((it) => it[3] === 'event'));
    assert.ok(await page.tab.isDisabled('#click'));
    await page.tab.clock.runFor(8000);
    assert.equal(await page.tab.locator(ERROR).count(), 1);
  });

  test('actions before the first join run', async (context) => {
    const joins = [];
    const prepare = (tab) => tab.routeWebSocket(/\/v1\/live\//, (socket) => {
      const node = socket.connectToServer();
      socket.onMessage((text) => (text.includes('phx_join') ? joins.push(() => node.send(text)) : node.send(text)));
    });
    const page = await site.open(context, { prepare, isLive: false });
    const join = await page.until('the part joins', () => joins[0]);
    await page.tab.fill('#text', 'Hi');
    await click(page, '#save', '#click');
    join();
    await page.shows('#log', 'check Hi,save Hi,click 1');
  });

  test('click behind a link reaches no other record', async (context) => {
    const page = await openPaused(context);
    await click(page, '#second', '#click', '#assign', '#named');
    await page.connect();
    await page.shows('#log', 'named 1');
    await page.shows(ERROR, 'The page has changed. Check it, and try again.');
    await page.shows('h1', '2');
  });

  test('click behind a slow link reaches no other record', async (context) => {
    const page = await site.open(context, { prepare: (tab) => tab.clock.install() });
    const release = await page.hold();
    await click(page, '#second', '#click');
    await page.tab.clock.fastForward(1000);
    await release();
    await page.reports(/"act".*page_changed/);
    await page.shows('#log', '');
  });

  test('click behind a link that changes no state runs', async (context) => {
    const page = await openPaused(context);
    await click(page, '#same', '#click');
    await page.connect();
    await page.shows('#log', 'click 1');
    await page.isAt('/?tab=notes');
  });

  test('click that a reload discards shows an error', async (context) => {
    const page = await site.open(context);
    await page.disconnect();
    await click(page, '#click');
    await page.tab.reload();
    await page.shows(ERROR, 'That did not work. Please try again.');
  });

  test('click in a row that has gone fails', async (context) => {
    const page = await openPaused(context);
    await click(page, '[value=Call]', '#task-Call button', '#task-Pay button');
    await page.connect();
    await page.shows('#log', 'Pay 1');
    await page.reports(/page_changed/);
  });

  test('reconnect repeats only a preview', async (context) => {
    const page = await site.open(context);
    await page.tab.fill('#text', 'Hi');
    await page.tab.fill('#title', 'draft');
    await page.shows('#preview', 'draft');
    await page.disconnect();
    await page.connect();
    await page.shows('#preview', 'draft');
    assert.equal(await page.tab.textContent('#log'), 'check Hi');
  });
});

describe('actions of a joined part', { skip }, () => {
  for (const [way, button] of [['a form', '#export'], ['a form with phx-change', '#filtered'], ['a redirect', '#download']]) {
    test(`parts outlive a download by ${way}`, async (context) => {
      const page = await site.open(context);
      for (const log of ['click 1', 'click 1,click 1']) {
        await page.tab.waitForSelector(`${button}:not([data-phx-ref-src])`);
        await Promise.all([page.tab.waitForEvent('download'), page.tab.click(button)]);
        await click(page, '#click');
        await page.shows('#log', log);
      }
    });
  }

  for (const [name, keys, log, rest] of [
    ['letters after Enter begin the next text', 'tea\nbuy milk', 'tea', 'buy milk'],
    ['each Enter submits its own text', 'tea\nmilk\neggs\nja', 'tea,milk,eggs', 'ja'],
    ['second Enter alone submits nothing', 'tea\n\nja', 'tea', 'ja'],
    ['deleted text is not removed twice', 'ok\n\b\bok then', 'ok', 'ok then'],
    ['correction of later letters is kept', 'tea\nmik\blk', 'tea', 'milk'],
    ['kept form has all letters', 'bad\nly', 'bad', 'badly'],
  ]) {
    test(name, async (context) => {
      const page = await site.open(context);
      const release = await page.hold();
      await page.tab.focus('#title');
      for (const key of keys) await page.tab.keyboard.press(key === '\b' ? 'Backspace' : key);
      await release();
      await page.shows('#log', log);
      await page.shows('#preview', rest);
      assert.deepEqual(await page.focus(), ['title', rest, rest.length]);
    });
  }

  test('text that replaces a submitted one stays whole', async (context) => {
    const page = await site.open(context);
    const release = await page.hold();
    await page.tab.locator('#title').pressSequentially('tea\n');
    await page.tab.keyboard.press('Control+a');
    await page.tab.keyboard.type('teapot');
    await page.tab.focus('#keys');
    await release();
    await page.shows('#preview', 'teapot');
    assert.equal((await page.focus())[0], 'keys');
  });

  test('focused box takes the value of its row', async (context) => {
    const page = await site.open(context);
    for (const [task, rest] of [['Call', 'MailPay'], ['Mail', 'Pay']]) {
      await page.tab.click(`label:has-text('${task}') input`);
      await page.shows('#tasks', rest);
    }
  });

  test('button of a moved row keeps the focus', async (context) => {
    const page = await site.open(context);
    await page.tab.focus('#task-Call button');
    await click(page, '#push');
    await page.tab.waitForSelector('#task-New');
    assert.equal(await page.tab.locator('#task-Call :focus').count(), 1);
  });
});
