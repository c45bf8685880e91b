// Tests live parts without nodes: the HTML, the token, and the answers to signed calls.
import assert from 'node:assert/strict';
import { createDecipheriv, createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import express from 'express';
import ts from 'typescript';
import { html, live, liveHandler, liveScript, rawHtml, refuse, Routes } from 'waxwing-client';
import { encryptState } from '../../dist/esm/live/first-state.js';
import { LOADER } from '../../dist/esm/live/loader.js';
import { VECTORS } from '../nodes.mjs';
import { answerOf, serve, signed } from './calls.mjs';

const counter = live('counter', {
  state: { count: 0, note: '' },
  events: {
    add: ({ state, payload }) => (state.count += Number(payload.by ?? 1)),
    note: ({ state, payload }) => (state.note = payload),
    misspell: ({ state }) => (state.cuont = 1),
    forbid({ state, publish }) {
      state.count = 99;
      publish('counter');
      return refuse('forbidden', 'members only');
    },
  },
  render: ({ state }) => html`<b>${state.count}</b>`,
});
const ADD = { type: 'live_event', name: 'counter', event: 'add', state: { count: 1 } };

const ask = (call, ...parts) => answerOf(call, counter, ...parts);

function read(part) {
  const form = /^<div id="([\w-]+)" data-phx-session="([\w.-]+)"( data-phx-main)?>(.*)<\/div>$/s;
  const [, id, token, main, content] = form.exec(String(part));
  const claims = JSON.parse(Buffer.from(token.split('.')[1], 'base64url'));
  return { id, token, claims, isMain: Boolean(main), content };
}

function decrypt(text, secret = VECTORS.means.handler_secret) {
  assert.match(text, /^2\.[\w-]+$/);
  const bytes = Buffer.from(text.slice(2), 'base64url');
  const mac = (key, data) => createHmac('sha256', key).update(data).digest();
  const key = mac(mac(Buffer.from(secret.replace('whsec_', ''), 'base64'), 'live state'), bytes.subarray(0, 16));
  const cipher = createDecipheriv('aes-256-gcm', key, Buffer.alloc(12)).setAuthTag(bytes.subarray(-16));
  return Buffer.concat([cipher.update(bytes.subarray(16, -16)), cipher.final()]).toString();
}

test('first state is encrypted as in the vector', async () => {
  const vector = JSON.parse(readFileSync(new URL('../../../../testdata/live-state.json', import.meta.url)));
  const key = Buffer.from(vector.secret.replace('whsec_', ''), 'base64');
  assert.equal(await encryptState(key, JSON.parse(vector.state), Buffer.from(vector.salt, 'hex')), vector.encrypted);
  assert.equal(decrypt(vector.encrypted, vector.secret), vector.state);
});

test('first state uses answer encoding and fresh salt', async () => {
  const note = 'Zoë \ud83d';
  const stateOf = async () => read(await counter('ann', {}, { state: { note, count: 1 } })).claims.live.state;
  const { state } = await ask({ ...ADD, event: 'note', payload: { note } });
  assert.equal(decrypt(await stateOf()), JSON.stringify({ ...state, note: state.note.note }));
  assert.notEqual(await stateOf(), await stateOf());
  assert.deepEqual(read(await live('empty', { render: () => '' })()).claims.live.state, {});
});

test('token holds 4,000 bytes of first state', async () => {
  assert.ok(await counter('ann', { team: 7 }, { namespace: 'tenant-7', state: { note: 'a'.repeat(4000) } }));
});

test('html escapes values and keeps markup', () => {
  const other = createRequire(import.meta.url)('waxwing-client');
  const rows = [
    [`<a href="x">'&`, '&lt;a href=&quot;x&quot;&gt;&#39;&amp;'],
    [html`<i>${'<'}</i>`, '<i>&lt;</i>'],
    [other.html`<br>`, '<br>'],
    [['<', [html`<br>`], new Set([1])], '&lt;<br>1'],
    [[null, undefined, false, 0, true], '0true'],
    [rawHtml('<br>'), '<br>'],
    [{ text: '<br>', toString: () => '<hr>' }, '&lt;hr&gt;'],
  ];
  for (const [value, expected] of rows) assert.equal(String(html`${value}`), expected);
});

test('mistakes name their cause', async () => {
  const render = () => '';
  const send = async (go) => {
    return (await live('a', { render, state: { b: 0 }, events: { go } }).test()).send('go');
  };
  const rows = [
    [() => html('<b>'), /is a tag/],
    [() => html(['<b>']), /is a tag/],
    [() => html`${counter('ann')}`, /received a promise .*await/],
    [() => JSON.stringify(html`<b>`), /res.send\(String/],
    [() => live('a b', { render }), /invalid name/],
    [() => live('a', { render, element: 'tr onclick' }), /invalid `element`/],
    [() => live('a', { render, element: 'input' }), /invalid `element`/],
    [() => live('a', { render, uploads: ['b'] }), /invalid `uploads`/],
    [() => live('a', { render, uploads: { b: { max_size: 1 } } }), /'max_size' is unknown/],
    [() => live('a', { render, uploads: { b: { maxSize: '1MB' } } }), /invalid uploads.b/],
    [() => live('a', { render, uploads: { b: { types: ['.png'] } } }), /invalid uploads.b/],
    [() => send(({ uploadError }) => uploadError('b', 'No.')), /has no upload 'b'/],
    [() => send(({ closeDialog }) => closeDialog()), /closeDialog needs a text/],
    [() => live('a', {}), /has no render/],
    [() => live('a', { render, topic: ['a'] }), /member 'topic'/],
    [() => live('a', { render, state: { b: undefined } }), /no JSON in state.b/],
    [() => live('a', { render, state: { b: new Set() } }), /no JSON in state.b/],
    [() => live('a', { render() {} })(), /returned no HTML/],
    [() => live('a', { render, topics: 'a' })(), /list of at most 32/],
    [() => live('a', { render, topics: Array(33).fill('a') })(), /list of at most 32/],
    [() => live('a', { render, track: ({ b }) => b })(), /topic .* no text/],
    [() => live('a', { render, track: ['b'] })(), /topic .* no text/],
    [() => send(({ state }) => ({ b: state.b + 1 })), /change `state` in place/],
    [() => send(({ state }) => void (state.b = new Map())), /no JSON in state.b/],
    [() => send(({ state }) => void (state.b = Promise.resolve(1))), /await promises/],
    [() => live('a', { render, url() {} })(), /needs the query/],
    [() => live('a', { render: ({ redirect }) => redirect('javascript:1') })(), /can't redirect/],
    [() => live('a', { render: () => refuse('gone') })(), { code: 'gone' }],
    [() => counter({ id: 7 }), /user's id/],
    [() => counter(''), /user's id/],
    [() => counter('ann', 7), /object as its args/],
    [() => counter('ann', {}, { state: { cuont: 1 } }), /no name 'cuont'/],
    [() => counter('ann', {}, { state: { note: 'a'.repeat(9000) } }), /8192 bytes .*keep ids/],
    [() => counter('ann', {}, { namespace: '' }), /namespace is empty/],
    [() => counter('ann', {}, { app: '' }), /need WAXWING_APP/],
    [() => ask({ ...ADD, event: 'misspell' }), /no name 'cuont'/],
    [() => liveHandler(counter, counter), /two parts/],
    [() => liveHandler({ counter }), /takes results of live/],
    [() => liveHandler([counter]), /takes results of live/],
  ];
  for (const [run, expected] of rows) await assert.rejects(async () => run(), expected, `${run}`);
});

test('first HTML has a token for its part', async () => {
  const list = live('list', {
    state: { page: 1, sort: 'name' },
    url: ({ state, query }) => (state.page = Number(query.get('page') ?? 1)),
    topics: ({ team }, { page }) => [`team:${team}:${page}`],
    track: ({ team }) => `team:${team}`,
    shared: true,
    render: ({ state }) => `<p>${state.page}</p>`,
  });
  const options = { namespace: 't-7', info: { name: 'Ann' }, state: { sort: 'age' } };
  const first = read(await list(3, { team: 7 }, { ...options, query: { page: '2' } }));
  const { iat, exp, ...claims } = first.claims;
  claims.live.state = JSON.parse(decrypt(claims.live.state));
  assert.deepEqual([first.content, first.isMain, exp - iat], ['<p>2</p>', true, 3600]);
  assert.deepEqual(claims, {
    iss: VECTORS.means.app,
    aud: 'waxwing',
    sub: '3',
    namespace: 't-7',
    info: { name: 'Ann' },
    subscribe: [`lv:${first.id}`],
    live: {
      name: 'list',
      args: { team: 7 },
      state: { page: 2, sort: 'age' },
      topics: ['team:7:2'],
      track: 'team:7',
      shared: true,
    },
  });
  const [text, signature] = first.token.split(/\.(?=[^.]*$)/);
  const mac = createHmac('sha256', VECTORS.means.token_secret).update(text);
  assert.equal(signature, mac.digest('base64url'));
  assert.equal(read(await counter()).claims.sub, undefined);
  const source = `${VECTORS.means.pages[0]}/v1/live.js`;
  const tag = `<script defer src="${source}"></script>`;
  assert.deepEqual([`${liveScript()}`, `${liveScript({ retry: false })}`], [`<script>${LOADER}</script>${tag}`, tag]);
});

test('id depends on args but not their order', async () => {
  const idOf = async (user, args) => read(await counter(user, args)).id;
  const id = await idOf('ann', { a: 1, b: { c: 2, d: 3 } });
  assert.match(id, /^counter-/);
  assert.equal(await idOf('bob', { b: { d: 3, c: 2 }, a: 1 }), id);
  assert.notEqual(await idOf('ann', { a: 1, b: { c: 2, d: 4 } }), id);
});

test('pages can call only listed events', async () => {
  for (const event of ['constructor', '__proto__', 'toString', 'render', '', undefined]) {
    assert.equal((await ask({ ...ADD, event })).response.reason, 'unknown_event', event);
  }
  for (const name of ['other', 'constructor', '__proto__']) {
    assert.equal((await ask({ type: 'live_render', name })).response.reason, 'unknown_part');
  }
});

test('result of an event is no answer', async () => {
  const payload = { redirect: '/x', effects: [{ type: 'publish', topic: 'a' }] };
  const expected = { html: '<b>1</b>', state: { count: 1, note: payload }, topics: [] };
  assert.deepEqual(await ask({ ...ADD, event: 'note', payload }), expected);
  assert.deepEqual(await ask({ ...ADD, event: 'forbid' }), refuse('forbidden', 'members only'));
});

test('state gets defaults and loses old names', async () => {
  const state = JSON.parse('{"old": 1, "__proto__": {"note": "x"}, "note": "a"}');
  assert.equal(JSON.stringify((await ask({ ...ADD, state })).state), '{"count":1,"note":"a"}');
  const render = { type: 'live_render', name: 'counter', args: {}, state: {} };
  assert.deepEqual(await ask(render), { html: '<b>0</b>', topics: [] });
  const same = { ...ADD, state: { count: 1, note: '' }, payload: { by: '0' } };
  assert.equal((await ask(same)).state, undefined);
});

test('only a part that is not shared renders its user', async () => {
  for (const shared of [true, false]) {
    const show = (context) => JSON.stringify(context);
    const events = { touch: ({ args, user }) => (args.last = user) };
    const part = live('who', { shared, events, url() {}, render: show, title: show });
    const [user, info] = ['secret-user', 'secret-info'];
    const texts = [read(await part(user, {}, { info, query: '' })).content];
    for (const type of ['live_render', 'live_event', 'live_url']) {
      const answer = await ask({ type, name: 'who', event: 'touch', user, info }, part);
      texts.push(answer.html, answer.title);
    }
    const seen = texts.map((text) => text.match(/secret-\w+/g));
    assert.deepEqual(seen, Array(7).fill(shared ? null : [user, info]));
  }
});

test('test page has forms, links, hooks and people', async () => {
  const part = live('form', {
    state: { seen: null, room: 'a' },
    url: ({ state, query }) => (state.room = query.get('room') ?? 'a'),
    topics: (_, { room }) => [`room:${room}`],
    title: ({ state }) => `Room ${state.room}`,
    events: {
      check: ({ state, form, unused, target }) => (state.seen = [form.getAll('a'), unused, target]),
      hook({ payload, reply, push, publish, namespace }) {
        reply({ payload, namespace });
        push('flash', 1);
        publish('room:a');
      },
      move: ({ patch, payload }) => patch(payload),
      leave: ({ redirect }) => redirect('/bye'),
      forbid: () => refuse('forbidden'),
    },
    render: ({ state, people, peopleCount }) =>
      html`${state.room} ${people.map(({ key }) => key)} ${peopleCount}`,
  });
  const page = await part.test('ann', {}, { app: '', namespace: 't-1', query: '?room=b' });
  assert.equal(page.html, 'b  0');
  await page.change('check', { a: ['1', '2'], b: '' }, { unused: ['b'] });
  assert.deepEqual(page.state.seen, [['1', '2'], ['b'], 'a']);
  await page.submit('check', { a: '3' });
  assert.deepEqual(page.state.seen, [['3'], [], null]);

  const { response, effects } = await page.send('hook', null);
  assert.deepEqual(response, { payload: { value: null }, namespace: 't-1' });
  assert.deepEqual(effects, [
    { type: 'push', event: 'flash', payload: 1 },
    { type: 'publish', topic: 'room:a', event: 'changed', payload: {} },
  ]);
  const { url, topics, title } = await page.send('move', { room: 'c d' });
  assert.deepEqual([url, topics, title], ['?room=c+d', ['room:c d'], 'Room c d']);
  assert.equal((await page.send('move', {})).url, '');
  await page.patch({ room: 'e\ud83d' });
  page.people = [{ key: 'bob' }];
  await page.render();
  assert.equal(page.html, 'e\ufffd bob 1');
  assert.deepEqual(await page.send('leave'), { redirect: '/bye' });
  await assert.rejects(page.send('forbid'), { code: 'forbidden' });
});

test('one route serves parts and routes', async (t) => {
  t.mock.method(console, 'error', () => {});
  const routes = new Routes().join('room:*', () => ({ response: { seat: 1 } }));
  const join = { type: 'join', topic: 'room:1' };
  const answers = await ask([ADD, join, { ...ADD, event: 'misspell' }], routes);
  assert.deepEqual([answers[0].html, answers[1].response], ['<b>2</b>', { seat: 1 }]);
  assert.equal(answers[2].response.reason, 'handler_failed');
  assert.equal((await ask(join)).response.reason, 'no_route');
});

test('Express and node:http get answers or clear errors', async (t) => {
  const logged = t.mock.method(console, 'error', () => {});
  const route = liveHandler(counter);
  const rows = [
    [express().post('/', route).use(express.json()), 200, /<b>2<\/b>/],
    [express().use(express.raw({ type: '*/*' })).post('/', route), 200, /<b>2<\/b>/],
    [express().use(express.json()).post('/', route), 500, /put the handler before express.json/],
    [route, 200, /<b>2<\/b>/],
    [liveHandler(counter, { app: '' }), 500, /^$/],
  ];
  for (const [listener, status, body] of rows) {
    const response = await fetch(await serve(t, listener), signed(ADD));
    assert.equal(response.status, status);
    assert.match(await response.text(), body);
  }
  assert.match(logged.mock.calls.at(-1).arguments[1].message, /set WAXWING_APP/);
  const unsigned = { method: 'POST', body: JSON.stringify(ADD) };
  assert.equal((await fetch(await serve(t, route), unsigned)).status, 401);
});

test('types follow the state and the args', () => {
  const program = ts.createProgram([fileURLToPath(new URL('types.ts', import.meta.url))], {
    target: ts.ScriptTarget.ES2022,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2022.d.ts'],
    types: ['node'],
    strict: true,
    skipLibCheck: true,
  });
  const problems = ts.getPreEmitDiagnostics(program);
  assert.deepEqual(problems.map((it) => ts.flattenDiagnosticMessageText(it.messageText, '\n')), []);
});
