// The backend of components*.test.mjs with Express. components_django.py has the same pages.
import { fileURLToPath } from 'node:url';
import express from 'express';
import { component, configureUploads, html, js, live, liveHandler, liveScript, uploadHandler } from 'waxwing-client';

const NAMES = ['Ann', 'Anton', 'Bob'];
const findNames = async (text) => NAMES.filter((it) => text && it.startsWith(text));

// The autocomplete begins.
const picker = component('Picker', {
  state: { text: '' },
  events: {
    search({ state, form, keepForm }) {
      state.text = form.get('text') ?? '';
      keepForm();
    },
    choose({ args, state, payload, resetForm, callParent }) {
      state.text = '';
      resetForm();
      callParent(args.onChoose, { name: payload.name });
    },
  },
  render: async ({ state, me }) => html`
    <form id="${me}" phx-change="${me.search}" phx-submit="${me.search}">
      <input name="text" value="${state.text}" autocomplete="off">
      ${(await findNames(state.text)).map((name) => html`
        <button type="button" phx-click="${me.choose}" phx-value-name="${name}">${name}</button>`)}
    </form>`,
});
// The autocomplete ends.

const setOwner = ({ state, payload }) => void (state.owner = payload.name);

const desk = live('desk', {
  state: { owner: '' },
  methods: { setOwner },
  render: ({ state }) => html`<b class="owner">${state.owner}</b>${picker({ onChoose: 'setOwner' })}`,
});

function check({ state, form, keepForm }) {
  state.isShort = form.get('title').length < 3;
  keepForm();
}

const editor = component('Editor', {
  state: { isOpen: false, clicks: 0, isShort: false },
  events: {
    open: ({ state }) => void (state.isOpen = true),
    count: ({ state, payload }) => void (state.clicks += payload.by),
    undo: ({ resetForm }) => resetForm(),
    check,
    async save(event) {
      const { args, state, form, files, flash } = event;
      if (form.get('title').length < 3) return check(event);
      args.card.title = form.get('title') + Buffer.from((await files.note[0]?.bytes()) ?? []);
      Object.assign(state, { isOpen: false, isShort: false });
      flash('Saved.');
    },
  },
  methods: {
    assign: ({ args, payload, callParent }) => callParent('setOwner', { name: `${payload.name} has ${args.id}` }),
  },
  render: ({ args: { card }, state, me }) => html`<tr id="${me}"><td class="title">${card.title}</td><td>
    ${state.isOpen
      ? html`<form id="${me}-form" phx-change="${me.check}" phx-submit="${me.save}">
          <input name="title" value="${card.title}"><i>${state.isShort && 'short'}</i>
          <input type="file" name="note"><button class="save">save</button></form>
        <button class="undo" phx-click="${me.undo}">undo</button>
        <button class="more" phx-click="${js.toggle(`#${me}-more`).push(me.count, { by: 2 })}">${state.clicks}</button>
        <p id="${me}-more" style="display: none">more</p>${picker({ onChoose: 'assign' })}`
      : html`<button class="open" phx-click="${me.open}">edit</button>`}</td></tr>`,
});

const tables = {};
const cardsOf = (key) => (tables[key] ??= Array.from({ length: 200 }, (_, at) => ({ id: at + 1, title: `Card ${at + 1}` })));

const table = live('table', {
  state: { owner: '' },
  uploads: { note: {} },
  methods: { setOwner },
  render: ({ args, state }) => html`<b id="owner">${state.owner}</b>
    <table><tbody>${cardsOf(args.key).map((card) => editor({ id: card.id, card }))}</tbody></table>`,
});

