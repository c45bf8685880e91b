// Tests components without nodes. clients/python/tests/test_live_components.py has the same cases.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { setImmediate } from 'node:timers';
import { component, html, js, live, liveHandler, refuse } from 'waxwing-client';
import { answerOf } from './calls.mjs';

const picker = component('Picker', {
  state: { text: '' },
  events: {
    search: ({ state, payload }) => void (state.text = payload.text),
    choose({ args, state, payload, callParent }) {
      state.text = '';
      callParent(args.onChoose, { name: payload.name });
    },
  },
  render: async ({ state, me }) => html`<p id="${me}" phx-click="${me.choose}">${state.text}</p>`,
});

let renders = 0;
const editor = component('Editor', {
  state: { isOpen: false, owner: '' },
  events: {
    toggle: ({ state }) => void (state.isOpen = !state.isOpen),
    report: ({ args, user, reply }) => reply({ title: args.card.title, user }),
    check: ({ keepForm }) => keepForm(),
    undo: ({ resetForm }) => resetForm(),
    quiet: ({ state, payload, skipRender }) => skipRender(Object.assign(state, payload)),
    attach: async ({ files, flash }) => flash(String(Buffer.from(await files.note[0].bytes()))),
    sort: ({ patch }) => patch({ sort: 'title' }, { merge: true }),
    export({ state, callParent, redirect }) {
      state.owner = 'Bob';
      callParent('note', { text: 'Bob has 1' });
      redirect('/export.csv');
    },
    call: ({ payload, callParent }) => callParent(payload.name),
  },
  methods: {
    assign({ args, state, payload, callParent }) {
      state.owner = payload.name;
      callParent('note', { text: `${payload.name} has ${args.id}` });
    },
  },
  render({ args, state, me, user, form, redirect }) {
    renders += 1;
    if (args.card.title === 'secret') return refuse('forbidden');
    if (args.card.title === 'moved') return redirect('/moved');
    return html`<li id="${me}">${args.card.title}|${user}|${form.get('title')}${state.isOpen && picker({ onChoose: 'assign' })}</li>`;
  },
});

/** Opens a list whose `cards` the test can change. */
async function open(ids = [1, 2], more = {}) {
  const cards = ids.map((id) => ({ id, title: `Card ${id}` }));
  const list = live('list', {
    state: { note: '', sort: '' },
    uploads: { note: {} },
    url: ({ state, query }) => void (state.sort = query.get('sort') ?? ''),
    events: { nothing() {}, 'a/b': ({ state }) => void (state.note = 'own') },
    methods: {
      note: ({ state, payload, user }) => (payload.text.startsWith('Eve') ? refuse('banned') : (state.note = `${user}: ${payload.text}`)),
    },
    render: ({ form }) => html`[${form.get('title')}]${cards.map((card) => editor({ id: card.id, card }, { state: card.state }))}`,
    ...more,
  });
  return Object.assign(await list.test('ann', {}, { query: 'q=a' }), { cards, list });
}

const renderOnly = (render) => live('only', { render }).test('ann');
const idsOf = (markup) => [...String(markup).matchAll(/<li id="(.*?)"/g)].map((it) => it[1]);

test('only changed state is stored, in fixed order', async () => {
  const page = await open();
  assert.equal((await page.send('nothing')).state, undefined);
  await page.send('Editor:2/toggle');
  const { state } = await page.send('Editor:1/toggle');
  assert.equal(JSON.stringify(page.components), '{"Editor:1":{"isOpen":true},"Editor:2":{"isOpen":true}}');
  assert.deepEqual([page.state, Object.keys(state).length], [{ note: '', sort: '' }, 3]);
  await page.send('Editor:1/toggle');
  assert.deepEqual((await page.send('Editor:2/toggle')).state, { note: '', sort: '' });
});

test('parent can replace a default', async () => {
  const page = await open();
  page.cards[0].state = { isOpen: true };
  await page.send('Editor:1/Picker/search', { text: 'A' });
  await page.send('Editor:1/toggle');
  assert.deepEqual(page.components, { 'Editor:1': { isOpen: false } });
});

