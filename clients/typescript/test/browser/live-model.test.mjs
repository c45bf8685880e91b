// What a user has typed or opened stays. Random steps in a browser are compared with a model, and
// single cases show when the application's value wins.
//
// SEED and STEPS choose the run. LIVE_SCRIPT is the path of another live.js.
/* global document, liveSocket */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { after, before, describe, test } from 'node:test';
import express from 'express';
import { html, http, js, live, liveHandler, liveScript, refuse } from 'waxwing-client';
import { LIVE_FILE } from '../../scripts/bundle.mjs';
import { startApp } from '../nodes.mjs';
import { launch, skip } from './chromium.mjs';

const SEED = Number(process.env.SEED ?? 1);
const STEPS = Number(process.env.STEPS ?? 150);
const DEFAULTS = { text: 'Hi', password: '', story: '', box: false, size: 'm', side: 'left' };

let renders = 0;
/** While the test holds the backend, events wait for this promise. */
let gate;
let release;
let submitted;
const hold = () => void (gate ??= new Promise((resolve) => (release = resolve)));

/** The paragraphs come and go, so patches replace and move the elements after them. */
const formOf = (id, length) => html`<form id="${id}" phx-change="check" phx-submit="save">
  <input type="hidden" name="id" value="${id}">${length % 2 === 1 && html`<p>odd</p>`}
  <input name="text" value="Hi"><input type="password" name="password" id="${id}-password">
  <textarea name="story" phx-debounce="20"></textarea><input type="checkbox" name="box">
  <select name="size"><option>s</option><option selected>m</option><option>l</option></select>
  <input type="radio" name="side" value="left" checked>
  <input type="radio" name="side" value="right">
  <details><summary>Help</summary>${renders}</details>
  ${['valid', 'invalid', 'failing'].map((it) => html`<button name="end" value="${it}"></button>`)}
  <button type="button" phx-click="clear" phx-value-id="${id}"></button>
  <button type="reset"></button></form>`;

const forms = live('forms', {
  state: { a: 0, b: 0, clicks: 0 },
  topics: () => ['renders'],
  events: {
    async check({ state, form, keepForm }) {
      await gate;
      state[form.get('id')] = form.get('text').length + form.get('story').length;
      keepForm();
    },
    async save({ form, keepForm }) {
      await gate;
      const values = Object.keys(DEFAULTS).map((name) => [name, form.get(name)]);
      submitted = { ...Object.fromEntries(values), box: form.has('box') };
      if (form.get('end') === 'failing') return refuse('sold_out', 'no ticket is left');
      if (form.get('end') === 'invalid') keepForm();
    },
    async clear({ payload, resetForm }) {
      await gate;
      resetForm(payload.id);
    },
    click: ({ state }) => void (state.clicks += 1),
  },
  render: ({ state }) => html`<output>${renders}</output>
    <button phx-click="click">${state.clicks}</button>${renders % 2 === 1 && html`<p>odd</p>`}
    <div>${formOf('a', state.a)}<dialog id="dialog">${formOf('b', state.b)}</dialog></div>`,
});

/** A part whose fields show its state. */
const editor = live('editor', {
  state: { title: 'one', code: '', isDone: false, rows: [1, 2] },
  events: {
    next: ({ state }) => void Object.assign(state, { title: 'two', code: '', isDone: false }),
    code: ({ state, form }) => void (state.code = form.get('code').toUpperCase()),
    done: ({ state }) => void (state.isDone = true),
    add: ({ state }) => void state.rows.unshift(state.rows.length + 1),
  },
  render: ({ state }) => html`<input id="title" value="${state.title}">
    <form phx-change="code"><input id="code" name="code" value="${state.code}"></form>
    <input id="done" type="checkbox" phx-click="done" ${state.isDone && 'checked'}>
    <button id="next" phx-click="next"></button><button id="add" phx-click="add"></button>
    ${state.rows.map((row) => html`<form phx-value-row="${row}">
      <input name="note"><input type="file" name="file"></form>`)}`,
});

const preview = live('preview', {
  events: { check() {}, other() {} },
  render: ({ form }) => html`<button id="other" phx-click="other"></button>
    <form phx-change="check"><input id="echo" name="echo" value="${form.get('echo')}"></form>`,
});

const debounced = live('debounced', {
  state: { hasHint: false, changes: [] },
  events: {
    check: ({ state, form }) => void state.changes.push(`${form.get('a')} ${form.get('b')}`),
    hint: ({ state }) => void (state.hasHint = true),
  },
  render: ({ state }) => html`<button id="hint" phx-click="hint">${state.changes.join()}</button>
    <form phx-change="check">${state.hasHint && html`<p>hint</p>`}
      <input name="a" value="first"><input name="b" phx-debounce="blur"></form>`,
});

