// The worker for Node.js. Its job follows the same plans as that in worker_jobs.py.
import { randomUUID } from 'node:crypto';
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Routes, work } from '../../../clients/typescript/dist/esm/index.js';

async function follow({ id, attempt, payload, progress }) {
  const [run, { plan, seconds }] = [randomUUID(), payload];
  progress('nodejs');
  appendFileSync(process.env.CALLS, `${JSON.stringify({ id, payload, run })}\n`);
  await sleep(seconds * 1000);
  if (plan === 'poison') process.kill(process.pid, 'SIGKILL');
  if (plan === 'error' && attempt === 1) throw new Error('first attempt');
  const effects = [
    { type: 'publish', topic: 'kept:effects', event: 'ended', payload: { parent: id, run } },
    { type: 'job', queue: 'effects', kind: 'ended', payload: { parent: id, run } },
  ];
  if (plan === 'failed') return { status: 'failed', error: 'planned', effects };
  return { status: 'done', effects };
}

const routes = new Routes().job('worked', 'work', follow).job('nodejs', 'work', follow);
await work(routes, { concurrency: 3, grace: 0.1 });
