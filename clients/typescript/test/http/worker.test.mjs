// Tests workers, batches and the transactions of libraries, with a node and PostgreSQL. A scripted
// server stands for the node where a test needs a certain answer.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { performance } from 'node:perf_hooks';
import { json } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { drizzle } from 'drizzle-orm/node-postgres';
import knex from 'knex';
import pg from 'pg';
import { addToBatch, enqueue, enqueueBatch, http, jobTopic, Routes, work } from 'waxwing-client';
import { startApp, startPostgres, until } from '../nodes.mjs';

let database, cluster, waxwing, pool;
before(async () => {
  database = await startPostgres();
  const file = '[[app]]\nname = "shop"\nnamespaces = ["default"]';
  cluster = await startApp(file, { flags: [`--database-url=${database.url}`] });
  waxwing = http({ app: cluster.variable, timeout: 60 });
  pool = new pg.Pool({ connectionString: database.url });
});
after(async () => {
  await pool?.end();
  await cluster?.stop();
  await database?.stop();
});

/** Starts a worker, and returns the function that stops it. */
function start(t, queue, run, options) {
  const abort = new AbortController();
  const all = { app: cluster.variable, grace: 0, signal: abort.signal, ...options };
  const ended = work(new Routes().job(queue, '*', run), all);
  const stop = () => Promise.all([abort.abort(), ended]);
  t.after(stop);
  return stop;
}

async function appOf(server) {
  await once(server, 'listening');
  const at = `127.0.0.1:${server.address().port}`;
  return `app=a,grpc=${at},http=${at},pages=http://${at},ca=none,secret=${'A'.repeat(43)}`;
}

test('batch runs within the concurrency and ends', async (t) => {
  await database.waxwing('queue set many --pull');
  const jobs = Array.from({ length: 25 }, (_, payload) => ({ queue: 'many', kind: 'part', payload }));
  const then = { queue: 'many', kind: 'end' };
  const ids = [await enqueueBatch(pool, jobs, { then }), await waxwing.enqueueBatch(jobs, { then })];
  await Promise.all([addToBatch(pool, ids[0], jobs), waxwing.addToBatch(ids[1], jobs)]);
  const ends = [];
  let [running, most] = [0, 0];
  start(t, 'many', async ({ kind, payload }) => {
    if (kind === 'end') return void ends.push(payload.batch);
    most = Math.max(most, (running += 1));
    for (let turn = 0; turn <= payload * 20; turn += 1) await setImmediate();
    running -= 1;
    if (payload === 7) return { status: 'failed', error: 'seven' };
  }, { concurrency: 4 });
  await until('both batches end', () => ends.length === 2);
  assert.deepEqual(new Set(ends), new Set(ids.map((id) => ({ id, total: 50, done: 48, failed: 2, cancelled: 0 }))));
  assert.deepEqual([most, (await waxwing.batch(ids[0])).status], [4, 'ended']);
});

test('job learns of stop, cancellation and timeout', async (t) => {
  t.mock.method(console, 'error', () => {});
  await database.waxwing('queue set long --pull --attempts 1');
  const seen = [];
  const run = async ({ attempt, signal, progress }) => {
    for (let step = 0; step <= 1000; step += 1) progress([seen.length, step]);
    await once(signal, 'abort');
    seen.push(`${signal.reason.code} ${attempt}`);
  };
  const id = await waxwing.enqueue('long', 'wait');
  const reaches = (value) => until(`progress ${value}`, async () => `${(await waxwing.job(id)).progress}` === value);
  let stop = start(t, 'long', run);
  await reaches('0,1000');
  await stop();
  stop = start(t, 'long', run);
  await reaches('1,1000');
  assert.equal((await waxwing.cancelJob(id)).status, 'running');
  await until('the job is cancelled', () => seen.length === 2);
  for (const call of ['job', 'cancelJob']) await assert.rejects(waxwing[call](id), { code: 'not_found' });
  await stop();
  const slow = await waxwing.enqueue('long', 'wait');
  start(t, 'long', run, { timeout: 0.1 });
  await until('the job fails', async () => /timeout of 0.1 s/.test((await waxwing.job(slow)).error));
  assert.deepEqual(seen, ['closed 1', 'cancelled 1', 'timeout 1']);
});

