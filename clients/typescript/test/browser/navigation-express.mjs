// The backend of navigation.test.mjs.
import express from 'express';
import { html, http, live, liveHandler, liveScript } from 'waxwing-client';
import { cookiesOf, LIBRARIES, MODULES } from './libraries.mjs';

const counter = live('counter', {
  state: { count: 0 },
  events: { add: ({ state }) => void (state.count += 1) },
  render: ({ state, args }) => html`<button id="${args.id}" phx-click="add">${state.count}</button>`,
});

const list = live('list', {
  state: { page: 1 },
  url: ({ state, query }) => void (state.page = Number(query.get('page') ?? 1)),
  events: { jump: ({ state, form }) => void (state.page = Number(form.get('to'))) },
  render: ({ state }) => html`<b id="page">${state.page}</b>
    <a id="next" href="?page=${state.page + 1}" data-phx-link="patch" data-phx-link-state="push">next</a>
    <form id="jump" phx-submit="jump"><input name="to" value="9"><button id="go">go</button></form>`,
});

let renders = 0;
const alarms = live('alarms', {
  state: { site: 'north' },
  topics: () => ['plant'],
  events: {
    choose({ state, form, keepForm }) {
      state.site = form.get('site');
      keepForm();
    },
  },
  render: ({ state }) => html`<form id="filter" phx-change="choose"><select id="site" name="site">
    ${['north', 'south'].map((it) => html`<option value="${it}" ${it === state.site && 'selected'}>${it}</option>`)}
    </select></form><b id="shown">${state.site}</b> <i id="renders">${(renders += 1)}</i>
    <select id="level"><option value="1">low</option><option value="2">high</option></select>`,
});

const app = express();
app.post('/waxwing', liveHandler(counter, list, alarms));
app.use('/modules', express.static(MODULES));
app.post('/change', async (_, response) => response.json(await http().publish('plant', {})));
app.get('/other', (_, response) => response.send('<h1>Other page</h1>'));
app.get('/fragment', async (request, response) => {
  const { user, expires } = cookiesOf(request);
  const part = await counter(user, { id: 'inner' }, { expires: expires && Number(expires) });
  response.send(`${request.get('turbo-frame') ? html`<turbo-frame id="frame">${part}</turbo-frame>` : part}`);
});

const PAGES = {
  '/': () => [],
  '/first': (user) => [counter(user, { id: 'first' })],
  '/list': (user, query) => [list(user, {}, { query })],
  '/alarms': (user) => [alarms(user)],
  '/tenant': (user) => [counter(user, { id: 'bell' }), counter(user, { id: 'board' }, { namespace: 'tenant-7' })],
};
for (const [path, partsOf] of Object.entries(PAGES)) {
  app.get(path, async (request, response) => {
    const { user, library, bell } = cookiesOf(request);
    const links = Object.keys(PAGES).map((to) => html`<a href="${to}">${to}</a> `);
    const permanent = bell && html`<div id="top" data-turbo-permanent>${await counter(user, { id: 'bell' })}</div>`;
    // So the browser loads the page again after the back button.
    response.set('cache-control', 'no-store');
    response.send(`${html`<!doctype html><html><head><title>${path}</title>${liveScript()}${LIBRARIES[library]}</head>
      <body hx-boost="true" hx-boost:inherited="true">${links}${permanent}${await Promise.all(partsOf(user, request.query))}
      <button id="open" hx-get="/fragment" hx-target="#dialog" data-waxwing-open="dialog">open</button>
      <dialog id="dialog"></dialog>
      <a id="load" href="/fragment" data-turbo-frame="frame">load</a><turbo-frame id="frame"></turbo-frame></body></html>`}`);
  });
}
app.listen(Number(process.argv[2]), '127.0.0.1');
