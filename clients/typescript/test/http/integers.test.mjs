// Tests that large integers, such as 64-bit ids, keep their digits.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { http, liveHandler, Message, Routes, stateful } from 'waxwing-client';
import { signed } from '../live/calls.mjs';

const ID = 2n ** 60n + 1n;
const parse = (text) => new Message('t', Buffer.from(text)).json();

test('only an integer that would change is a bigint', () => {
  for (const [text, value] of [
    [`${ID}`, ID],
    [`{"a": [-${ID},\n${ID}], "__proto__":${ID}}`, { a: [-ID, ID], ['__proto__']: ID }],
    ['[9007199254740992,9007199254740993,10000000000000000]', [2 ** 53, 2n ** 53n + 1n, 1e16]],
    [`[${ID}.5,${ID}e0,0.${ID},-0,null,${ID}]`, [2 ** 60, 2 ** 60, Number(`0.${ID}`), -0, null, ID]],
    [`["\\" ${ID}","\\\\",${ID},"${ID}"]`, [`" ${ID}`, '\\', ID, `${ID}`]],
  ]) {
    assert.deepEqual(parse(text), value);
  }
  assert.equal(parse(`[${'['.repeat(50_000)}${']'.repeat(50_000)},${ID}]`)[1], ID);
});

test('handler keeps ids in states and results', async () => {
  const add = ({ state, payload, publish }) => publish('added', { ids: (state.ids = [...state.ids, payload.id]) });
  const cart = stateful('cart', { state: { ids: [] }, events: { add } });
  const routes = new Routes().job('q', 'k', ({ payload }) => ({ result: payload }));
  const id = JSON.rawJSON(`${ID}`);
  const event = { type: 'event', event: 'add', payload: { id } };
  const run = { topic: 'cart', state: { ids: [id] }, version: 1, events: [event] };
  const calls = [{ type: 'probe', run }, { type: 'job', id: 'job_1', uid: 'u', queue: 'q', kind: 'k', payload: id }];
  const response = await liveHandler(cart, routes)(new Request('http://127.0.0.1/', signed(calls)));
  const [{ answers: [{ state, effects }] }, { result }] = parse(await response.text());
  assert.deepEqual([state.ids, effects[0].payload.ids, result], [[ID, ID], [ID, ID], ID]);
  const topic = cart.test('cart');
  await topic.send('add', { id: ID });
  assert.deepEqual([topic.state.ids, (await routes.testJob('q', 'k', ID)).result], [[ID], ID]);
});

test('client sends and receives ids', async (t) => {
  const fetch = t.mock.fn(async () => new Response(`{"status":"ok","response":{"id":${ID}}}`));
  const { response } = await http('http://127.0.0.1:7402', { app: '', fetch }).send('cart', 'add', [ID]);
  assert.deepEqual([response.id, fetch.mock.calls[0].arguments[1].body], [ID, `{"event":"add","payload":[${ID}]}`]);
});
