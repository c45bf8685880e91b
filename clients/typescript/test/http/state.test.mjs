// Tests topics with state without nodes, and the auction with a node and PostgreSQL.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import pg from 'pg';
import { http, liveHandler, refuse, Routes, send, stateful } from 'waxwing-client';
import { startApp, startPostgres, until, unusedAddress, VECTORS } from '../nodes.mjs';

const game = stateful('game:*', {
  state: { moves: 0, idleAt: [] },
  events: {
    move({ state, payload, timer, publish, reply }) {
      state.moves += 1;
      timer('idle', 30, { again: payload.again });
      publish('moved');
      reply({ moves: state.moves });
      return payload.cheats ? refuse('cheat') : undefined;
    },
    pause: ({ cancel }) => cancel('idle'),
  },
  backendEvents: {
    end({ state, enqueue, send, deleteState }) {
      enqueue('mail', 'result', {}, { runAt: new Date(0) });
      send('league:1', 'ended', { moves: state.moves }, { once: 'x' });
      deleteState();
    },
    crash: () => Promise.reject(new Error('no board')),
  },
  timers: {
    idle({ state, payload, time, timer }) {
      state.idleAt.push(time);
      if (payload.again) timer('idle', new Date(time + 5000));
    },
  },
  join: ({ user }) => (user ? undefined : refuse('login')),
  leave: ({ state }) => (state.moves = -1),
});

async function post(handle, calls) {
  const [body, at] = [JSON.stringify(calls), `${Math.floor(Date.now() / 1000)}`];
  const key = Buffer.from(VECTORS.means.handler_secret.replace('whsec_', ''), 'base64');
  const signature = `v1,${createHmac('sha256', key).update(`1.${at}.${body}`).digest('base64')}`;
  const headers = { 'webhook-id': '1', 'webhook-timestamp': at, 'webhook-signature': signature };
  return (await handle(new Request('http://127.0.0.1/', { method: 'POST', headers, body }))).json();
}

test('timers follow the virtual clock', async () => {
  const topic = game.test('game:1', { time: 0 });
  assert.deepEqual(await topic.sendFromPage('move'), { moves: 1 });
  await topic.advance(20);
  await topic.send('move', { again: true });
  await topic.advance(29.999);
  assert.deepEqual(topic.state, { moves: 2, idleAt: [] });
  await topic.advance(60);
  assert.deepEqual(topic.state.idleAt, [50_000, 55_000]);
  await Promise.all([topic.send('move'), topic.send('move')]);
  assert.equal(topic.timers.length, 1);
  await topic.send('pause');
  await topic.advance(60);
  assert.deepEqual(topic.state, { moves: 4, idleAt: [50_000, 55_000] });
});

test('late timer knows when it was due', async () => {
  const topic = stateful('late', {
    state: {},
    events: { start: ({ timer }) => timer('end', 3) },
    timers: { end: ({ state, due, time }) => void Object.assign(state, { due, time }) },
  }).test('late', { time: 0 });
  await topic.send('start');
  topic.time += 60_000;
  await topic.advance(0);
  assert.deepEqual(topic.state, { due: 3000, time: 60_000 });
});

test('refused calls change nothing', async () => {
  const topic = game.test('game:1', { state: { moves: 3 } });
  await assert.rejects(topic.send('move', { cheats: true }), { code: 'cheat' });
  await assert.rejects(topic.join(), { code: 'login' });
  await assert.rejects(topic.send('idle'), { code: 'unknown_event' });
  for (const event of ['end', 'idle', 'leave', 'constructor']) {
    await assert.rejects(topic.sendFromPage(event), { code: 'unknown_event' });
  }
  assert.deepEqual([topic.state.moves, topic.effects], [3, []]);
  await topic.leave('ann');
  assert.equal(topic.state.moves, -1);
});

