// The backend of forms.test.mjs with Express. forms_django.py has the same page.
import { createHash, randomUUID } from 'node:crypto';
import express from 'express';
import { configureUploads, diskStorage, uploadHandler } from 'waxwing-client';
import { html, http, live, liveHandler, liveScript, refuse } from 'waxwing-client';

const LENGTHS = { text: 5, password: 5, agree: 1 };
const wrongOf = (form, names) => names.filter((it) => (form.get(it) ?? '').length < LENGTHS[it]);

let waves = 0;
const note = live('note', {
  state: { errors: [], saved: '' },
  topics: ['waves'],
  uploads: { photo: { types: ['image/png', 'text/csv'] } },
  events: {
    check({ state, form, used, keepForm }) {
      state.errors = wrongOf(form, used);
      keepForm();
    },
    async save({ state, form, files, keepForm, closeDialog }) {
      state.errors = wrongOf(form, Object.keys(LENGTHS));
      if (state.errors.length > 0) return keepForm();
      const [photo] = files.photo;
      const hash = createHash('sha256').update((await photo?.bytes()) ?? form.get('text'));
      state.saved = `${photo?.name ?? 'text'} ${hash.digest('hex')}`;
      closeDialog('dialog');
    },
  },
  render({ state, form }) {
    const error = (name) => html`<i id="${name}-error">${state.errors.includes(name) && 'wrong'}</i>`;
    return html`<b id="waves">${waves}</b><p id="saved">${state.saved}</p>
      <details id="help"><summary>Help</summary>${waves}</details>
      <button id="open" data-waxwing-open="dialog">open</button>
      <dialog id="dialog"><form id="note" phx-change="check" phx-submit="save">
        <textarea id="text" name="text"></textarea>${error('text')}
        <input id="password" name="password" type="password">${error('password')}
        <input id="agree" name="agree" type="checkbox">${error('agree')}
        <input id="photo" name="photo" type="file"><progress data-waxwing-upload="photo"></progress>
        <i id="preview">${form.get('text')?.slice(0, 5)}</i>
        <button id="cancel" data-waxwing-close="dialog">cancel</button><button id="save">save</button>
      </form></dialog>`;
  },
});

const login = live('login', {
  events: { enter: ({ form, flash }) => flash(`${form.get('password').length} letters`) },
  render: () => html`<form id="login" phx-submit="enter">
    <input id="password" name="password" type="password"></form>`,
});

const actions = live('actions', {
  events: {
    crash() {
      throw new Error('a <b>mistake</b>');
    },
    refuse: () => refuse('sold_out', 'no ticket is left'),
    greet: ({ flash }) => flash('Hello'),
    leave({ flash, redirect }) {
      flash('<b>Saved</b>', 'success');
      redirect('/');
    },
  },
  render: ({ csrfToken }) => html`<button id="crash" phx-click="crash">crash</button>
    <button id="refuse" phx-click="refuse">refuse</button>
    <button id="greet" phx-click="greet">greet</button>
    <button id="leave" phx-click="leave">leave</button>
    <form method="post" action="/pay"><input type="hidden" name="csrf" value="${csrfToken}">
      <button id="pay">pay</button></form>`,
});

const row = live('row', {
  element: 'tr',
  state: { count: 0 },
  events: { add: ({ state }) => void (state.count += 1) },
  render: ({ state }) =>
    html`<td id="count">${state.count}</td><td><button id="add" phx-click="add"></button></td>`,
});

const url = ({ state, query }) => void (state.q = query.get('q') ?? '');
const results = live('results', {
  state: { q: '' },
  url,
  render: ({ state }) => html`<b id="results">${state.q}</b>
    <a id="link" href="?q=owl" data-phx-link="patch" data-phx-link-state="push">owl</a>`,
});
const search = live('search', {
  state: { q: '' },
  url,
  events: { search: ({ form, patch }) => patch({ q: form.get('q') }, { replace: true }) },
  render: ({ state }) =>
    html`<form id="search" phx-change="search"><input id="q" name="q" value="${state.q}"></form>`,
});

const every = (id, ms) => html`<i id="${id}" data-waxwing-event="tick" data-waxwing-every="${ms}"></i>`;
const clock = live('clock', {
  state: { ticks: 0, isFast: false },
  events: {
    tick: ({ state, payload }) => void (state.ticks += Number(payload.by ?? 1)),
    hurry: ({ state }) => void (state.isFast = true),
  },
  render: ({ state }) => html`<b id="ticks">${state.ticks}</b>
    <button id="hurry" phx-click="hurry"></button>
    <i id="once" data-waxwing-event="tick" data-waxwing-after="250" phx-value-by="100"></i>
    ${state.ticks < 103 && every('often', 250)}${state.isFast && every('fast', 1)}`,
});

const PARTS = { note, login, actions, row, results, search, clock };
const csrfToken = randomUUID();

configureUploads({ storage: diskStorage(process.env.UPLOADS) });
const app = express();
app.post('/waxwing', liveHandler(...Object.values(PARTS)));
app.post('/waxwing/upload', uploadHandler());
app.get(['/', '/parts/:names'], async ({ headers, params, query }, response) => {
  const [, user] = /user=([^;]+)/.exec(headers.cookie);
  const parts = (params.names?.split(',') ?? []).map(async (name) => {
    const part = await PARTS[name](user, {}, { query, csrfToken });
    return name === 'row' ? html`<table><tbody>${part}</tbody></table>` : part;
  });
  const page = html`<!doctype html>${liveScript({ nonce: 'abc' })}${await Promise.all(parts)}`;
  response.set('content-security-policy', process.env.POLICY).send(`${page}`);
});
app.get('/wave', async (_, response) => {
  waves += 1;
  await http().publish('waves', {});
  response.json(waves);
});
app.post('/pay', express.urlencoded(), ({ body }, response) =>
  body.csrf === csrfToken ? response.send('<h1>Paid</h1>') : response.sendStatus(403));
app.get('/other', (_, response) => response.end());
app.listen(Number(process.argv[2]), '127.0.0.1');
