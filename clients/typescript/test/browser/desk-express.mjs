// The backend of desk.test.mjs and actions.test.mjs: a list beside a pane, and a part for each action.
import express from 'express';
import { html, http, live, liveHandler, liveScript, refuse } from 'waxwing-client';
import { cookiesOf, LIBRARIES, MODULES } from './libraries.mjs';

/** The answers for these users wait. */
const gates = new Map();
const pass = (user) => gates.get(user)?.promise;
const link = (id, href) => html`<a id="${id}" href="${href}" data-phx-link="patch" data-phx-link-state="push">${id}</a>`;

const list = live('list', {
  state: { query: '', q: '' },
  url({ state, query }) {
    if (query.get('status') === 'secret') return refuse('forbidden');
    query.sort();
    Object.assign(state, { query: `${query}`, q: query.get('q') ?? '' });
  },
  events: {
    async search({ user, form, patch }) {
      await pass(user);
      patch({ q: form.get('q') || null, page: null }, { merge: true, replace: true });
    },
    all: ({ patch }) => patch({ status: 'all' }),
    open({ query, payload, navigate, flash }) {
      flash('Opened');
      navigate(`/tickets/9?${query}`, { replace: 'replace' in payload });
    },
    abroad: ({ push }) => push('waxwing:navigate', { to: '//127.0.0.1:1/' }),
  },
  // The rows have no ids, so a filter changes the addresses of their links.
  render: ({ args, state }) => html`<b id="team">${args.team}</b> <a id="foreign" href="/tickets/foreign">team</a>
    <output id="list-query">${state.query}</output>
    <form id="search" phx-change="search"><input id="q" name="q" value="${state.q}"></form>
    <input id="note"> ${link('closed', '?status=closed')} ${link('third', '?page=3')}
    ${link('secret', '?status=secret')} ${link('gone', '?tab=gone')} ${link('elsewhere', '/tickets/5')}
    <a id="jump" href="#note" data-turbo="false">note</a> <button id="all" phx-click="all">all</button>
    <button id="open" phx-click="open">open</button> <button id="abroad" phx-click="abroad">abroad</button>
    <button id="swap" phx-click="open" phx-value-replace="">swap</button>
    ${[7, 8, state.q && 6].map((id) => id && html`<a class="to-${id}" href="/tickets/${id}${state.query && '?'}${state.query}">${id}</a> `)}`,
});

/** The tickets that their users have deleted. */
const deleted = new Set();
function remove(user, id) {
  deleted.add(`${user} ${id}`);
  return http().publish(`ticket:${id}`, {});
}
const ticket = live('ticket', {
  topics: ({ id }) => [`ticket:${id}`],
  state: { query: '', likes: 0 },
  url({ state, query }) {
    if (query.get('tab') === 'gone') return refuse('not_found');
    query.sort();
    state.query = `${query}`;
  },
  events: {
    like: ({ state }) => void (state.likes += 1),
    async remove({ user, args, redirect }) {
      await remove(user, args.id);
      redirect('/tickets/slow');
    },
    async close({ user, flash }) {
      await pass(user);
      flash('Closed');
    },
  },
  render: ({ user, args, state }) => deleted.has(`${user} ${args.id}`) ? refuse('not_found') : html`<h1>${args.id}</h1>
    <output id="pane-query">${state.query}</output> <a id="slow" href="/tickets/slow">slow</a>
    <button id="remove" phx-click="remove">remove</button>
    <button id="like" phx-click="like">${state.likes}</button> <button id="close" phx-click="close">close</button>`,
});