test('one route answers each call of a list', async (t) => {
  t.mock.method(console, 'error', () => {});
  const ping = { type: 'send', topic: 'game:1', event: 'move' };
  const routes = new Routes()
    .job('mail', 'result', () => ({ effects: [ping] }))
    .join('room:*', () => ({ response: { room: 1 } }));
  const handle = liveHandler(game, routes, { app: VECTORS.value });
  const call = { type: 'event', topic: 'game:1', state: { moves: 2 }, version: 2 };
  const job = { type: 'job', queue: 'mail', kind: 'result' };
  const effects = [
    { ...job, payload: {}, run_at: '1970-01-01T00:00:00.000Z' },
    { type: 'send', topic: 'league:1', event: 'ended', payload: { moves: 2 }, once: 'x' },
  ];
  const message = "add state = true to the rule for 'game:*'";
  const cases = [
    [{ ...call, event: 'end' }, { state: null, effects, runs: true }],
    [{ ...call, event: 'pause' }, { effects: [{ type: 'timer', event: 'idle', after: null }], runs: true }],
    [{ ...call, event: 'crash' }, { status: 'failed', error: 'no board', runs: true }],
    [{ ...call, event: 'move', version: undefined }, refuse('no_state', message)],
    [{ type: 'probe', topic: '' }, {}],
    [{ type: 'join', topic: 'room:1' }, { response: { room: 1 } }],
    [job, { status: 'done', effects: [ping] }],
  ];
  assert.deepEqual(await post(handle, cases.map(([it]) => it)), cases.map(([, it]) => it));
  for (const [one, answer] of cases) assert.deepEqual(await post(handle, one), answer);
});

test('unknown event fails unless a page waits', async (t) => {
  t.mock.method(console, 'error', () => {});
  const handle = liveHandler(game, { app: VECTORS.value });
  for (const topic of ['game:1', 'other:1']) {
    const call = { type: 'event', topic, event: 'renamed', state: null, version: 0 };
    const answers = await post(handle, [call, { ...call, type: 'timer' }, { ...call, client: 'c' }]);
    assert.deepEqual(answers.map((it) => it.status), ['failed', 'failed', 'error']);
  }
});

test('handler stores a Date and warns once', async (t) => {
  const { mock } = t.mock.method(console, 'error', () => {});
  const events = { run: ({ state }) => void (state.at = new Date(0)) };
  const handle = liveHandler(stateful('a', { state: {}, events }), { app: VECTORS.value });
  const call = { type: 'event', topic: 'a', event: 'run', state: null, version: 0 };
  const [{ state }] = await post(handle, [call, call]);
  assert.deepEqual([state.at, mock.callCount()], ['1970-01-01T00:00:00.000Z', 1]);
  assert.match(mock.calls[0].arguments[0], /a Date in 'at'/);
});

test('function cannot await its own topic', async (t) => {
  const fetch = t.mock.fn(async () => new Response('{"status":"ok"}'));
  const waxwing = http('http://127.0.0.1:7402', { app: '', fetch });
  const send = (run) => stateful('a', { state: {}, events: { run } }).test('a').send('run');
  await assert.rejects(send(() => waxwing.send('a', 'inner')), /waits for its own topic/);
  assert.equal(fetch.mock.callCount(), 0);
  let unawaited;
  await send(async () => {
    await waxwing.send('b', 'inner');
    await waxwing.send('a', 'inner', {}, { namespace: 'other' });
    unawaited = waxwing.send('a', 'inner');
  });
  assert.equal((await unawaited).status, 'ok');
});

test('unawaited send of a slow function goes out', { timeout: 20_000 }, async () => {
  const direct = (waxwing) => waxwing.send('a', 'inner');
  const inHelper = async (waxwing) => await direct(waxwing);
  const withListener = (waxwing) => direct(waxwing).then((reply) => reply);
  const check = async (start) => {
    let end, unawaited;
    const requested = new Promise((resolve) => (end = resolve));
    const fetch = async () => {
      end();
      return new Response('{"status":"ok"}');
    };
    const run = async () => {
      unawaited = start(http('http://127.0.0.1:7402', { app: '', fetch }));
      await requested;
    };
    await stateful('a', { state: {}, events: { run } }).test('a').send('run');
    assert.equal((await unawaited).status, 'ok');
  };
  await Promise.all([direct, inHelper, withListener].map(check));
});

test('mistakes get an error with the next step', async () => {
  const run = () => {};
  for (const [definition, advice] of [
    [{}, /needs a pattern and a state/],
    [{ state: { seen: new Set() } }, /no JSON in 'seen'/],
    [{ state: {}, event: {} }, /use state, events/],
    [{ state: {}, timers: { end: 30 } }, /write a function/],
    [{ state: {}, events: { run }, backendEvents: { run } }, /remove one/],
  ]) {
    assert.throws(() => stateful('a', definition), advice);
  }
  const timers = { end: ({ timer }) => timer('end', 0) };
  const open = (run) =>
    stateful('a', { state: { n: 0 }, events: { run }, join: run, timers }).test('a');
  for (const [run, advice] of [
    [() => ({ n: 1 }), /in place/],
    [({ state, payload }) => (state.n += payload.missing), /finite numbers/],
    [({ state }) => void (state.n = [{ at: new Date() }]), /a Date in 'at'.*getTime/],
    [({ timer }) => timer('edn', 1), /add it to `timers`/],
    [({ timer }) => timer('end', '5s'), /pass seconds or a Date/],
    [({ publish }) => publish({}), /write publish/],
    [({ send }) => send('b', 'c', {}, { after: 1 }), /unknown option 'after'/],
  ]) {
    await assert.rejects(open(run).send('run'), advice);
  }
  await assert.rejects(open(({ state }) => state.n++).join(), /change the state in an event/);
  const looping = open(timers.end);
  await looping.send('run');
  await assert.rejects(looping.advance(1), /loops/);
});

