// A child process, which runs the jobs that its supervisor sends. Jobs have consecutive numbers.
// Invariant: the child starts a job, or the supervisor recalls it, but never both.
import { Attempt, type SendProgress, type StopCode } from '../attempt.js';
import type { Routes } from '../http/routes.js';
import { toJson } from '../input.js';
import type { JobAnswer, JobCall } from '../jobs.js';
import { parseJson } from '../json.js';
import { startThread } from './thread.js';

export type Order = { number: number; call: JobCall } | { number: number; code: StopCode; text: string };
export type Answers = [number: number, answer: JobAnswer][];
/** A report without answers shows that the event loop runs. Orders and answers travel as text, which keeps a `bigint`. */
export interface Report {
  waxwingAnswers: string;
  firstUnstarted: number;
}

export const CHILD_VARIABLE = 'WAXWING_WORKER_CHILD';
export const WATCHDOG_FD = 4;
export const SIGNALS = ['SIGTERM', 'SIGINT'];
const BEAT_MS = 250;
/** Answers of one kind gather for this time while further jobs start. */
const BATCH_MS = 1;

// For each line with a number, the thread recalls the jobs below that number. It answers with the first
// number that has not started, and the size of the process. The socket closes when the supervisor dies.
const WATCHDOG = `
const end = () => process.kill(process.platform === 'win32' ? process.pid : -process.pid, 'SIGKILL');
const input = new (require('node:net').Socket)({ fd: ${WATCHDOG_FD} }).on('error', end).on('close', end);
require('node:readline').createInterface({ input }).on('line', (line) => {
  const first = line === '0' ? 0 : Atomics.exchange(data.next, 0, BigInt(line));
  input.write(first + ' ' + process.memoryUsage.rss() + '\\n');
});`;

/** Returns when the supervisor has no further use for this process. */
export async function runChild(routes: Routes, sendProgress: SendProgress): Promise<void> {
  if (!process.connected) process.exit(1);
  const next = new BigInt64Array(new SharedArrayBuffer(8));
  startThread(WATCHDOG, { next });
  // systemd signals all processes of a service, but the supervisor decides when jobs stop.
  for (const name of SIGNALS) process.on(name, () => {});
  const jobs = new Map<number, Attempt>();
  const answers: Answers = [];
  let [sent, lastKind] = [0, ''];

  const report = () => {
    sent = performance.now();
    process.send!({ waxwingAnswers: toJson(answers.splice(0)), firstUnstarted: Number(Atomics.load(next, 0)) }, () => {});
  };
  const flush = () => answers.length > 0 && report();
  const run = async (number: number, job: Attempt & JobCall) => {
    // This job may block or crash the process.
    if (job.kind !== lastKind || performance.now() - sent > BATCH_MS) flush();
    lastKind = job.kind;
    const own = BigInt(number);
    if (Atomics.compareExchange(next, 0, own, own + 1n) === own) {
      const answer = job.isStopped ? {} : await routes.decide(job);
      if (answers.push([number, answer]) === 1) setImmediate(flush);
    }
    jobs.delete(number);
  };
  // After the supervisor's death, this timer keeps the process until the watchdog kills its group.
  const beat = setInterval(report, BEAT_MS);
  report();
  await new Promise<void>((resolve) => {
    process.on('message', (orders: string) => {
      if (orders === 'end') return resolve();
      sent = performance.now();
      for (const order of parseJson(orders) as Order[]) {
        if ('call' in order) {
          const job = Attempt.of(order.call, sendProgress);
          jobs.set(order.number, job);
          setImmediate(() => void run(order.number, job));
        } else jobs.get(order.number)?.stop(order.code, order.text);
      }
    });
  });
  clearInterval(beat);
  process.disconnect!();
}
