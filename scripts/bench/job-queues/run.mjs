// One turn of `cargo xtask bench jobs` or `bench state`. Reads its options as JSON from the
// standard input, and prints its figures as JSON. scripts/bench/measurements/jobs.py starts the servers.

import { performance } from 'node:perf_hooks';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

import pg from 'pg';

import { SYSTEMS } from './systems.mjs';

const WARM_UP_SAMPLES = 5;

/** Enqueues jobs, and leaves the database with no pages to write. */
async function fill(system, { url, jobs }) {
  await system.fill(jobs);
  const client = new pg.Client(url);
  await client.connect();
  await client.query('CHECKPOINT');
  await client.end();
}

/** Jobs per second after a warm-up, until the time is over or all jobs have run. */
async function rate(system, { jobs, seconds }) {
  const warmUp = Math.min(2000, Math.ceil(jobs / 10));
  const { promise, resolve } = Promise.withResolvers();
  let count = 0;
  let began;
  const stop = await system.work(() => {
    count += 1;
    if (count === warmUp) began = performance.now();
    const passed = (performance.now() - began) / 1000;
    if (passed >= seconds || count >= jobs) resolve((count - warmUp) / passed);
  });
  const result = await promise;
  await stop();
  return result;
}

/**
 * Enqueues single jobs for `group`. Returns the milliseconds from each enqueue to its handler, and
 * the number of other jobs that reached the handler between the commit and that job.
 */
async function singles(system, { samples }, group, slots) {
  const figures = { milliseconds: [], ahead: [] };
  let others = 0;
  let arrive;
  const stop = await system.work((from) => {
    if (group && from !== group) others += 1;
    else arrive({ at: performance.now(), others });
  }, slots);
  for (let sample = -WARM_UP_SAMPLES; sample < samples; sample += 1) {
    // A random pause keeps the jobs out of step with a system that polls.
    await sleep(10 + 20 * Math.random());
    const arrival = new Promise((resolve) => (arrive = resolve));
    const began = performance.now();
    const deadline = setTimeout(() => {
      throw new Error('a job has not reached its handler within 30 s');
    }, 30_000);
    await system.add(group);
    const before = others;
    const arrived = await arrival;
    clearTimeout(deadline);
    if (sample >= 0) {
      figures.milliseconds.push(arrived.at - began);
      figures.ahead.push(Math.max(0, arrived.others - before));
    }
  }
  await stop();
  return { ...figures, others };
}

/** Opens a transaction for the rest of the turn, and runs `feed` jobs a second beside it. */
async function age(system, { url, transaction, feed }) {
  const client = new pg.Client(url);
  await client.connect();
  await client.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
  let left = transaction * feed;
  const stop = await system.work(() => (left -= 1));
  for (let second = 0; second < transaction; second += 1) {
    await Promise.all([system.fill(feed), sleep(1000)]);
  }
  while (left > 0) await sleep(100);
  await stop();
}

async function speed(system, options) {
  if (options.transaction) await age(system, options);
  const { milliseconds } = system.add ? await singles(system, options) : { milliseconds: [] };
  await fill(system, options);
  return { milliseconds, rate: await rate(system, options) };
}

async function backlog(system, options) {
  await fill(system, options);
  const one = await singles(system, options, 'other', 1);
  const all = await singles(system, options, 'other');
  const left = options.jobs - one.others - all.others;
  if (left < options.jobs / 2) throw new Error('half of the backlog has run; raise --backlog');
  return { one, all, rate: await rate(system, { ...options, jobs: left / 2 }) };
}

async function waiting(system, options) {
  await fill(system, options);
  return { rate: await rate(system, options) };
}

/** Each sender waits for a reply before its next event. Returns the rate and the times. */
async function replies(system, { senders, groups = 1, seconds, pauses }) {
  const stop = await system.work(() => {});
  const sends = await Array.fromAsync({ length: senders }, (_, at) => system.sender(at % groups));
  const all = (use) => Promise.all(sends.map(use));
  for (let sample = 0; sample < WARM_UP_SAMPLES; sample += 1) await all((send) => send());
  const milliseconds = [];
  const began = performance.now();
  const passed = () => (performance.now() - began) / 1000;
  await all(async (send) => {
    // Percentiles need two samples.
    while (passed() < seconds || milliseconds.length < 2) {
      if (pauses) await sleep(10 + 20 * Math.random());
      const sent = performance.now();
      await send();
      milliseconds.push(performance.now() - sent);
    }
  });
  const figures = { milliseconds, rate: milliseconds.length / passed() };
  await stop();
  return figures;
}

const options = await json(process.stdin);
const system = await SYSTEMS[options.system](options);
const figures = await { speed, backlog, waiting, replies }[options.part](system, options);
process.stdout.write(JSON.stringify(figures), () => process.exit());
