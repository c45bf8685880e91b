// Tests jobs without nodes, and the recipe with a node and PostgreSQL.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import pg from 'pg';
import { enqueue, expressHandler, handler, http, liveHandler, publish, Routes } from 'waxwing-client';
import { initialFile, startApp, startPostgres, until, unusedAddress, VECTORS } from '../nodes.mjs';

const SECRET = VECTORS.means.handler_secret;
const call = (kind) => ({ id: 'job_1', type: 'job', namespace: 'default', queue: 'mail', kind, attempt: 1, payload: {} });

async function send(handle, calls) {
  const [body, at] = [JSON.stringify(calls), Math.floor(Date.now() / 1000)];
  const key = Buffer.from(SECRET.replace('whsec_', ''), 'base64');
  const signature = createHmac('sha256', key).update(`1.${at}.${body}`).digest('base64');
  const headers = { 'webhook-id': '1', 'webhook-timestamp': `${at}`, 'webhook-signature': `v1,${signature}` };
  const response = await handle(new Request('http://127.0.0.1/', { method: 'POST', headers, body }));
  assert.equal(response.status, 200);
  return response.json();
}

test('each job gets its own answer', async (t) => {
  const log = t.mock.method(console, 'error', () => {});
  const message = { type: 'publish', topic: 'a', event: 'sent' };
  const next = { type: 'job', queue: 'mail', kind: 'next' };
  const cases = [
    [() => {}, { status: 'done' }],
    [() => ({ status: 202 }), { status: 'done' }],
    [() => Promise.reject(new Error('no\0server')), { status: 'error', error: 'no\ufffdserver' }],
    [() => ({ status: 'failed', error: 'no address' }), { status: 'failed', error: 'no address' }],
    [() => ({ status: 'later', after: 30 }), { status: 'later', after: 30 }],
    [
      () => ({ effects: [message, { ...next, runAt: new Date(0) }] }),
      { status: 'done', effects: [message, { ...next, payload: {}, run_at: '1970-01-01T00:00:00.000Z' }] },
    ],
  ];
  const routes = cases.reduce((all, [run], at) => all.job('mail', `${at}`, run), new Routes());
  const [calls, answers] = [cases.map((_, at) => call(`${at}`)), cases.map(([, answer]) => answer)];
  for (const handle of [handler(SECRET, routes), liveHandler(routes, { app: VECTORS.value })]) {
    assert.deepEqual(await send(handle, calls), answers);
    assert.deepEqual(await Promise.all(calls.map((it) => send(handle, it))), answers);
  }
  assert.match(log.mock.calls[0].arguments[0], /job_1 \(2\) has failed/);
});

test('large results fit into one answer', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const routes = new Routes().job('mail', 'a', () => ({ result: 'é'.repeat(30_000) }));
  const answers = await send(handler(SECRET, routes), Array(20).fill({ ...call('a'), uid: 'u' }));
  assert.ok(answers.every(({ status }) => status === 'done'));
  assert.equal(answers.filter(({ result }) => result).length, 17);
});