/** Stands for a row that other users change. */
let storedTitle = 'old';
const record = live('record', {
  state: { used: '' },
  events: { check() {}, like() {}, recover: ({ state, used }) => void (state.used = used.join()) },
  render: ({ state }) => html`<button id="like" phx-click="like">${storedTitle}</button>
    <output>${state.used}</output><form id="record" phx-change="check" phx-auto-recover="recover">
      <input name="title" value="${storedTitle}"><input type="checkbox" name="box" checked></form>`,
});

/** The records of a formset, and their version. Other users change both. */
const table = { ids: [1, 2, 3], version: 0 };
const rowOf = (id, at) => html`<p><input type="hidden" name="form-${at}-id" value="${id}">
  <input id="name-${at}" name="form-${at}-name" value="${id}">
  <input type="checkbox" name="form-${at}-DELETE"></p>`;
const formsetOf = (ids) => html`<form id="rows" method="dialog" phx-change="check" phx-submit="save">
  <input type="hidden" name="form-TOTAL_FORMS" value="${ids.length}">
  <input type="hidden" name="version" value="${table.version}"><input type="hidden" name="body">
  <input name="elements"><input name="attributes"><div id="list">${ids.map(rowOf)}</div>
  <div id="widget" phx-update="ignore"></div><button id="save"></button>
  <button id="ask" onclick="return confirm('Sure?')"></button></form>`;
let saves = [];
const formset = live('formset', {
  state: { extra: [] },
  topics: () => ['renders'],
  events: {
    check: ({ keepForm }) => keepForm(),
    save: ({ form }) => void saves.push(Object.fromEntries(form)),
    add: ({ state }) => void state.extra.push(''),
  },
  render: ({ state }) => html`<output>${renders}</output><button id="add" phx-click="add"></button>
    ${formsetOf([...table.ids, ...state.extra])}`,
});

const guarded = live('guarded', {
  state: { count: 0 },
  topics: () => ['renders'],
  events: {
    add: ({ state }) => void (state.count += 1),
    buy: () => refuse('sold_out', 'No ticket is left.'),
  },
  render: ({ state }) => html`<output>${renders}</output><input id="follows" value="${renders}">
    <button id="buy" phx-click="buy">${state.count}</button>
    <form phx-submit="add"><input type="file" name="other"><button id="send"></button></form>`,
});

/** An element, a listener on `document` in the capture phase, and whether its event is sent. */
const PREVENT = 'event.preventDefault()';
const PREVENTED = [
  [html`<a href="#a" phx-click="add" data-bs-toggle="tab" onclick="String()">tab</a>`, PREVENT, true],
  [html`<p phx-click="add"><a href="#a" data-toggle="tab">tab</a></p>`, PREVENT, true],
  [html`<a href="#a" phx-click="add" @click.stop.prevent="">Alpine</a>`, PREVENT, true],
  [html`<a href="#a" phx-click="add" data-action="a#b:prevent">Stimulus</a>`, PREVENT, true],
  [html`<form phx-submit="add" x-on:submit.prevent=""><button></button></form>`, PREVENT, true],
  [html`<a href="#a" phx-click="add">bare</a>`, PREVENT, false],
  [html`<a href="#a" phx-click="add" @keyup.prevent="">other event</a>`, PREVENT, false],
  [html`<p data-bs-toggle="collapse"><a href="#a" phx-click="add">inner</a></p>`, PREVENT, false],
  [html`<form phx-submit="add"><button></button></form>`, PREVENT, false],
  [html`<a href="#a" phx-click="add" data-bs-toggle="tab" onclick="return false">no</a>`, '', false],
];
/** The same with the number of dialogs after OK, and whether the event is sent after Cancel. */
const OWN_HANDLER = `if (!confirm('Sure?')) ${PREVENT}`;
const QUESTIONS = [
  [html`<button phx-click="add" data-confirm="Sure?"></button>`, '', 1],
  [html`<button phx-click="add" onclick="return confirm('Sure?')"></button>`, '', 1],
  [html`<form phx-submit="add" data-confirm="Sure?"><button></button></form>`, '', 1],
  [html`<form phx-submit="add" onsubmit="return confirm('Sure?')"><button></button></form>`, '', 1],
  [html`<button phx-click="add" data-confirm="Sure?"></button>`, OWN_HANDLER, 1],
  [html`<form phx-submit="add" data-confirm="Sure?"><button></button></form>`, OWN_HANDLER, 1],
  [html`<form phx-submit="add"><button data-confirm="Sure?"></button></form>`, OWN_HANDLER, 1],
  [html`<form phx-submit="add" data-confirm="Sure?" @submit.prevent=""><button></button></form>`, PREVENT, 1],
  [html`<button phx-click="add" @click.prevent=""></button>`, `${PREVENT}; confirm('Sure?')`, 1],
  [html`<button phx-click="add" data-confirm="Other?"></button>`, OWN_HANDLER, 2],
  [html`<button phx-click="add"></button>`, "confirm('Also this?')", 1, true],
];
const CONTROLS = [...PREVENTED, ...QUESTIONS];
const controls = live('controls', {
  state: { count: 0 },
  events: { add: ({ state }) => void (state.count += 1) },
  render: ({ state }) => html`<output>${state.count}</output>
    ${CONTROLS.map(([it], at) => html`<div id="control-${at}">${it}</div>`)}`,
});

