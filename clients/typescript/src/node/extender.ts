// Extends a worker's tickets from a thread while the event loop is blocked. The thread also abandons
// open takes, because it does not know their tickets. Shared memory saves a message for each job.
// Invariant: the worker starts no job of a take that the thread has abandoned.
import type { Worker } from 'node:worker_threads';
import type { Endpoint } from '../http/http.js';
import { reasonOf, TOKEN_LENGTH_MAX } from '../input.js';
import { keySource } from '../key.js';
import { runtime } from '../runtime.js';
import type { WorkSettings } from '../work.js';
import { startThread } from './thread.js';

interface Ticket {
  id: number;
  ticket: string;
}

const [POLL_MS, BLOCKED_MS, ABANDON_MS, ANSWER_MS] = [250, 500, 2000, 3000];

// `beat` is the time of the event loop's last turn, or 0 after the thread has abandoned the takes.
const THREAD = `
const { beat, tickets, takes, endpoints, queues, limitMs, keyFile } = data;
const sleep = require('node:timers/promises').setTimeout;
const read = (memory) => {
  const bytes = Buffer.from(memory);
  try {
    return JSON.parse('[' + bytes.toString('utf8', 1, bytes.indexOf(0)) + ']');
  } catch {
    return []; // The event loop runs again, and is writing.
  }
};
const readKey = () => {
  try {
    const key = require('node:fs').readFileSync(keyFile, 'utf8').trim();
    if (/^[!-~]{1,${TOKEN_LENGTH_MAX}}$/.test(key)) for (const it of endpoints) it.headers.authorization = 'Bearer ' + key;
  } catch {} // The event loop warns about a bad file.
};
const post = ({ url, ...options }, body) => new Promise((resolve) => {
  const { request } = require(url.startsWith('https:') ? 'node:https' : 'node:http');
  request(url + '/v1/work', { ...options, method: 'POST', signal: AbortSignal.timeout(${ANSWER_MS}) })
    .on('response', (reply) => resolve(reply.resume().statusCode === 200))
    .on('error', () => resolve(false))
    .end(JSON.stringify(body));
});
(async () => {
  for (let since = 0n, abandoned = []; ; await sleep(${POLL_MS})) {
    if (keyFile) readKey();
    const last = Atomics.load(beat, 0);
    if (last) [since, abandoned] = [last, []];
    const blockedMs = Number(process.hrtime.bigint() - since) / 1e6;
    if (blockedMs < ${BLOCKED_MS} || blockedMs > limitMs) continue;
    const [running, open] = [read(tickets), read(takes)];
    if (last && blockedMs > ${ABANDON_MS} && Atomics.compareExchange(beat, 0, last, 0n) === last) abandoned = open;
    if (running.length + abandoned.length === 0) continue;
    do {
      const body = { queues, count: 0, results: [], running: running.splice(0, 1000), abandoned };
      if (!(await post(endpoints[0], body))) endpoints.push(endpoints.shift());
    } while (running.length > 0);
    await sleep(${POLL_MS});
  }
})();`;

/** JSON values in shared memory. A comma precedes each, and a zero follows the last. */
class SharedList {
  readonly bytes: Buffer;
  private length = 0;

  constructor(size: number) {
    this.bytes = Buffer.from(new SharedArrayBuffer(size));
  }

  add(values: unknown[]): void {
    if (values.length > 0) this.length += this.bytes.write(`,${JSON.stringify(values).slice(1, -1)}`, this.length);
    this.bytes[this.length] = 0;
  }

  set(values: unknown[]): void {
    this.length = 0;
    this.add(values);
  }
}

export class Extender {
  private readonly beat = new BigInt64Array(new SharedArrayBuffer(8));
  /** Has room for 100,000 tickets. Unused pages take no memory. */
  private readonly tickets = new SharedList(16 << 20);
  private readonly takes = new SharedList(1024);
  private readonly open = new Set<string>();
  private readonly thread?: Worker;

  /** Tickets expire if one job blocks the event loop for more than `timeout` seconds. */
  constructor(endpoints: Endpoint[], settings: WorkSettings) {
    const { queues, timeout } = settings;
    const keyFile = runtime.regularFile?.(keySource(settings).keyFile ?? '')?.toString();
    this.touch();
    const memory = { beat: this.beat, tickets: this.tickets.bytes.buffer, takes: this.takes.bytes.buffer };
    const limitMs = (timeout || Infinity) * 1000;
    const warn = (error: unknown) =>
      console.warn(`waxwing: the worker has no thread, so jobs must not block the event loop: ${reasonOf(error)}`);
    try {
      this.thread = startThread(THREAD, { ...memory, endpoints, queues, limitMs, keyFile }).on('error', warn);
    } catch (error) {
      warn(error);
    }
  }

  /** Reports that the event loop runs. */
  touch(): void {
    if (Atomics.exchange(this.beat, 0, process.hrtime.bigint()) === 0n) this.open.clear();
  }

  setTickets(rows: Ticket[]): void {
    this.touch();
    this.tickets.set(rows.map(ticketOf));
  }

  beginTake(take: string): void {
    this.touch();
    this.takes.set([...this.open.add(take)]);
  }

  /** Returns whether the worker may start the jobs. */
  endTake(take: string, rows: Ticket[]): boolean {
    this.takes.set([...this.open].filter((it) => it !== take));
    this.touch();
    if (!this.open.delete(take)) return false;
    this.tickets.add(rows.map(ticketOf));
    return true;
  }

  close(): void {
    void this.thread?.terminate();
  }
}

export function ticketOf({ id, ticket }: Ticket): Ticket {
  return { id, ticket };
}
