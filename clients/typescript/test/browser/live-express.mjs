// The backend of live.test.mjs with Express. live_django.py has the same page.
import express from 'express';
import { html, http, live, liveHandler, liveScript, refuse } from 'waxwing-client';

const list = live('list', {
  state: { page: 1 },
  url: ({ state, query }) => void (state.page = Number(query.get('page') ?? 1)),
  events: {
    last: ({ patch }) => patch({ page: 9 }),
    first: ({ patch }) => patch({}),
    away: ({ redirect }) => redirect('/?page=7'),
  },
  title: ({ state }) => `Page ${state.page}`,
  render: ({ state }) => html`<b id="page">${state.page}</b>
    <a id="next" href="?page=${state.page + 1}" data-phx-link="patch"
      data-phx-link-state="push">next</a>
    <a id="other" href="/other" data-phx-link="redirect" data-phx-link-state="push">other</a>
    <button id="last" phx-click="last">last</button>
    <button id="first" phx-click="first">first</button>
    <button id="away" phx-click="away">away</button>`,
});

const counter = live('counter', {
  state: { count: 0 },
  events: {
    add: ({ state, payload }) => void (state.count += Number(payload.by ?? 1)),
    ask({ payload, reply, push }) {
      reply({ double: payload.number * 2 });
      push('asked', payload);
    },
    refuse: () => refuse('sold_out', 'no ticket is left'),
    crash() {
      throw new Error('a mistake of the application');
    },
  },
  render: ({ state }) => html`<b id="count">${state.count}</b>
    <button id="add" phx-click="add" phx-disable-with="wait">add</button>
    <button id="add-5" phx-click="add" phx-value-by="5">add 5</button>
    <button id="refuse" phx-click="refuse" phx-disable-with="wait">refuse</button>
    <button id="crash" phx-click="crash" phx-disable-with="wait">crash</button>
    <button id="unknown" phx-click="unknown" phx-disable-with="wait">unknown</button>
    <button id="ask" phx-hook="Ask">ask</button>`,
});

const isShort = (text) => text.length < 5;
const signup = live('signup', {
  state: { name: '', city: '', used: [], saved: '' },
  events: {
    check({ state, form, unused }) {
      Object.assign(state, { name: form.get('name'), city: form.get('city') });
      state.used = ['name', 'city'].filter((field) => !unused.includes(field));
    },
    save({ state, form }) {
      const [name, city] = [form.get('name'), form.get('city')];
      if ([name, city].some(isShort)) Object.assign(state, { name, city, used: ['name', 'city'] });
      else Object.assign(state, { name: '', city: '', used: [], saved: `${name}, ${city}` });
    },
  },
  render({ state }) {
    const input = (field) => html`
      <i id="${field}-error">${state.used.includes(field) && isShort(state[field]) && 'short'}</i>
      <input id="${field}" name="${field}" value="${state[field]}">`;
    return html`<form id="form" phx-change="check" phx-submit="save">
      ${['name', 'city'].map(input)} <button id="save">save</button></form>
      <p id="saved">${state.saved}</p>`;
  },
});

const loggedOut = new Set();
const waves = new Map();
const room = live('room', {
  shared: true,
  topics: ({ room }) => [`room:${room}`],
  track: ({ room }) => `room:${room}`,
  events: {
    wave({ args, publish }) {
      waves.set(args.room, (waves.get(args.room) ?? 0) + 1);
      publish(`room:${args.room}`);
    },
  },
  render: ({ args, people }) => html`<p id="online">${people.map(({ key }) => key).join(' ')}</p>
    <button id="wave" phx-click="wave">${waves.get(args.room) ?? 0}</button>`,
});

const cookiesOf = ({ headers }) =>
  Object.fromEntries((headers.cookie ?? '').split('; ').map((cookie) => cookie.split('=')));

const app = express();
app.post('/waxwing', liveHandler(list, counter, signup, room));
app.get('/', async (request, response) => {
  const { user, room: name, expires } = cookiesOf(request);
  if (!user || loggedOut.has(user)) return response.redirect('/other');
  const options = { query: request.query, expires: expires && Number(expires) };
  const parts = [list, counter, signup].map((part) => part(user, {}, options));
  if (name) parts.push(room(user, { room: name }, options));
  response.send(`${html`<!doctype html><title>Start</title>${liveScript()}
    <script type="module" src="/hooks.js"></script>${await Promise.all(parts)}`}`);
});
app.get('/other', (_, response) => response.send('<h1>Other page</h1>'));
app.get('/hooks.js', (_, response) => response.sendFile('live-hooks.mjs', { root: '.' }));
app.post('/logout', async (request, response) => {
  const { user } = cookiesOf(request);
  loggedOut.add(user);
  await http().remove(user);
  response.end();
});
app.listen(Number(process.argv[2]), '127.0.0.1');
