// The job queues that run.mjs measures. Most run 32 empty jobs at a time. Their functions are:
//
//   add()          enqueues one job; missing if a worker polls, because its interval decides the time
//   fill(count)    enqueues many jobs
//   work(ran)      calls ran() for each job, and returns a function that stops the work
//   sender(topic)  returns a function that sends an event and waits for its reply; only for state

import { createHmac, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { Agent, createServer, request as httpRequest } from 'node:http';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

import pg from 'pg';

const SLOTS = 32;
const CLIENT = '../../../clients/typescript/dist/esm/index.js';

async function inThousands(count, job, addAll) {
  for (let left = count; left > 0; left -= 1000) {
    await addAll(Array.from({ length: Math.min(left, 1000) }, () => job));
  }
}

async function graphileWorker({ url }, worker, concurrency = SLOTS) {
  const { Logger, makeWorkerUtils, run } = await import('graphile-worker');
  const logger = new Logger(() => (level, text) => level === 'error' && console.error(text));
  const options = { connectionString: url, logger, maxPoolSize: SLOTS };
  const utils = await makeWorkerUtils(options);
  await utils.migrate();
  return {
    add: () => utils.addJob('empty', {}),
    fill: (count) => inThousands(count, { identifier: 'empty', payload: {} }, utils.addJobs),
    async work(ran) {
      const runner = await run({
        ...options,
        concurrency,
        noHandleSignals: true,
        preset: { worker },
        taskList: { empty: () => ran() },
      });
      return () => runner.stop();
    },
  };
}

async function pgBoss({ url }) {
  const { PgBoss } = await import('pg-boss');
  const boss = new PgBoss({ connectionString: url, useListenNotify: true });
  await boss.start();
  await boss.createQueue('bench', { notify: true });
  return {
    add: () => boss.send('bench', {}),
    fill: (count) => inThousands(count, { data: {} }, (jobs) => boss.insert('bench', jobs)),
    async work(ran) {
      const options = { batchSize: SLOTS, burstWhenBatchFull: true };
      await boss.work('bench', options, async (jobs) => jobs.forEach(() => ran()));
      return () => boss.offWork('bench', { wait: true });
    },
  };
}

async function bullMq({ port }) {
  const { Queue, Worker } = await import('bullmq');
  const { Redis } = await import('ioredis');
  const connection = new Redis({ host: '127.0.0.1', port, maxRetriesPerRequest: null });
  const queue = new Queue('bench', { connection });
  return {
    add: () => queue.add('empty', {}),
    fill: (count) => inThousands(count, { name: 'empty', data: {} }, (jobs) => queue.addBulk(jobs)),
    async work(ran) {
      const worker = new Worker('bench', async () => ran(), { connection, concurrency: SLOTS });
      await worker.waitUntilReady();
      return () => worker.close();
    },
  };
}

function isSigned(key, headers, body) {
  const time = headers['webhook-timestamp'];
  const hmac = createHmac('sha256', key).update(`${headers['webhook-id']}.${time}.`).update(body);
  const right = Buffer.from(`v1,${hmac.digest('base64')}`);
  const isRight = (given) => given.length === right.length && timingSafeEqual(given, right);
  const signatures = (headers['webhook-signature'] ?? '').split(' ').map((it) => Buffer.from(it));
  return Math.abs(Date.now() / 1000 - time) < 300 && signatures.some(isRight);
}

async function waxwingQueue({ url, groups = 1 }, settings, queue = 'bench') {
  const pool = new pg.Pool({ connectionString: url });
  const update = "SELECT waxwing.queue_set('default', $1, $2)";
  const set = (values) => pool.query(update, [queue, values]);
  await set({ concurrency: SLOTS, ...settings });
  // This writes the same rows as waxwing.enqueue, in a quarter of the time.
  const insert = `INSERT INTO waxwing.jobs (namespace, queue, grp, status, kind, payload)
    SELECT 'default', 'bench', 'tenant-' || n % $2, 'ready', 'empty', '{}'
    FROM generate_series(1, $1::integer) n`;
  return { pool, set, fill: (count) => pool.query(insert, [count, groups]) };
}

/** Starts a handler that checks signatures, and answers each call with `answer(call)`. */
async function serve(options, answer) {
  const key = Buffer.from(options.secret.replace('whsec_', ''), 'base64');
  const server = createServer((request, response) => {
    const chunks = [];
    request.on('data', (chunk) => chunks.push(chunk));
    request.on('end', () => {
      const body = Buffer.concat(chunks);
      if (!isSigned(key, request.headers, body)) throw new Error('a call has a wrong signature');
      const sent = JSON.parse(body);
      response.setHeader('content-type', 'application/json');
      response.end(JSON.stringify(Array.isArray(sent) ? sent.map(answer) : answer(sent)));
    });
  });
  await once(server.listen(options.port, '127.0.0.1'), 'listening');
}

async function waxwingHandler(options, calls) {
  const { pool, set, fill } = await waxwingQueue(options, { calls, paused: true });
  let listener;
  await serve(options, (call) => {
    listener(call.group);
    return { status: 'done' };
  });
  return {
    add: (group = '') => pool.query("SELECT waxwing.enqueue('bench', 'empty', '{}', $1)", [group]),
    fill,
    async work(ran, concurrency = SLOTS) {
      listener = ran;
      await set({ concurrency, paused: false });
      return () => set({ paused: true });
    },
  };
}

/** Like `serve`, with the npm package, which takes a run of events in one call. */
async function serveWithPackage(options, answer) {
  const { expressHandler } = await import(CLIENT);
  const server = createServer(expressHandler(options.secret, answer));
  await once(server.listen(options.port, '127.0.0.1'), 'listening');
}

function post(options, path, body) {
  const headers = { authorization: `Bearer ${options.key}`, 'content-type': 'application/json' };
  const settings = { method: 'POST', headers, agent: new Agent({ keepAlive: true }) };
  const text = JSON.stringify(body);
  return async () => {
    const request = httpRequest(`http://${options.http}${path}`, settings);
    const [response] = await once(request.end(text), 'response');
    const answer = await json(response);
    if (response.statusCode >= 300) throw new Error(`${path} fails: ${JSON.stringify(answer)}`);
    return answer;
  };
}

/** Joins a topic. Returns a function that pushes an event, and returns its reply. */
async function openPage({ web, token }, topic, event, receive = () => {}) {
  const socket = new WebSocket(`ws://${web}/socket/websocket?vsn=2.0.0&token=${token}`);
  let arrive;
  socket.onmessage = ({ data }) => {
    const [, , , name, payload] = JSON.parse(data);
    (name === 'phx_reply' ? arrive : receive)(payload, name);
  };
  const push = (name, payload) => {
    socket.send(JSON.stringify(['1', '1', topic, name, payload]));
    return new Promise((resolve) => (arrive = resolve));
  };
  await once(socket, 'open');
  const joined = await push('phx_join', { watch: 'none' });
  if (joined.status !== 'ok') throw new Error(`a join fails: ${JSON.stringify(joined)}`);
  return () => push(event, {});
}

/** Topics whose state counts their events. Each event stands for a job. */
async function waxwingState(options, start = serve) {
  const { pool, set } = await waxwingQueue(options, { paused: true }, '_state:bench');
  const [counts, replied] = [new Map(), new Set()];
  let listener;
  await start(options, ({ topic, state }) => {
    const count = (counts.get(topic) ?? 0) + 1;
    if ((state?.count ?? 0) + 1 !== count) throw new Error(`${topic} skips or repeats an event`);
    counts.set(topic, count);
    listener();
    return { state: { count }, response: { count } };
  });
  const insert = `SELECT count(waxwing.send('bench:' || n % $2, 'add'))
    FROM generate_series(1, $1::integer) n`;
  return {
    fill: (count) => pool.query(insert, [count, options.groups ?? 1]),
    async work(ran) {
      listener = ran;
      await set({ paused: false });
      return () => set({ paused: true });
    },
    async sender(topic) {
      const send = options.pages
        ? await openPage(options, `bench:${topic}`, 'add')
        : post(options, `/v1/topics/bench:${topic}/events`, { event: 'add' });
      return async () => {
        const reply = await send();
        const isNew = replied.size < replied.add(`${topic} ${reply.response?.count}`).size;
        if (reply.status !== 'ok' || !isNew) {
          throw new Error(`an event has a wrong reply: ${JSON.stringify(reply)}`);
        }
      };
    },
  };
}

/** Calls `step` until the work stops. */
function repeat(step) {
  let isStopped = false;
  const loop = (async () => {
    while (!isStopped) await step();
  })();
  return () => {
    isStopped = true;
    return loop;
  };
}

/** Its work is to enqueue lists of 1,000 jobs. */
async function waxwingBatches(options) {
  await waxwingQueue(options, { pull: true });
  const jobs = Array.from({ length: 1000 }, () => ({ queue: 'bench', kind: 'empty' }));
  const add = post(options, '/v1/batches', { jobs });
  return { fill() {}, work: (ran) => repeat(async () => (await add(), jobs.forEach(() => ran()))) };
}

/** Its work is to delete the jobs that have been done for a day. */
async function waxwingExpiry(options) {
  const { pool, fill } = await waxwingQueue(options, { pull: true });
  const oldest = 'SELECT coalesce(min(id), $1 + 1)::integer AS id FROM waxwing.jobs';
  return {
    fill,
    async work(ran) {
      await pool.query("UPDATE waxwing.jobs SET status = 'done'; SELECT waxwing._wake('jobs')");
      let deleted = 0;
      return repeat(async () => {
        const { rows } = await pool.query(oldest, [options.jobs]);
        for (; deleted < rows[0].id - 1; deleted += 1) ran();
        await sleep(10);
      });
    },
  };
}

/** Each message of `waxwing.publish` for one page stands for a job. */
async function waxwingOutbox(options) {
  const { pool } = await waxwingQueue(options, {});
  const publish = `SELECT count(waxwing.publish('news', 'new', json_build_object('n', n)))
    FROM generate_series(1, $1::integer) n`;
  let listener;
  let total;
  await openPage(options, 'news', '', (_, name) => {
    if (name !== 'new') throw new Error(`the page has received ${name}`);
    listener();
  });
  return {
    add: () => pool.query(publish, [1]),
    fill: (count) => (total = count),
    async work(ran) {
      listener = ran;
      if (total) await pool.query(publish, [total]);
      return () => {};
    },
  };
}

async function waxwingPull(options) {
  const { pool, fill } = await waxwingQueue(options, { pull: true });
  const take = "SELECT * FROM waxwing.take('bench', $1)";
  const finish = 'SELECT waxwing.finish(j, t) FROM unnest($1::bigint[], $2::uuid[]) r (j, t)';
  return {
    fill,
    work: (ran) =>
      repeat(async () => {
        const { rows } = await pool.query(take, [SLOTS]);
        rows.forEach(() => ran());
        await pool.query(finish, [rows.map((it) => it.id), rows.map((it) => it.ticket)]);
      }),
  };
}

async function waxwingWorker(options, concurrency = SLOTS) {
  const { Routes, work } = await import(CLIENT);
  const { pool, fill } = await waxwingQueue(options, { pull: true, concurrency });
  delete process.env.WAXWING_APP;
  process.env.WAXWING_URL = `http://${options.http}`;
  return {
    add: () => pool.query("SELECT waxwing.enqueue('bench', 'empty')"),
    fill,
    async work(ran) {
      const stop = new AbortController();
      const routes = new Routes().job('bench', 'empty', () => void ran());
      const working = work(routes, { concurrency, key: options.key, signal: stop.signal });
      return () => {
        stop.abort();
        return working;
      };
    },
  };
}

const BATCHING = { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 };

export const SYSTEMS = {
  graphile: (options) => graphileWorker(options, {}),
  'graphile-batches': (options) => graphileWorker(options, BATCHING),
  'graphile-serial': (options) => graphileWorker(options, {}, 1),
  'pg-boss': pgBoss,
  bullmq: bullMq,
  worker: waxwingWorker,
  'worker-500': (options) => waxwingWorker(options, 500),
  calls: (options) => waxwingHandler(options, 1),
  lists: (options) => waxwingHandler(options, SLOTS),
  take: waxwingPull,
  batches: waxwingBatches,
  expiry: waxwingExpiry,
  outbox: waxwingOutbox,
  events: waxwingState,
  runs: (options) => waxwingState(options, serveWithPackage),
  'event-lists': waxwingState, // the rule allows the lists
};
