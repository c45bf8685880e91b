// Tests runs: several stored events of one topic in one call.
import assert from 'node:assert/strict';
import { performance } from 'node:perf_hooks';
import { test } from 'node:test';
import { Routes, stateful } from 'waxwing-client';
import { answerOf } from '../live/calls.mjs';

const SHARED = { time: 7, namespace: 'acme' };
const LARGE = 'é'.repeat(128 << 10);
const CHANGED = { changed: true };

function runOf(events, state = { n: 0 }, version = 4) {
  const run = { topic: 'cart:7', state, version, events };
  return { id: 'probe_1', type: 'probe', ...SHARED, topic: '', client: '', payload: {}, run };
}

const eventsOf = (list) => list.map((_, id) => ({ id, type: 'event', event: 'add', payload: {} }));
const announced = (answers) => answers.map((it) => (it.constructor === Object ? { ...it, runs: true } : it));

/** Returns a clock that only the test moves. */
function stopClock(t) {
  const clock = { now: 0 };
  t.mock.method(performance, 'now', () => clock.now);
  t.mock.method(console, 'error', () => {});
  return clock;
}

test('run sends its last state, and stops early', async (t) => {
  const clock = stopClock(t);
  const crash = () => Promise.reject(new Error('no cart'));
  const slow = () => void (clock.now += 10);
  const half = { response: { text: LARGE.slice(64 << 10) } };
  const cases = {
    replaced: [[{ state: 1 }, {}, { state: 2, status: 'error' }, {}], [CHANGED, {}, { state: 2, status: 'error' }, {}]],
    deleted: [[{ state: 1 }, { state: null }, { state: 2 }], [CHANGED, { state: null }, { state: 2 }]],
    throws: [[{ state: 1 }, crash, {}], [{ state: 1 }, { status: 'failed', error: 'no cart' }]],
    status: [[{ state: 1 }, { status: 'done', state: 2 }, {}], [{ state: 1 }, { status: 'done', state: 2 }]],
    'no object': [[{ state: 1 }, [], {}], [{ state: 1 }, []]],
    'no JSON': [[{ state: 1, status: null }, { state: crash }], [{ state: 1, status: null }, {}]],
    toJSON: [[{ state: 1 }, { toJSON: () => ({ state: 2 }) }], [CHANGED, { state: 2 }]],
    'own members': [[{ changed: true, runs: false }], [{}]],
    slow: [[slow, slow, {}], [{}, {}]],
    'large answers': [[half, half, {}], [half, half]],
    'large state': [[{ state: 1 }, { state: LARGE }, {}], [{ state: 1 }, { state: LARGE }]],
    'state with a zero byte': [[{ state: 1 }, { state: '\0' }, {}], [{ state: 1 }, { state: '\0' }]],
    'replaced states': [[{ state: half }, { state: half }, { state: 1 }], [CHANGED, CHANGED, { state: 1 }]],
  };
  for (const [name, [steps, answers]] of Object.entries(cases)) {
    const decide = t.mock.fn(({ id }) => (typeof steps[id] === 'function' ? steps[id]() : steps[id]));
    assert.deepEqual(await answerOf(runOf(eventsOf(steps)), decide), { answers: announced(answers) }, name);
    assert.equal(decide.mock.callCount(), answers.length, name);
  }
});

test('event of a run receives its ordinary call', async (t) => {
  stopClock(t);
  const kept = { n: 1, at: new Date(0) };
  const stored = { n: 1, at: kept.at.toISOString() };
  const steps = [
    [{ n: 0 }, 4, ({ state }) => void (state.n = 9)],
    [{ n: 0 }, 4, () => ({ state: kept })],
    [stored, 5, ({ state }) => void (state.n = kept.n = 9)],
    [stored, 5, () => ({ state: null })],
    [null, 0, () => ({ state: false })],
    [false, 1, () => {}],
  ];
  const [events, calls] = [eventsOf(steps), []];
  events[5] = { id: 5, type: 'event', event: 'add', user: 'ann', data: 'AQI=' };
  await answerOf(runOf(events), (call) => (calls.push(globalThis.structuredClone(call)), steps[call.id][2](call)));
  events[5] = { id: 5, type: 'event', event: 'add', user: 'ann', payload: Uint8Array.of(1, 2) };
  assert.deepEqual(calls, steps.map(([state, version], at) => ({ ...events[at], ...SHARED, topic: 'cart:7', state, version })));
});

test('each kind of handler takes runs in lists', async (t) => {
  stopClock(t);
  const add = ({ state }) => ({ state: { n: state.n + 1 } });
  const cart = stateful('cart:*', { state: { n: 0 }, events: { add: ({ state }) => void (state.n += 1) } });
  const [event] = eventsOf([0]);
  const alone = { ...event, ...SHARED, topic: 'cart:8', state: { n: 5 }, version: 1 };
  for (const handler of [add, new Routes().event('cart:*', 'add', add), cart]) {
    assert.deepEqual(await answerOf([runOf([event, event]), alone, { type: 'probe' }], handler), [
      { answers: announced([CHANGED, { state: { n: 2 } }]) },
      { state: { n: 6 }, runs: true },
      {},
    ]);
  }
  assert.deepEqual(await answerOf({ ...alone, type: 'join' }, () => {}), {});
});