test('job ends in the grace period, with its last progress', async (t) => {
  await database.waxwing('queue set grace --pull');
  const id = await waxwing.enqueue('grace', 'short');
  const stop = start(t, 'grace', ({ progress }) => {
    void stop();
    [1, 2, 3].forEach(progress);
  }, { grace: 60 });
  await until('the job is done', async () => (await waxwing.job(id)).status === 'done');
  assert.equal((await waxwing.job(id)).progress, 3);
  await assert.rejects(waxwing.cancelJob(id), { code: 'conflict' });
});

test('job without a route loses no attempt', async (t) => {
  t.mock.method(console, 'warn', () => {});
  for (const queue of ['known', 'other']) await database.waxwing(`queue set ${queue} --pull --attempts 1`);
  const id = await waxwing.enqueue('other', 'send');
  start(t, 'known', () => {}, { queues: ['known', 'other'] });
  await until('the job waits', async () => (await waxwing.job(id)).status === 'scheduled');
});

test('wrong setup names the next step', async () => {
  for (const [queue, options, advice] of [
    ['pushed', {}, /pull/],
    ['*', {}, /pass \{ queues/],
    ['a', { concurrency: 0 }, /1 or more/],
    ['a', { timeout: '5m' }, /pass seconds/],
    ['a', { queue: 'a' }, /'queue' is unknown/],
  ]) {
    await assert.rejects(work(new Routes().job(queue, 'a', () => {}), { app: cluster.variable, ...options }), advice);
  }
  assert.throws(() => jobTopic('*'), /no number/);
});

test('suspect runs alone, and a lost result is repeated', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const job = (id, alone) => ({ id, ticket: `t${id}`, queue: 'q', kind: 'k', attempt: 2, timeout: 0.6, alone });
  const [jobs, requests, ends] = [[job(1), job(2, true)], [], []];
  let lost;
  const server = createServer(async (request, response) => {
    const body = await json(request);
    requests.push(body);
    if (!lost && body.results[0]?.id === 2) return void ((lost = body) && response.destroy());
    if (!body.wait || jobs.length > 0) response.end(JSON.stringify({ jobs: body.count ? jobs.splice(0, 1) : [] }));
  }).listen(0, '127.0.0.1');
  const app = await appOf(server);
  start(t, 'q', () => new Promise((end) => ends.push(end)), { app });
  t.after(() => server.close().closeAllConnections());
  const having = (list, id) => requests.filter((it) => it[list].some((row) => row.id === id));
  await until('the suspect waits', () => having('running', 2).length > 0);
  assert.equal(ends.length, 1);
  ends[0]();
  await until('the suspect runs', () => ends[1] && having('results', 1).length > 0);
  assert.equal(requests.filter((it) => it.count > 0).length, 2);
  ends[1]();
  await until('the result comes again', () => having('results', 2).length === 2);
  assert.deepEqual(having('results', 2)[1].abandoned, [lost.take]);
});

test('result survives an outage and a refused record', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const jobs = [{ id: 1, uid: 'u', ticket: 't', queue: 'q', kind: 'k', attempt: 1, timeout: 0.1 }];
  const results = [];
  let failures = 0;
  const server = createServer(async (request, response) => {
    const body = await json(request);
    const refuse = (status, message) => response.writeHead(status).end(JSON.stringify({ error: { code: 'x', message } }));
    if (jobs.length === 0 && ++failures <= 3) return refuse(503, 'the database is down');
    if (body.results[0]?.result) return refuse(413, 'the body is too large');
    results.push(...body.results);
    if (!body.wait) response.end(JSON.stringify({ jobs: jobs.splice(0) }));
  }).listen(0, '127.0.0.1');
  const run = () => until('the outage ends', () => failures > 3).then(() => ({ result: 7 }));
  start(t, 'q', run, { app: await appOf(server), concurrency: 1 });
  t.after(() => server.close().closeAllConnections());
  await until('the result arrives', () => results.length > 0);
  assert.deepEqual(results, [{ id: 1, ticket: 't', status: 'done' }]);
});