/** A form with hidden values that follow its plan. The test chooses how. */
let shop;
const order = live('order', {
  state: { plan: 's' },
  topics: () => ['renders'],
  events: {
    check({ state, form, keepForm }) {
      (shop.isStored ? shop : state).plan = form.get('plan');
      if (!shop.isUnkept) keepForm();
    },
  },
  render: ({ state }) => html`<output>${renders}</output>
    <form ${!shop.hasNoId && html`id="order"`} phx-change="check" phx-submit="check">
      <input name="company"><input name="plan" value="s">
      ${[...(shop.plan ?? state.plan)].map((it) => html`<input type="hidden" name="product" value="${it}">`)}
      <input type="hidden" name="updated_at" value="${renders}">
      ${shop.hasUuid && html`<input type="hidden" name="uuid" value="${randomUUID()}">`}</form>`,
});

/** Rows with the ids of `sheet.stored`, and new ones whose ids come from `sheet.newId`. */
let sheet;
const costs = live('costs', {
  state: { extra: 1, clicks: 0 },
  topics: () => ['renders'],
  events: {
    check: ({ keepForm }) => keepForm(),
    add: ({ state }) => void (state.extra += 1),
    click: ({ state }) => void (state.clicks += 1),
  },
  render({ state, form }) {
    const sent = (at) => sheet.repeatsIds && form.get(`form-${at + sheet.stored.length}-uuid`);
    const ids = [...sheet.stored, ...Array.from({ length: state.extra }, (_, at) => sent(at) || sheet.newId())];
    return html`<output>${renders}</output><button id="click" phx-click="click">${state.clicks}</button>
      <form ${!sheet.hasNoId && html`id="costs"`} phx-change="check">
        <input type="hidden" name="form-TOTAL_FORMS" value="${ids.length}">
        ${ids.map((id, at) => html`<input type="hidden" name="form-${at}-uuid" value="${id}">
          <input name="form-${at}-title">`)}
        <button id="add" type="button" phx-click="add"></button><button type="reset"></button></form>`;
  },
});

let stored;
const card = live('card', {
  state: { id: 1, step: 1 },
  topics: () => ['renders'],
  events: {
    check({ form }) {
      if (stored.autosaves) Object.assign(stored, { title: form.get('title').trim(), version: 5 });
    },
    save: async () => void (await gate),
    step: ({ state }) => void (state.step += 1),
    next: ({ state }) => void (state.id += 1),
  },
  render: ({ state }) => html`<output>${renders}</output>
    <button id="step" phx-click="step"></button><button id="next" phx-click="next"></button>
    <form id="card" phx-change="check" phx-submit="save">
      <input type="hidden" name="id" value="${state.id}">
      <input type="hidden" name="step" value="${state.step}">
      <input type="hidden" name="version" value="${stored.version}">
      <input type="hidden" name="updated_at" value="${stored.version}">
      <input name="title" value="${stored.title ?? state.id}"><button id="save"></button>
      ${[...'abc'].map((it) => html`<input type="radio" name="side" value="${it}" ${it === stored.side && 'checked'}>`)}
      <div id="widget" phx-update="ignore"><p contenteditable>empty</p></div>
      ${stored.rows.map((id, at) => html`<input type="hidden" name="a[0][b][${at}][id]" value="${id}">
        <input class="row-${id}" name="a[0][b][${at}][x]">`)}</form>`,
});

const ID = 2n ** 60n + 1n;
const ids = live('ids', {
  state: { id: '' },
  events: {
    pick({ state, payload, push }) {
      state.id = `${payload.id}`;
      push('picked', payload);
    },
  },
  render: ({ state }) => html`<button phx-click="${js.push('pick', { id: ID })}">${state.id}</button>`,
});

const PARTS = { ids, card, controls, costs, order, formset, guarded, forms, editor, preview, debounced, record };
let server, cluster, browser, url;