test('unknown kind and invalid effect are failed attempts', async (t) => {
  t.mock.method(console, 'error', () => {});
  const routes = new Routes().job('mail', 'big', () => ({ effects: [{ type: 'publish', payload: globalThis }] }));
  const answers = await send(handler(SECRET, routes), [call('other'), { ...call('big'), queue: 'q' }, call('big')]);
  assert.deepEqual(answers.map(({ status }) => status), ['error', 'error', 'error']);
  assert.match(answers[0].error, /add routes.job\('mail', 'other'/);
  assert.match(answers[1].error, /add routes.job\('q', 'big'/);
  assert.match(answers[2].error, /JSON can't hold/);
  assert.throws(() => routes.job('welcome', () => {}), /write routes.job/);
});

test('wrong option is refused before the query', async () => {
  const tx = { query: () => assert.fail('the transaction must stay usable') };
  for (const [options, advice] of [
    [{ delay: 5 }, /use group, after/],
    [{ after: '5m' }, /number of seconds/],
    [{ after: NaN }, /number of seconds/],
    [{ runAt: new Date('noon') }, /pass a Date/],
    [{ priority: 0.5 }, /an integer/],
    [{ key: {} }, /pass a text/],
    [{ namespace: '' }, /name of a tenant/],
  ]) {
    await assert.rejects(enqueue(tx, 'mail', 'welcome', {}, options), advice);
  }
  await assert.rejects(publish('room:1', 'said', {}), /pass the connection/);
});

test('driver may return rows, and keeps its errors', async () => {
  assert.equal(await enqueue({ query: async () => [{ result: '7' }] }, 'mail', 'welcome'), 7);
  const failing = (error) => publish({ query: () => Promise.reject(error) }, 'a', 'b');
  const conflict = Object.assign(new Error('could not serialize'), { code: '40001' });
  await assert.rejects(failing(conflict), (error) => error === conflict);
  await assert.rejects(failing({ code: '3F000' }), /waxwing database migrate/);
});

test('request that may have counted is not repeated', async (t) => {
  const down = JSON.stringify({ error: { code: 'database_down', message: 'no answer' } });
  for (const [body, status, code] of [['', 502, 'outcome_unknown'], [down, 503, 'database_down']]) {
    const fetch = t.mock.fn(async () => new Response(body, { status }));
    const waxwing = http('http://127.0.0.1:7402', 'http://127.0.0.1:7412', { app: '', fetch });
    await assert.rejects(waxwing.enqueue('mail', 'welcome'), { code });
    await assert.rejects(waxwing.enqueueBatch([]), { code });
    await assert.rejects(waxwing.addToBatch(1, []), { code });
    assert.equal(fetch.mock.callCount(), 3);
  }
});

test('pushed jobs that ignore their timeout keep slots', async () => {
  const started = [];
  const routes = new Routes().job('mail', 'slow', ({ signal }) => new Promise((end) => started.push({ signal, end })));
  const push = (id) => send(handler(SECRET, routes), { ...call('slow'), id, timeout: 0.01, concurrency: 1 });
  const first = push('job_1');
  await until('the signal aborts', () => started[0]?.signal.reason?.code === 'timeout');
  assert.match((await push('job_1')).error, /previous attempt still runs/);
  assert.equal((await push('job_2')).status, 'later');
  started.pop().end();
  assert.equal((await first).status, 'error');
  void push('job_1');
  await until('the slot is free', () => started.length === 1);
});

test('closed connection aborts, and costs no attempt', async (t) => {
  let signal;
  const routes = new Routes().job('mail', 'slow', (job) => new Promise(() => (signal = job.signal)));
  const server = createServer(expressHandler(SECRET, routes)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  const sent = assert.rejects(send((it) => fetch(`http://127.0.0.1:${server.address().port}`, it), call('slow')));
  await until('the job runs', () => signal?.aborted === false);
  server.closeAllConnections();
  await Promise.all([sent, until('the signal aborts', () => signal.aborted)]);
  for (const [attempt, status] of [[1, 'later'], [2, 'error']]) {
    assert.equal((await send(handler(SECRET, routes), { ...call('slow'), attempt })).status, status);
  }
});

test('tested job returns progress and throws', async () => {
  const routes = new Routes().job('mail', '*', ({ payload, signal, progress }) => {
    signal.throwIfAborted();
    progress(payload);
  });
  assert.deepEqual(await routes.testJob('mail', 'a', 7), { status: 'done', progress: [7] });
  await assert.rejects(routes.testJob('mail', 'a', 7, { signal: AbortSignal.abort() }), { name: 'AbortError' });
});

test('recipe runs only committed jobs', async (t) => {
  const stops = [];
  t.after(async () => {
    for (const stop of stops.reverse()) await stop();
  });
  const database = await startPostgres();
  stops.push(database.stop);
  const address = await unusedAddress();
  const cluster = await startApp(await initialFile(`http://${address}`), { flags: [`--database-url=${database.url}`] });
  stops.push(cluster.stop);
  const page = readFileSync(new URL('../../../../docs/recipes/node.md', import.meta.url), 'utf8');
  let output = '';
  const start = (file) => {
    const code = page.split(`\`${file}\`:\n\n\`\`\`js`)[1].split('```')[0].replaceAll('8000', address.split(':')[1]);
    const child = spawn(process.execPath, ['--input-type=module', '--eval', code], {
      cwd: fileURLToPath(new URL('../../', import.meta.url)),
      env: { ...process.env, DATABASE_URL: database.url, WAXWING_APP: cluster.variable },
    });
    stops.push(() => child.kill());
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (output += data));
    return child;
  };
  await database.waxwing('queue set mail --pull');
  const [worker] = ['worker.mjs', 'jobs.mjs'].map(start);
  await until(() => `the server listens: ${output}`, () => output.includes('http://localhost'), 90);
  const tx = new pg.Client(database.url);
  await tx.connect();
  stops.push(() => tx.end());
  const rows = async (text, ...values) => (await tx.query({ text, values, rowMode: 'array' })).rows;
  const waxwing = http({ app: cluster.variable, timeout: 60 });

  const signUp = async (user) => (await fetch(`http://${address}/sign-up/${user}`, { method: 'POST' })).status;
  await tx.query("INSERT INTO users VALUES ('eve')");
  assert.deepEqual([await signUp('eve'), await signUp('ann')], [500, 204]);
  const messages = async () => new Set((await waxwing.history('room:1')).messages.map((it) => `${it.event} ${it.json().user}`));
  await until('ann is welcomed', async () => (await messages()).has('welcomed ann'), 90);
  assert.deepEqual(await messages(), new Set(['joined ann', 'welcomed ann']));
  assert.deepEqual(await rows('SELECT grp, status FROM waxwing.jobs'), [['acme', 'done']]);

  const unknown = await waxwing.enqueue('mail', 'unknown', {}, { once: 'x' });
  assert.equal(await enqueue(tx, 'mail', 'unknown', {}, { once: 'x' }), unknown);

  const payload = ["it's", '\\ud83d', '\ud83d'];
  const columns = "status, grp, priority, key, payload, due > now() + '50 min'";
  for (const add of [(...all) => enqueue(tx, ...all), (...all) => waxwing.enqueue(...all)]) {
    for (const delay of [{ after: 3600 }, { runAt: new Date(Date.now() + 3_600_000) }]) {
      const id = await add('mail', 'welcome', payload, { group: 'g', priority: -2, key: 'k', ...delay });
      const stored = await rows(`DELETE FROM waxwing.jobs WHERE id = $1 RETURNING ${columns}`, id);
      assert.deepEqual(stored, [['scheduled', 'g', -2, 'k', ["it's", '\\ud83d', '\ufffd'], true]]);
    }
    await assert.rejects(add('mail', 'welcome', 'x'.repeat(300_000)), /and send its id/);
    await assert.rejects(add('_mail', 'welcome'), { name: 'WaxwingError', message: /_mail/ });
  }
  assert.equal((await waxwing.job(unknown)).attempt, 0);
  worker.kill();
  assert.deepEqual(await once(worker, 'exit'), [0, null]);
});