test('event that may count is not repeated', async (t) => {
  const down = JSON.stringify({ error: { code: 'database_down', message: 'no answer' } });
  for (const [status, body, code] of [[502, '', 'outcome_unknown'], [503, down, 'database_down']]) {
    const fetch = t.mock.fn(async () => new Response(body, { status }));
    const waxwing = http('http://127.0.0.1:7402', { app: '', fetch });
    await assert.rejects(waxwing.send('game:1', 'move'), { code });
    assert.equal(fetch.mock.callCount(), 1);
  }
});

test('auction ends by its timer', async (t) => {
  const stops = [];
  t.after(async () => {
    for (const stop of stops.reverse()) await stop();
  });
  const read = (name) =>
    readFileSync(new URL(`../../../../examples/state/${name}`, import.meta.url), 'utf8');
  const database = await startPostgres();
  stops.push(database.stop);
  const address = await unusedAddress();
  const file = read('waxwing.app.toml').replaceAll('127.0.0.1:8000', address);
  const cluster = await startApp(file, { flags: [`--database-url=${database.url}`] });
  stops.push(cluster.stop);
  // Only the test decides when the auction ends: it makes the stored timer due.
  const code = read('auction.mjs')
    .replaceAll('8000', address.split(':')[1])
    .replace('SECONDS = 10', 'SECONDS = 3600');
  const server = spawn(process.execPath, ['--input-type=module', '--eval', code], {
    cwd: fileURLToPath(new URL('../../', import.meta.url)),
    env: { ...process.env, WAXWING_APP: cluster.variable },
  });
  stops.push(() => server.kill());
  let output = '';
  for (const it of [server.stdout, server.stderr]) it.on('data', (data) => (output += data));
  await until(() => `the server listens: ${output}`, () => output.includes('http://localhost'), 90);
  const tx = new pg.Client(database.url);
  await tx.connect();
  stops.push(() => tx.end());
  const waxwing = http({ app: cluster.variable, timeout: 60 });
  const page = async () => (await fetch(`http://${address}/?user=ann`)).text();
  const shows = (text) =>
    until(() => `${text}: ${output}`, async () => (await page()).includes(text), 90);
  // After `waiting`, a repeat with the same `once` gets the answer.
  const bid = async (amount, user) => {
    let result;
    const isAnswered = async () => {
      result = await waxwing.send('auction:1', 'bid', { amount }, { user, once: user });
      return result.status !== 'waiting';
    };
    await until(() => `the bid has an answer: ${output}`, isAnswered, 90);
    return [result.status, result.response?.reason, result.version];
  };

  await shows('No bids yet');
  for (const [amount, end] of [[900, 'ROLLBACK'], [3, 'COMMIT']]) {
    await tx.query('BEGIN');
    assert.ok((await send(tx, 'auction:1', 'bid', { amount })) > 0);
    await tx.query(end);
  }
  assert.deepEqual(await bid(5, 'ann'), ['ok', undefined, 2]);
  assert.deepEqual(await bid(5, 'bob'), ['error', 'too_low', 2]);
  assert.deepEqual(await bid(5, 'ann'), ['ok', undefined, 2]);
  const later = await waxwing.send('auction:1', 'bid', { amount: 7 }, { user: 'eve', wait: false });
  assert.equal(later.status, 'waiting');
  await shows('eve bids 7');

  const due = "UPDATE waxwing.jobs SET due = now() WHERE kind = 'end' AND due > now() + '50 min'";
  assert.equal((await tx.query(due)).rowCount, 1);
  await shows('Sold to eve for 7');
  assert.deepEqual(await bid(9, 'joe'), ['error', 'sold', 4]);
  await waxwing.deleteState('auction:1');
  assert.deepEqual(await waxwing.state('auction:1'), { state: null, version: 0 });
  await assert.rejects(waxwing.send('room:1', 'bid'), { code: 'no_state' });
});