async function start() {
  const app = express();
  await once((server = app.listen(0, '127.0.0.1')), 'listening');
  url = `http://127.0.0.1:${server.address().port}`;
  cluster = await startApp(`[[app]]
name = "shop"
origins = ["${url}"]
handler = "${url}/waxwing"
rule = [{ pattern = "lv:*", join = "live" }]`);
  process.env.WAXWING_APP = cluster.variable.trim();
  app.post('/waxwing', liveHandler(...Object.values(PARTS)));
  app.get('/parts/:name', async ({ params }, response) =>
    response.send(`${html`<!doctype html>${liveScript()}${await PARTS[params.name]('ann', {})}`}`));
  browser = await launch();
}

const waitFor = (tab, condition, value) => tab.waitForFunction(condition, value, { polling: 5 });

/** Lets the backend answer, and waits until the part is joined and has all replies. */
function settle(tab) {
  gate = release?.();
  return waitFor(tab, () => document.querySelector('.phx-connected:not(:has([data-phx-ref-src]))'));
}

async function open(context, name) {
  const tab = await browser.newPage();
  const exceptions = [];
  tab.on('pageerror', (error) => exceptions.push(error.stack));
  context.after(() => tab.close().then(() => assert.deepEqual(exceptions, [])));
  const path = process.env.LIVE_SCRIPT ?? LIVE_FILE;
  await tab.route(/\/v1\/live\.js/, (route) => route.fulfill({ path }));
  await tab.goto(`${url}/parts/${name}`);
  await settle(tab);
  return tab;
}

const click = (tab, selector) => tab.evaluate((it) => document.querySelector(it).click(), selector);

/** Runs in the page, and returns what the model describes. */
function readPage() {
  const page = { isModal: document.querySelector('dialog').matches('[open]:modal'), help: {} };
  for (const form of document.forms) {
    const { id, box, ...fields } = Object.fromEntries(new globalThis.FormData(form));
    page[id] = { ...fields, box: box === 'on' };
    page.help[id] = form.querySelector('details').open;
  }
  return page;
}

/** Each step acts in the page, and changes the model. */
function stepsOf(tab, model, pick) {
  let isOnline = true;
  /** A modal dialog blocks the other form. */
  const id = () => (model.isModal ? 'b' : 'a');
  const steps = {
    async type() {
      const name = pick(['text', 'password', 'story']);
      await tab.evaluate((selector) => {
        const field = document.querySelector(selector);
        field.focus();
        field.setSelectionRange(field.value.length, field.value.length);
      }, `#${id()} [name=${name}]`);
      for (let count = pick([1, 2, 3]); count > 0; count--) {
        const letter = pick([...'aя &+=%<"']);
        await tab.keyboard.insertText(letter);
        model[id()][name] += letter;
      }
    },
    async box() {
      await click(tab, `#${id()} [name=box]`);
      model[id()].box = !model[id()].box;
    },
    side: () => click(tab, `#${id()} [value=${(model[id()].side = pick(['left', 'right']))}]`),
    size: () => tab.evaluate(([selector, value]) => {
      const select = Object.assign(document.querySelector(selector), { value });
      select.focus();
      select.dispatchEvent(new globalThis.Event('input', { bubbles: true }));
    }, [`#${id()} select`, (model[id()].size = pick([...'sml']))]),
    blur: () => tab.evaluate(() => document.activeElement.blur()),
    async help() {
      await click(tab, `#${id()} summary`);
      model.help[id()] = !model.help[id()];
    },
    async dialog() {
      model.isModal = !model.isModal;
      const method = model.isModal ? 'showModal' : 'close';
      await tab.evaluate((method) => document.querySelector('dialog')[method](), method);
    },
    click: () => click(tab, '[phx-click=click]'),
    async render() {
      renders += 1;
      await http().publish('renders', {});
      if (!isOnline) return;
      await settle(tab);
      await waitFor(tab, (it) => document.querySelector('output').value === it, `${renders}`);
    },
    hold,
    async disconnect() {
      isOnline = false;
      await tab.evaluate(() => new Promise((done) => liveSocket.socket.disconnect(done)));
      await waitFor(tab, () => !document.querySelector('.phx-connected'));
    },
    async connect() {
      isOnline = true;
      await tab.evaluate(() => liveSocket.socket.connect());
      await settle(tab);
    },
    async submit() {
      const [end, sent] = [pick(['valid', 'invalid', 'failing']), model[id()]];
      hold();
      await click(tab, `#${id()} [value=${end}]`);
      model[id()] = { ...(end === 'valid' ? DEFAULTS : sent) };
      if (pick([true, false])) await steps.size();
      await (isOnline ? settle(tab) : steps.connect());
      assert.deepEqual(submitted, sent);
    },
    async clear() {
      await click(tab, `#${id()} [phx-click=clear]`);
      model[id()] = { ...DEFAULTS };
      await (isOnline ? settle(tab) : steps.connect());
    },
    async reset() {
      await click(tab, `#${id()} [type=reset]`);
      model[id()] = { ...DEFAULTS };
    },
  };
  return steps;
}

