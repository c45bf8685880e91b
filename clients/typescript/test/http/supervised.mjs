// The worker of supervisor.test.mjs. Its argument has the options, and it prints each job's start.
import { spawn } from 'node:child_process';
import { existsSync, writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { http, Routes, supervise } from 'waxwing-client';

const kept = [];
const never = () => new Promise(() => {});
const print = (line) => writeSync(1, `${line}\n`);
const block = (file) => {
  while (!existsSync(file)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
};
const jobs = {
  mail: ({ uid }) => ({ result: { uid } }),
  next: ({ payload }) => ({ result: payload + 1n }),
  deep: () => ({ result: JSON.parse('['.repeat(200) + ']'.repeat(200)) }),
  binary: () => ({ result: { '\0': '\0\ud800' } }),
  fail: () => Promise.reject(new Error('outer', { cause: new Error('inner') })),
  follow: async ({ queue }) => ({ result: await http().enqueue(queue, 'mail') }),
  async wait({ payload }) {
    while (!existsSync(payload)) await sleep(20);
  },
  block: ({ payload }) => block(payload),
  hang: never,
  crash: () => process.exit(3),
  leak: () => never(kept.push(Buffer.alloc(200 << 20, 1))),
  fork({ payload }) {
    spawn('sleep', ['300'], { stdio: 'inherit' });
    print('forked');
    block(payload);
  },
};
const routes = new Routes();
for (const [kind, run] of Object.entries(jobs)) routes.job('*', kind, (job) => print(kind) && run(job));
await supervise(routes, JSON.parse(process.argv[2]));
process.exit();