test('calls go up through each parent', async () => {
  const page = await open();
  await page.send('Editor:2/toggle');
  await page.send('Editor:2/Picker/search', { text: 'B' });
  assert.match(page.html, /phx-click="Editor:2\/Picker\/choose">B</);
  await assert.rejects(page.send('Editor:2/Picker/choose', { name: 'Eve' }), { code: 'banned' });
  assert.deepEqual(page.components, { 'Editor:2': { isOpen: true }, 'Editor:2/Picker': { text: 'B' } });
  await page.send('Editor:2/Picker/choose', { name: 'Bob' });
  assert.deepEqual([page.state.note, page.components], ['ann: Bob has 2', { 'Editor:2': { isOpen: true, owner: 'Bob' } }]);
});

test('page can call only events of rendered children', async () => {
  const page = await open();
  const events = ['Editor:3/toggle', 'Editor/toggle', 'Editor:1/Picker/search', 'Picker/search', 'Editor:1/assign'];
  for (const event of [...events, 'note', 'Editor:1/constructor', 'Editor:1/', '/nothing', 'Editor:1//toggle', '__proto__/x']) {
    await assert.rejects(page.send(event), { code: 'unknown_event' }, event);
  }
  await page.send('a/b');
  assert.equal(page.state.note, 'own');
});

test('args come from the present render', async () => {
  const page = await open();
  page.cards[0].title = 'New';
  const { response } = await page.send('Editor:1/report', { card: { title: 'Forged' }, args: {}, id: 2 });
  assert.deepEqual(response, { title: 'New', user: 'ann' });
  page.cards[0].title = 'secret';
  await assert.rejects(page.send('Editor:1/toggle'), { code: 'forbidden' });
  page.cards[0].title = 'moved';
  assert.deepEqual(await page.send('Editor:1/report'), { redirect: '/moved' });
});

test('state outlasts a redirect to a download', async () => {
  const page = await open();
  const { redirect } = await page.send('Editor:1/export');
  assert.deepEqual([redirect, page.state.note], ['/export.csv', 'ann: Bob has 1']);
  assert.deepEqual(page.components, { 'Editor:1': { owner: 'Bob' } });
});

test('state of vanished children is dropped', async () => {
  const page = await open();
  for (const event of ['Editor:1/toggle', 'Editor:2/toggle']) await page.send(event);
  for (const id of [1, 2]) await page.send(`Editor:${id}/Picker/search`, { text: 'A' });
  page.cards.shift();
  assert.equal((await page.render()).state, undefined);
  await page.patch('q=b');
  assert.deepEqual(Object.keys(page.components), ['Editor:2', 'Editor:2/Picker']);
  await page.send('Editor:2/toggle');
  assert.deepEqual(page.components, {});
});

test('child of a shared part renders without user', async () => {
  const page = await open([1], { shared: true });
  assert.match(page.html, /Card 1\|\|/);
  assert.equal((await page.send('Editor:1/report')).response.user, 'ann');
  assert.match(page.html, /Card 1\|\|/);
  assert.match((await open([1])).html, /Card 1\|ann\|/);
});

test('events of a child have forms, files and addresses', async () => {
  const page = await open();
  await page.change('Editor:2/check', { title: 'Typed' });
  assert.match(page.html, /^\[\].*Card 1\|ann\|<.*Card 2\|ann\|Typed</);
  assert.ok(page.kept);
  await page.submit('Editor:2/attach', { note: new File(['hi'], 'a.txt') });
  await page.send('Editor:2/sort');
  assert.deepEqual([page.flashes, page.state.sort, String(page.query)], [['hi'], 'title', 'q=a&sort=title']);
  assert.equal((await page.send('Editor:2/undo')).effects[0].payload.form, idsOf(page.html)[1]);
  assert.equal((await page.submit('Editor:2/undo', {})).effects[0].payload.form, null);
  assert.equal((await page.send('Editor:2/quiet')).render, false);
  assert.ok((await page.send('Editor:2/quiet', { owner: 'Bob' })).html);
});

test('any id gives a selector and an event', async () => {
  const ids = [7, -7, 'a/b', 'a:b', 'ab', `"'<é (*)`, 2n ** 63n];
  const page = await open(ids);
  const other = await page.list('ann', { place: 2 }, { query: '' });
  const all = [...idsOf(page.html), ...idsOf(other)];
  assert.equal(new Set(all).size, 2 * ids.length);
  for (const id of all) assert.match(id, /^Editor-[\w-]+$/);
  assert.equal((await page.send('Editor:a%2Fb/report')).response.title, 'Card a/b');
  await page.send('Editor:%22%27%3C%C3%A9%20%28%2A%29/report');
});