test('worker that starts during a lock tries again', async (t) => {
  t.mock.method(console, 'warn', () => {});
  const error = { code: 'conflict', message: 'an open transaction holds this job, its key or its queue' };
  const statuses = [409, 503];
  let isWaiting = false;
  const server = createServer(async (request, response) => {
    isWaiting ||= (await json(request)).wait > 0;
    if (statuses.length > 0) response.writeHead(statuses.shift()).end(JSON.stringify({ error }));
    else response.end('{"jobs":[]}');
  }).listen(0, '127.0.0.1');
  start(t, 'q', () => {}, { app: await appOf(server) });
  t.after(() => server.close().closeAllConnections());
  await until('the worker waits for jobs', () => isWaiting);
});

test('long suspect frees its worker after a time', async (t) => {
  await database.waxwing('queue set crashed --pull');
  const id = await waxwing.enqueue('crashed', 'long');
  await pool.query('INSERT INTO waxwing.suspects VALUES ($1, true)', [id]);
  await pool.query('UPDATE waxwing.jobs SET attempt = 3 WHERE id = $1', [id]);
  await waxwing.enqueue('crashed', 'other');
  const started = [];
  start(t, 'crashed', async ({ kind, signal }) => {
    started.push(kind);
    await once(signal, 'abort');
  });
  await until('the suspect runs', () => started.length > 0);
  assert.deepEqual(started, ['long']);
  const now = performance.now.bind(performance);
  t.mock.method(performance, 'now', () => now() + 30_000);
  await until('the other job runs', () => started.includes('other'));
});

test('suspects do not wait for an old job', async (t) => {
  await database.waxwing('queue set old --pull');
  await waxwing.enqueue('old', 'long');
  let started = 0;
  start(t, 'old', async ({ kind, signal }) => {
    started += 1;
    if (kind === 'long') await once(signal, 'abort');
  });
  await until('the long job runs', () => started === 1);
  const now = performance.now.bind(performance);
  t.mock.method(performance, 'now', () => now() + 30_000);
  const ids = "SELECT waxwing.enqueue('old', 'short', '{}'), true FROM generate_series(1, 5)";
  await pool.query(`INSERT INTO waxwing.suspects ${ids}`);
  await until('the suspects run', () => started === 6);
});

test('jobs commit with Drizzle and Knex', async (t) => {
  const builder = knex({ client: 'pg', connection: database.url });
  t.after(() => builder.destroy());
  for (const db of [drizzle(pool), builder]) {
    let id;
    const add = async (tx) => (id = await enqueue(tx, 'orm', 'a', ['? $1'], { runAt: new Date(), priority: 1 }));
    assert.deepEqual((await waxwing.job(await db.transaction(add))).payload, ['? $1']);
    await assert.rejects(db.transaction((tx) => add(tx).then(() => enqueue(tx, '_', 'a'))), { code: 'invalid' });
    await assert.rejects(waxwing.job(id), { code: 'not_found' });
  }
});

// Prisma is too large to install for this test, so these are the forms of its results and errors.
test('jobs use the raw query of Prisma', async () => {
  const wrap = (cause) => Promise.reject({ code: 'P2010', meta: { driverAdapterError: { cause } } });
  const tx = { $queryRawUnsafe: (text, ...values) => pool.query(text, values).then((it) => it.rows, wrap) };
  assert.equal((await waxwing.job(await enqueue(tx, 'orm', 'prisma'))).kind, 'prisma');
  await assert.rejects(enqueue(tx, '_', 'a'), { code: 'invalid' });
});