const pickerOf = (random) => (items) => {
  random = (Math.imul(random, 1664525) + 1013904223) >>> 0;
  return items[Math.floor((random / 2 ** 32) * items.length)];
};

/** Runs in the page, and edits the formset as a user or a script does. */
function editFormset([kind, at, text, emptyRow]) {
  const field = (name) => document.querySelector(`[name=${name}]`);
  if (kind === 'tick') return field(`form-${at}-DELETE`).click();
  if (kind === 'row') {
    const row = emptyRow.replaceAll('__prefix__', field('form-TOTAL_FORMS').value++);
    return document.querySelector('#list').insertAdjacentHTML('beforeend', row);
  }
  if (kind !== 'type') return void (field(kind).value = text);
  const input = Object.assign(field(`form-${at}-name`), { value: text });
  input.focus();
  input.dispatchEvent(new globalThis.Event('input', { bubbles: true }));
}

describe('drafts in live pages', { skip }, () => {
  before(start);
  after(async () => {
    await Promise.all([browser?.close(), cluster?.stop()]);
    server?.close();
  });

  test('fields equal the model after each random step', async (context) => {
    const pick = pickerOf(SEED);
    const tab = await open(context, 'forms');
    const help = { a: false, b: false };
    const model = { a: { ...DEFAULTS }, b: { ...DEFAULTS }, isModal: false, help };
    const steps = stepsOf(tab, model, pick);
    const frequent = ['type', 'type', 'type', 'render', 'submit', 'connect', 'connect'];
    const plan = Array.from({ length: STEPS }, () => pick([...Object.keys(steps), ...frequent]));
    for (const [index, name] of [...plan, 'connect', 'blur', 'render'].entries()) {
      try {
        await steps[name]();
        assert.deepEqual(await tab.evaluate(readPage), model);
      } catch (cause) {
        const command = `SEED=${SEED} STEPS=${STEPS} node --test test/browser/live-model.test.mjs`;
        const last = plan.slice(0, index + 1).slice(-8);
        throw new Error(`step ${index + 1} failed (${last}); repeat with ${command}`, { cause });
      }
    }
  });

  const press = (tab, selector) => tab.click(selector).then(() => settle(tab));

  test('formset submits the same as without the script', async (context) => {
    const pick = pickerOf(SEED);
    const [tab, plain] = [await open(context, 'formset'), await browser.newPage()];
    context.after(() => plain.close());
    const both = (act) => Promise.all([tab, plain].map(act)).then(() => settle(tab));
    await both((it) => it.on('dialog', (dialog) => dialog.dismiss()));
    const steps = stepsOf(tab);
    for (let round = 0; round < STEPS / 20; round++) {
      saves = [];
      await plain.setContent(`${formsetOf(table.ids)}`);
      await plain.$eval('form', (form) => {
        const all = (globalThis.saves = []);
        form.onsubmit = () => all.push(Object.fromEntries(new globalThis.FormData(form)));
      });
      for (let step = pick([1, 2, 4]); step > 0; step--) {
        const kind = pick(['tick', 'type', 'row', 'body', 'elements', 'attributes']);
        const edit = [kind, pick([0, 1]), `text ${step}`, `${rowOf('', '__prefix__')}`];
        await both((it) => it.evaluate(editFormset, edit));
        table.version += 1;
        table.ids = pick([table.ids, [1, 2, 3], [2, 3], [3, 1, 2], [1, 2, 3, 4]]);
        await steps.render();
        if (pick([true, false, false])) await both((it) => click(it, '#ask'));
      }
      if (pick([true, false, false])) await steps.disconnect().then(steps.connect);
      await both((it) => click(it, '#save'));
      const where = { SEED, round };
      assert.deepEqual([where, saves], [where, await plain.evaluate('saves')]);
    }
  });

  test('draft follows its record when a row is added', async (context) => {
    table.ids = [1, 2, 3];
    const tab = await open(context, 'formset');
    await tab.$eval('#widget', (it) => it.addEventListener('waxwing:reset', () => it.append('reset')));
    await press(tab, '[name=form-1-DELETE]');
    table.ids = [2, 3];
    await stepsOf(tab).render();
    await press(tab, '#add');
    await press(tab, '#save');
    const rows = [0, 1, 2].map((at) => ['id', 'DELETE'].map((it) => saves.at(-1)[`form-${at}-${it}`]));
    assert.deepEqual(rows, [['2', 'on'], ['3', undefined], ['', undefined]]);
    assert.equal(await tab.textContent('#widget'), 'reset');
  });

  async function editCard(context) {
    stored = { version: 3, rows: [] };
    const tab = await open(context, 'card');
    await type(tab, 'typed');
    return tab;
  }
  const type = (tab, text) => tab.fill('[name=title]', text).then(() => settle(tab));
  const valuesOf = (tab, ...names) => Promise.all(names.map((it) => tab.inputValue(`[name=${it}]`)));

  test('own events keep the version of a draft', async (context) => {
    const tab = await editCard(context);
    stored.version = 4;
    await type(tab, 'more');
    stored.version = 5;
    await press(tab, '#step');
    assert.deepEqual(await valuesOf(tab, 'title', 'version', 'step'), ['more', '3', '2']);
  });

  for (const [way, change, edited, expected] of [
    ['text of another user', { title: 'Bob' }, '[name=title]', '3'],
    ['widget', {}, '#widget p', '3'],
    ['unchanged text', {}, '[name=title]', '5'],
  ]) {
    test(`revision follows only without a conflict: ${way}`, async (context) => {
      stored = { version: 3, rows: [] };
      const tab = await open(context, 'card');
      await tab.fill(edited, 'typed');
      await settle(tab);
      Object.assign(stored, { version: 4, ...change });
      await stepsOf(tab).render();
      await tab.fill(edited, 'more');
      await settle(tab);
      stored.version = 5;
      await press(tab, '#step');
      const text = await tab.$eval(edited, (it) => it.value ?? it.textContent);
      assert.deepEqual([text, ...(await valuesOf(tab, 'version', 'updated_at'))], ['more', '3', expected]);
    });
  }

  test('chosen radio button keeps its revision', async (context) => {
    stored = { version: 3, rows: [], side: 'a' };
    const tab = await open(context, 'card');
    await press(tab, '[name=side][value=b]');
    Object.assign(stored, { version: 4, side: 'c' });
    await press(tab, '#step');
    assert.deepEqual([await tab.inputValue('[name=side]:checked'), ...(await valuesOf(tab, 'updated_at'))], ['b', '3']);
  });

  test('commands and pushes keep 64-bit ids', async (context) => {
    const tab = await open(context, 'ids');
    await tab.evaluate(() => globalThis.addEventListener('phx:picked', ({ detail }) => (globalThis.picked = detail.id)));
    await press(tab, 'button');
    assert.deepEqual([await tab.textContent('button'), await tab.evaluate(() => globalThis.picked)], [`${ID}`, ID]);
  });

  test('autosave receives its new version', async (context) => {
    const tab = await editCard(context);
    stored.autosaves = true;
    await type(tab, 'more ');
    assert.deepEqual(await valuesOf(tab, 'version'), ['5']);
  });

  test('form of the next record follows renders', async (context) => {
    const tab = await editCard(context);
    await press(tab, '#next');
    stored.version = 4;
    await stepsOf(tab).render();
    assert.deepEqual(await valuesOf(tab, 'id', 'title', 'version'), ['2', '2', '4']);
  });

  test('widget keeps text typed after the submit', async (context) => {
    const tab = await editCard(context);
    await tab.$eval('#widget', (it) => it.addEventListener('waxwing:reset', () => it.replaceChildren()));
    hold();
    await click(tab, '#save');
    await tab.fill('#widget p', 'later');
    await settle(tab);
    assert.equal(await tab.textContent('#widget'), 'later');
    await press(tab, '#save');
    assert.equal(await tab.textContent('#widget'), '');
  });

  test('draft follows a renumbered nested row', async (context) => {
    stored = { version: 3, rows: [1, 2] };
    const tab = await open(context, 'card');
    await tab.fill('.row-2', 'typed');
    await press(tab, '#step');
    stored.rows = [2];
    await press(tab, '#step');
    assert.equal(await tab.inputValue('.row-2'), 'typed');
  });

  const fill = (tab, name, text) => tab.fill(`[name=${name}]`, text).then(() => settle(tab));
  const allOf = (tab, selector) => tab.$$eval(selector, (all) => all.map((it) => it.value));

  for (const options of [{}, { isUnkept: true }, { isStored: true }, { hasNoId: true }, { hasUuid: true }]) {
    test(`hidden values follow only own events [${Object.keys(options)}]`, async (context) => {
      shop = { ...options };
      const tab = await open(context, 'order');
      const read = () => allOf(tab, '[name=company], [name=product], [name=updated_at]');
      const version = `${renders}`;
      await fill(tab, 'company', 'Acme');
      await fill(tab, 'plan', 'l');
      assert.deepEqual(await read(), ['Acme', 'l', version]);
      if (!options.isStored) {
        await fill(tab, 'plan', 'xl');
        assert.deepEqual(await read(), ['Acme', 'x', 'l', version]);
        await fill(tab, 'plan', 'l');
      }
      shop.plan = 'm';
      await stepsOf(tab).render();
      assert.deepEqual(await read(), ['Acme', 'l', version]);
      await fill(tab, 'company', 'Acme 2');
      assert.deepEqual(await read(), ['Acme 2', options.hasNoId || options.isStored ? 'l' : 'm', version]);
    });
  }

  for (const options of [{}, { repeatsIds: true }, { hasNoId: true }, { hasNoId: true, newId: () => '' }]) {
    test(`new rows keep their text [${Object.keys(options)}]`, async (context) => {
      sheet = { stored: [randomUUID(), randomUUID()], newId: randomUUID, ...options };
      const tab = await open(context, 'costs');
      await fill(tab, 'form-2-title', 'discarded');
      await stepsOf(tab).render();
      await press(tab, '[type=reset]');
      for (const [at, text] of ['Deleted', 'Stored', 'Taxi'].entries()) await fill(tab, `form-${at}-title`, text);
      await press(tab, '#add');
      await fill(tab, 'form-3-title', 'Hotel');
      sheet.stored.shift();
      await stepsOf(tab).render();
      await press(tab, '#add');
      assert.deepEqual(await allOf(tab, '[name$=title]'), ['Stored', 'Taxi', 'Hotel', '']);
    });
  }

  for (const [kind, first, ...pages] of [['UUID', randomUUID(), randomUUID()], ['number', 1, 2, 3]]) {
    test(`text reaches no other record: ${kind}`, async (context) => {
      sheet = { stored: [first], newId: () => '' };
      const tab = await open(context, 'costs');
      for (const id of pages) {
        await fill(tab, 'form-0-title', 'typed');
        sheet.stored = [id];
        await press(tab, '#click');
        assert.deepEqual(await allOf(tab, '[name^=form-0]'), [`${id}`, '']);
      }
    });
  }

  /** Returns the function that uses a control, and tells whether its event was sent. */
  async function openControls(context) {
    const tab = await open(context, 'controls');
    await tab.evaluate((all) => all.forEach((code, at) => {
      const control = document.querySelector(`#control-${at}`);
      const listener = new Function('event', code);
      const type = control.querySelector('form') ? 'submit' : 'click';
      document.addEventListener(type, (it) => control.contains(it.target) && listener(it), true);
    }), CONTROLS.map(([, code]) => code));
    const use = async (row) => {
      const before = await tab.textContent('output');
      await click(tab, `#control-${CONTROLS.indexOf(row)} :is(a, button)`);
      await settle(tab);
      return before !== (await tab.textContent('output'));
    };
    return { tab, use };
  }

  test('prevented event is sent or reported', async (context) => {
    const { tab, use } = await openControls(context);
    let reports = 0;
    tab.on('console', (line) => (reports += /"add" is not sent.*sendPrevented/.test(line.text())));
    for (const row of PREVENTED) assert.equal(await use(row), row[2], `${row[0]}`);
    await tab.evaluate('window.waxwing = { sendPrevented: true }');
    for (const row of PREVENTED) assert.ok(await use(row), `${row[0]}`);
    assert.equal(reports, PREVENTED.filter((row) => !row[2]).length);
  });

  test('only confirmed events are sent', async (context) => {
    const { tab, use } = await openControls(context);
    let answer, dialogs;
    tab.on('dialog', (dialog) => ((dialogs += 1), dialog[answer]()));
    for (const sendPrevented of [false, true]) {
      await tab.evaluate((it) => (globalThis.waxwing = it), { sendPrevented });
      for (const row of QUESTIONS) {
        const [element, code, count, isOptional = false] = row;
        [answer, dialogs] = ['accept', 0];
        assert.deepEqual([await use(row), dialogs], [true, count], `${element} ${code}`);
        [answer, dialogs] = ['dismiss', 0];
        assert.deepEqual([await use(row), dialogs], [isOptional, 1], `${element} ${code}`);
      }
    }
  });

  for (const [way, script] of Object.entries({
    files: "addEventListener('change', (it) => it.target.files[0])",
    FormData: "document.addEventListener('submit', (it) => new FormData(it.target))",
    action: "document.forms[0].action = '/upload'",
  })) {
    test(`undeclared file can leave by ${way}`, async (context) => {
      const tab = await open(context, 'guarded');
      await tab.evaluate(script);
      await tab.setInputFiles('[type=file]', { name: 'a', mimeType: 'text/plain', buffer: Buffer.from('a') });
      await press(tab, '#send');
      assert.deepEqual(await tab.locator('#buy, [role=alert]').allTextContents(), ['1']);
    });
  }

  test("text for errors replaces a refusal's message", async (context) => {
    const tab = await open(context, 'guarded');
    await tab.evaluate("window.waxwing = { texts: { error: 'Fehler' } }");
    await press(tab, '#buy');
    assert.equal(await tab.textContent('[role=alert]'), 'Fehler');
  });

  test('undeclared file and refusal show their texts', async (context) => {
    const tab = await open(context, 'guarded');
    const file = { name: 'a.txt', mimeType: 'text/plain', buffer: Buffer.from('a') };
    await tab.setInputFiles('[type=file]', file);
    await press(tab, '#send');
    await press(tab, '#buy');
    const texts = await tab.locator('#buy, [role=alert]').allTextContents();
    assert.deepEqual(texts, ['0', 'This field does not accept files.', 'No ticket is left.']);
  });

  test('focused field without edits follows a render', async (context) => {
    const tab = await open(context, 'guarded');
    await tab.focus('#follows');
    await stepsOf(tab).render();
    assert.equal(await tab.inputValue('#follows'), `${renders}`);
  });

  test('own event replaces the fields that it changes', async (context) => {
    const tab = await open(context, 'editor');
    const read = () =>
      Promise.all([tab.inputValue('#title'), tab.inputValue('#code'), tab.isChecked('#done')]);
    await tab.fill('#title', 'typed');
    await tab.fill('#code', 'ab');
    await press(tab, '#done');
    assert.deepEqual(await read(), ['typed', 'AB', true]);
    await press(tab, '#next');
    assert.deepEqual(await read(), ['two', '', false]);
  });

  test("unrelated event keeps text despite another user's change", async (context) => {
    const tab = await open(context, 'record');
    await tab.fill('[name=title]', 'typed');
    await press(tab, '#like');
    storedTitle = 'new';
    await press(tab, '#like');
    assert.equal(await tab.textContent('#like'), 'new');
    assert.equal(await tab.inputValue('[name=title]'), 'typed');
  });

  test('unchecked box stays touched after a reconnect', async (context) => {
    const tab = await open(context, 'record');
    await press(tab, '[name=box]');
    const steps = stepsOf(tab);
    await steps.disconnect();
    await steps.connect();
    await waitFor(tab, () => document.querySelector('output').value === 'box');
  });

  test('value that a script has written stays', async (context) => {
    const tab = await open(context, 'editor');
    await tab.fill('#title', 'typed');
    await tab.evaluate(() => (document.querySelector('#title').value = ''));
    await press(tab, '#add');
    assert.equal(await tab.inputValue('#title'), '');
  });

  test('text, file and focus follow a moved row', async (context) => {
    const tab = await open(context, 'editor');
    const file = { name: 'a.txt', mimeType: 'text/plain', buffer: Buffer.from('a') };
    await tab.setInputFiles('[phx-value-row="1"] [name=file]', file);
    await tab.fill('[phx-value-row="1"] [name=note]', 'ac');
    await tab.keyboard.press('ArrowLeft');
    await click(tab, '#add');
    await settle(tab);
    await tab.keyboard.type('b');
    const rows = await tab.$$eval('[phx-value-row]', (all) =>
      all.map(({ note, file }) => [note.value, file.files.length]));
    assert.deepEqual(rows, [['', 0], ['abc', 1], ['', 0]]);
  });

  test('replaced field sends one complete change', async (context) => {
    const tab = await open(context, 'debounced');
    await tab.fill('[name=b]', 'typed');
    await click(tab, '#hint');
    await settle(tab);
    await press(tab, '[name=a]');
    assert.equal(await tab.textContent('#hint'), 'first typed');
  });

  test('replaced field keeps the focus before any edit', async (context) => {
    const tab = await open(context, 'debounced');
    await tab.focus('[name=b]');
    await click(tab, '#hint');
    await settle(tab);
    await tab.keyboard.insertText('typed');
    assert.equal(await tab.inputValue('[name=b]'), 'typed');
  });

  test('text outlives a preview that repeats it', async (context) => {
    const tab = await open(context, 'preview');
    await tab.fill('#echo', 'typed');
    await tab.waitForSelector('#echo[value=typed]');
    await press(tab, '#other');
    assert.equal(await tab.inputValue('#echo'), 'typed');
  });
});