test('event renders each of 200 rows once', async () => {
  const page = await open(Array.from({ length: 200 }, (_, at) => at));
  const before = renders;
  await page.send('Editor:150/toggle');
  assert.equal(renders - before, 201);
});

test('template engine and other build can render children', async () => {
  const other = createRequire(import.meta.url)('waxwing-client');
  const inner = other.component('Inner', { render: () => other.html`<i>${picker()}</i>` });
  const page = await renderOnly(async ({ renderToString }) => `<b>${await renderToString(inner())}</b>`);
  await page.send('Inner/Picker/search', { text: '<' });
  assert.match(page.html, /^<b><i><p .*>&lt;<\/p><\/i><\/b>$/);
});

test('part inside a part names components', async () => {
  const inner = live('inner', { render: () => '' });
  const child = component('Child', { render: async () => `${await inner('ann')}` });
  for (const render of [async () => html`${await inner('ann')}`, () => html`${inner('ann')}`, () => child()]) {
    await assert.rejects(renderOnly(render), /'inner' is inside the part 'only'.*use components/);
  }
  const { promise, resolve } = Promise.withResolvers();
  await renderOnly(() => `${setImmediate(() => resolve(inner('ann')))}`);
  assert.match(String(await promise), /data-phx-session/);
});

test('wrong use names the next step', async () => {
  const render = () => '';
  const card = { title: '' };
  const page = await open();
  for (const [run, text] of [
    [() => open([1, '1']), /renders Editor:1 twice.*its own id/],
    [() => renderOnly(() => html`${picker()}${picker()}`), /renders Picker twice/],
    ...[undefined, null, '', {}, 1.5].map((id) => [() => editor({ id, card }), /invalid id.*card\.id/]),
    [() => open(['x'.repeat(250)]), /255 bytes.*shorter ids/],
    [() => editor('ann', {}), /without a user/],
    [() => editor({}, { state: { open: true } }), /no name 'open'/],
    [() => String(html`${picker()}`), /outside of a render.*renderToString/],
    [() => renderOnly(() => component('A', { render: ({ me }) => html`${me.svae}` })()), /no event 'svae'.*`events`/],
    [() => renderOnly(() => component('A', { render() {} })()), /component 'A' has returned no HTML/],
    [() => page.send('Editor:1/call', { name: 'nope' }), /calls 'nope'.*`methods` of the part 'list'/],
    [() => page.send('Editor:1/quiet', { opne: 1 }), /component 'Editor' has no name 'opne'/],
    [() => component('7', { render }), /begin with a letter/],
    [() => component('A', { render, uploads: {} }), /has uploads.*move it to the part/],
    [() => component('A', { render, events: { 'a/b'() {} } }), /without \//],
    [() => liveHandler(picker), /takes no component/],
  ]) {
    await assert.rejects(async () => run(), text);
  }
});

test('stored state from before a deployment is harmless', async () => {
  const { list } = await open([1]);
  const state = { note: '', sort: '', 'waxwing:components': { 'Editor:1': { gone: 1 }, Old: { a: 1 } } };
  const answer = await answerOf({ type: 'live_event', name: 'list', event: 'Editor:1/toggle', state }, list);
  assert.deepEqual(answer.state['waxwing:components'], { 'Editor:1': { isOpen: true } });
});

test('commands are JSON, and wrong ones are refused', () => {
  const first = js.addClass(' a  b', { closest: 'tr' });
  assert.equal(String(first.push('save', { id: 7 })), '[["add_class",{"names":["a","b"],"to":{"closest":"tr"}}],["push",{"event":"save","value":{"id":7}}]]');
  assert.equal(JSON.parse(first).length, 1);
  assert.doesNotMatch(String(html`${js.toggle(`[a="'<"]`)}`), /["'<]/);
  assert.throws(() => js.toggle().togle(), /no command 'togle'.*use toggle, show/);
  for (const to of ['', null, 7, { near: 'tr' }, { inner: '' }]) assert.throws(() => js.hide(to), /pass a name, or a selector/);
  assert.throws(() => js.push(), /empty or no text/);
});