const menu = live('menu', {
  state: { count: 0, said: '' },
  events: {
    add: ({ state }) => void (state.count += 1),
    say: ({ state, payload }) => void (state.said = payload.text),
  },
  render: ({ state }) => html`<b id="count">${state.count}</b>
    <button id="add" phx-click="add">add</button>
    <button id="toggle" phx-click="${js.toggle('#menu').focus('#q')}">toggle</button>
    <button id="hide" phx-click="${js.hide('#menu').popFocus()}">hide</button>
    <button id="show" phx-click="${js.pushFocus().show('#menu', 'flex').focusFirst('#menu')}">show</button>
    <button id="mark" phx-click="${js.addClass('a b', '#count').setAttr('lang', 'de')}">mark</button>
    <button id="flip" phx-click="${js.toggleClass('a c', '#count')}">flip</button>
    <button id="clear" phx-click="${js.removeClass('b', '#count')}">clear</button>
    <button id="strip" title="t" phx-click="${js.removeAttr('title').toggleAttr('dir', 'rtl', 'ltr')}">strip</button>
    <button id="say" phx-click="${js.dispatch('said').push('say', { text: `"'><b>&amp;{count}` })}">say</button>
    <i id="said">${state.said}</i>
    <p id="menu" style="display: none">${state.count}<input id="q"></p>
    <form id="form" phx-submit="add"><input id="text" name="text"></form>
    <a id="link" href="?a=1" data-phx-link="patch" data-phx-link-state="push">link</a>`,
});

const search = component('Search', {
  state: { seen: '-' },
  events: {
    search({ state, query, patch }) {
      state.seen = String(query);
      patch({ q: 'x', page: null }, { merge: true });
    },
    close: ({ patch }) => patch({ ticket: null }, { merge: true }),
    leave({ flash, navigate }) {
      flash('Left.');
      navigate('/menu?from=list');
    },
  },
  render: ({ state, me }) => html`<button id="search" phx-click="${me.search}">${state.seen}</button>
    <button id="close" phx-click="${me.close}">close</button><button id="leave" phx-click="${me.leave}">leave</button>`,
});

const tickets = live('tickets', {
  state: { q: '-', ticket: 0 },
  url: ({ state, query }) => void Object.assign(state, { q: query.get('q') ?? '-', ticket: Number(query.get('ticket')) }),
  track: ({ key }, { ticket }) => (ticket ? `ticket:${key}:${ticket}` : null),
  render: ({ state, peopleCount }) => html`<b id="shown">${state.q} ${state.ticket} ${peopleCount}</b>${search()}
    <a id="next" href="?ticket=2" data-phx-link="patch" data-phx-link-state="push">next</a>`,
});

const files = new Map();
configureUploads({
  storage: {
    put: async (key, chunks) => files.set(key, Buffer.concat(await Array.fromAsync(chunks))),
    get: async (key) => files.get(key),
    delete: async (key) => files.delete(key),
    list: async (prefix) => [...files.keys()].filter((key) => key.startsWith(prefix)),
  },
});

let requests = 0;
const app = express();
app.post('/waxwing', (_, __, next) => next(void (requests += 1)), liveHandler(desk, table, menu, tickets));
app.post('/waxwing/upload', uploadHandler());
app.get('/other', (_, response) => response.send('<h1>Other page</h1>'));
app.get('/requests', (_, response) => response.json(requests));
app.use('/modules', express.static(fileURLToPath(new URL('../../../../scripts/checks/node_modules', import.meta.url))));
for (const part of [desk, table, menu, tickets]) {
  app.get(`/${part.name}`, async ({ headers, query }, response) => {
    const cookies = Object.fromEntries(headers.cookie.split('; ').map((it) => it.split('=')));
    const { user, room, library, nonce, policy } = cookies;
    const parts = (part === desk ? [room, 'other'] : [room]).map((key) => part(user, { key }, { query }));
    const script = library && html`<script ${library.includes('turbo') && 'type=module'} nonce="abc" src="/modules/${library}"></script>`;
    if (policy) response.set('content-security-policy', `script-src ${policy}`);
    response.send(`${html`<!doctype html><html><head><title>${part.name}</title>${liveScript({ nonce })}${script}</head>
      <body hx-boost="true" hx-boost:inherited="true"><a id="away" href="/menu">away</a>${await Promise.all(parts)}`}`);
  });
}
app.listen(Number(process.argv[2]), '127.0.0.1');