/** `log` lists the events with the record that each has reached. */
const note = (describe) => async (call) => {
  await pass(call.user);
  call.state.log.push(describe(call));
};
const editor = live('editor', {
  state: { id: '1', log: [], tasks: ['Call', 'Mail', 'Pay'] },
  async url({ user, state, query }) {
    await pass(user);
    state.id = query.get('id') ?? '1';
  },
  events: {
    act: note(({ payload, state }) => `${payload.what ?? payload.key} ${state.id}`),
    named: note(({ form }) => `named ${form.get('id')}`),
    check: note(({ form }) => `check ${form.get('text')}`),
    save: note(({ form }) => `save ${form.get('text')}`),
    async add({ user, state, form, keepForm }) {
      await pass(user);
      if (form.get('title') === 'bad') keepForm();
      state.log.push(form.get('title'));
    },
    preview: ({ keepForm }) => keepForm(),
    tick({ state, form }) {
      state.tasks = state.tasks.filter((it) => !form.getAll('task').includes(it));
    },
    push: ({ state }) => void state.tasks.unshift('New'),
    download: ({ redirect }) => redirect('/export'),
  },
  render: ({ state, form }) => html`<output id="log">${state.log.join()}</output> <h1>${state.id}</h1>
    ${link('second', '?id=2')} ${link('same', '?tab=notes')} <input id="keys" phx-keydown="act" phx-key="x">
    <button id="click" phx-click="act" phx-value-what="click" phx-disable-with="wait">click</button>
    <button id="assign" phx-click="act" phx-value-what="assign" phx-value-id="5">assign</button>
    <form phx-submit="named"><input type="hidden" name="id" value="${state.id}"><button id="named">named</button></form>
    <button id="command" phx-click='[["push",{"event":"act","value":{"what":"command"}}]]'>command</button>
    <button id="hook" phx-hook="Act">hook</button> <button id="download" phx-click="download">download</button>
    <form id="reply" phx-change="check" phx-submit="save"><input id="text" name="text"><button id="save">save</button></form>
    <form id="new" phx-change="preview" phx-submit="add"><input id="title" name="title"><button>add</button></form>
    <i id="preview">${form.get('title')}</i>
    <form id="tasks" phx-change="tick">${state.tasks.map((it) => html`<label><input type="checkbox" name="task" value="${it}">${it}</label>`)}</form>
    <ul>${state.tasks.map((it) => html`<li id="task-${it}"><button phx-click="act" phx-value-what="${it}">${it}</button></li>`)}</ul>
    <button id="push" phx-click="push">push</button>
    <form method="post" action="/export" phx-change="preview"><button id="filtered">export</button></form>`,
});

const HOOKS = html`<script>window.waxwing = { hooks: { Act: { mounted() {
  this.el.onclick = () => this.pushEvent('act', { what: 'hook' }).catch(() => (window.isRejected = true));
} } } }</script>`;

const htmx = (suffix) => (list, pane) => html`<div hx-boost${suffix}="true" hx-target${suffix}="#pane"
  hx-select${suffix}="#pane" hx-swap${suffix}="outerHTML">${list}<main id="pane" hx-history-elt>${pane}</main></div>`;
/** The cookie `layout` chooses how the page keeps its list. */
const LAYOUTS = {
  none: (list, pane) => html`${list}${pane}`,
  turbo: (list, pane) => html`<div id="list" data-turbo-permanent>${list}</div><main>${pane}</main>`,
  'turbo-frame': (list, pane) => html`<turbo-frame id="list" target="pane" data-turbo-permanent>${list}</turbo-frame>
    <turbo-frame id="pane" data-turbo-action="advance">${pane}</turbo-frame>`,
  'htmx-2': htmx(''),
  'htmx-4': htmx(':inherited'),
};

const app = express();
app.post('/waxwing', liveHandler(list, ticket, editor));
app.use('/modules', express.static(MODULES));
app.get('/other', (_, response) => response.send('<h1>Other page</h1>'));
app.all('/export', (_, response) => response.attachment('tickets.csv').send('id,title'));
app.post('/remove', async (request, response) => response.json(await remove(cookiesOf(request).user, '7')));
app.post('/hold', (request, response) => response.json(gates.set(cookiesOf(request).user, Promise.withResolvers()).size));
app.post('/release', (request, response) => response.json(gates.get(cookiesOf(request).user).resolve()));
app.get('/', async (request, response) => {
  const part = await editor(cookiesOf(request).user, {}, { query: request.query });
  response.send(`${html`<!doctype html>${liveScript()}${HOOKS}${part}
    <form method="post" action="/export"><button id="export">export</button></form>`}`);
});
app.get('/tickets/:id', async (request, response) => {
  const { user, layout = 'none' } = cookiesOf(request);
  const { query, params } = request;
  if (params.id === 'slow') await pass(user);
  if (deleted.has(`${user} ${params.id}`)) return response.sendStatus(404);
  const team = params.id === 'foreign' ? 2 : 1;
  const parts = await Promise.all([list(user, { team }, { query }), ticket(user, { id: params.id }, { query })]);
  response.send(`${html`<!doctype html><html><head><title>desk</title><meta name="turbo-cache-control" content="no-preview">
    ${liveScript()}${LIBRARIES[layout.replace('-frame', '')]}</head><body>${LAYOUTS[layout](...parts)}</body></html>`}`);
});
app.listen(Number(process.argv[2]), '127.0.0.1');
