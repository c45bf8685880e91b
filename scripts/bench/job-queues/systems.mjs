// The job queues that run.mjs measures. Most run 32 empty jobs at a time. Their functions are:
//
//   add()        enqueues one job; missing if a worker polls, because its interval decides the time
//   fill(count)  enqueues many jobs
//   work(ran)    calls ran() for each job, and returns a function that stops the work
//   send(topic)  sends an event and waits for its reply; only for topics with state

import { createHmac, timingSafeEqual } from 'node:crypto';
import { once } from 'node:events';
import { Agent, createServer, request as httpRequest } from 'node:http';
import { json } from 'node:stream/consumers';

import pg from 'pg';

const SLOTS = 32;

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

/** Topics whose state counts their events. Each event stands for a job. */
async function waxwingState(options) {
  const { pool, set } = await waxwingQueue(options, { paused: true }, '_state:bench');
  const counts = new Map();
  let listener;
  await serve(options, ({ topic, state }) => {
    const count = (counts.get(topic) ?? 0) + 1;
    if ((state?.count ?? 0) + 1 !== count) throw new Error(`${topic} skips or repeats an event`);
    counts.set(topic, count);
    listener();
    return { state: { count }, response: { count } };
  });
  const insert = `SELECT count(waxwing.send('bench:' || n % $2, 'add'))
    FROM generate_series(1, $1::integer) n`;
  const headers = { authorization: `Bearer ${options.key}`, 'content-type': 'application/json' };
  const post = { method: 'POST', headers, agent: new Agent({ keepAlive: true }) };
  return {
    fill: (count) => pool.query(insert, [count, options.groups ?? 1]),
    async work(ran) {
      listener = ran;
      await set({ paused: false });
      return () => set({ paused: true });
    },
    async send(topic) {
      const request = httpRequest(`http://${options.http}/v1/topics/bench:${topic}/events`, post);
      const [response] = await once(request.end('{"event":"add"}'), 'response');
      const reply = await json(response);
      if (reply.status !== 'ok' || reply.response.count !== reply.version) {
        throw new Error(`an event has a wrong reply: ${JSON.stringify(reply)}`);
      }
    },
  };
}

async function waxwingPull(options) {
  const { pool, fill } = await waxwingQueue(options, { pull: true });
  const take = "SELECT * FROM waxwing.take('bench', $1)";
  const finish = 'SELECT waxwing.finish(j, t) FROM unnest($1::bigint[], $2::uuid[]) r (j, t)';
  return {
    fill,
    async work(ran) {
      let isStopped = false;
      const loop = (async () => {
        while (!isStopped) {
          const { rows } = await pool.query(take, [SLOTS]);
          rows.forEach(() => ran());
          await pool.query(finish, [rows.map((it) => it.id), rows.map((it) => it.ticket)]);
        }
      })();
      return () => {
        isStopped = true;
        return loop;
      };
    },
  };
}

async function waxwingWorker(options, concurrency = SLOTS) {
  const { Routes, work } = await import('../../../clients/typescript/dist/esm/index.js');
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
  events: waxwingState,
  'event-lists': waxwingState, // the rule allows the lists
};
