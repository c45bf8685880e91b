// A worker. One request stores the results that have gathered, and takes jobs for their slots.
// Invariant: jobs with a slot and requested jobs together never exceed `concurrency`.
import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { Attempt, type SendProgress, type StopCode } from '../attempt.js';
import { WaxwingError } from '../errors.js';
import { Http } from '../http/http.js';
import type { Routes } from '../http/routes.js';
import { reasonOf, toJson } from '../input.js';
import { withoutRecord, type JobAnswer, type JobCall } from '../jobs.js';
import { parseJson } from '../json.js';
import { warnOnce } from '../options.js';
import type { WorkSettings } from '../work.js';
import { CHILD_VARIABLE, runChild, SIGNALS } from './child.js';
import { Extender, ticketOf } from './extender.js';
import { plainFetch } from './pinned.js';
import { CLEAN_UP_MS, HAND_BACK, Supervisor, timeoutText } from './supervisor.js';

type Taken = Omit<JobCall, 'id'> & { id: number; ticket: string; timeout: number; alone?: boolean; crashes?: number };
type Reply = { jobs: Taken[]; lost?: string[]; again?: string[] };

/** A job whose result the nodes have not stored. */
interface Held {
  row: Taken;
  job: Attempt & JobCall;
  taken: number;
  extended: number;
  stopped?: number;
  /** As JSON. */
  result?: string;
}

const LIST_MAX = 1000;
/** Characters of the results in one request. Each has up to 3 bytes, and nodes accept 1 MiB. */
const RESULTS_LENGTH_MAX = 250_000;
const REPORTS_MAX = 2;
const WAIT_SECONDS = 20;
const ANSWER_SECONDS = 8;
const UNKNOWN_KIND_SECONDS = 15;
const TICK_MS = 100;
const EXTEND_MS = 2000;
const RETRY_MS = 1000;
/** A suspect of a crash waits for jobs up to this age, and then runs alone for this time. */
const SUSPECT_MS = 30_000;
/** After the grace period: the time for nodes to store the results. */
const STORE_MS = 5000;
/** Jobs start without a pause for `SLICE_MS`. The worker then sends their results. */
const [SLICE_MS, YIELD_MS] = [500, 10];

let isSupervised = false;

/** Runs this process as a worker, as a supervisor, or as a supervisor's child. */
export async function runWorker(routes: Routes, settings: WorkSettings): Promise<void> {
  const { app, key, keyFile, namespace } = settings;
  const http = new Http([], { app, key, keyFile, namespace }, plainFetch(ANSWER_SECONDS / 4));
  if (settings.processes === 0) return new Worker(routes, settings, http).run();
  // A child could not tell which call it serves.
  if (isSupervised) throw new WaxwingError('invalid', 'supervise() is called twice', 'pass all routes to one call');
  isSupervised = true;
  if (!process.env[CHILD_VARIABLE]) return new Worker(routes, settings, http, new Supervisor(settings)).run();
  delete process.env[CHILD_VARIABLE];
  return runChild(routes, (job, json) => http.progress(job, json));
}

class Worker {
  private readonly name = `${hostname()}:${process.pid}`;
  private readonly kinds?: string[];
  private extender?: Extender;
  private readonly unstarted: Held[] = [];
  private readonly held = new Map<string, Held>();
  private readonly results: Held[] = [];
  private readonly suspects: Held[] = [];
  /** Takes without an answer. The nodes make their jobs ready again. */
  private readonly abandoned: string[] = [];
  private readonly requests = new Set<AbortController>();
  private waiting?: AbortController;
  private readonly running = new Set<Held>();
  private requested = 0;
  private reports = 0;
  private failures = 0;
  private isExtending = false;
  private alone?: Held;
  private isScheduled = false;
  private isAccepted = false;
  private hasEnded = false;
  private graceEnd?: number;
  private refusal?: WaxwingError;

  constructor(
    private readonly routes: Routes,
    private readonly settings: WorkSettings,
    private readonly http: Http,
    private readonly supervisor?: Supervisor,
  ) {
    const kinds = routes.kindsOf(settings.queues);
    if (kinds?.length === 0) {
      throw new WaxwingError('invalid', "the worker's queues have no job function", 'pass queues that the routes name');
    }
    if (kinds && kinds.length <= LIST_MAX) this.kinds = kinds;
  }

  async run(): Promise<void> {
    const { signal, grace } = this.settings;
    const stop = () => {
      const now = performance.now();
      // A second signal ends the grace period.
      this.graceEnd = this.graceEnd === undefined ? now + grace * 1000 : Math.min(now, this.graceEnd);
      this.waiting?.abort();
    };
    if (signal?.aborted) return;
    if (signal) signal.addEventListener('abort', stop);
    else for (const name of SIGNALS) process.on(name, stop);
    if (!this.supervisor) this.extender = new Extender(this.http.endpoints(), this.settings);
    while (!this.refusal && !this.mayEnd()) {
      this.supervisor?.tick();
      if (this.supervisor?.failure && this.graceEnd === undefined) stop();
      this.tick();
      await sleep(TICK_MS);
    }
    this.hasEnded = true;
    for (const request of this.requests) request.abort();
    this.extender?.close();
    await this.supervisor?.close();
    signal?.removeEventListener('abort', stop);
    for (const name of SIGNALS) process.off(name, stop);
    if (this.refusal) throw this.refusal;
    if (this.supervisor?.failure) throw this.supervisor.failure;
    if (this.held.size > 0) console.warn(`waxwing: ${this.held.size} results are not stored; their jobs run again`);
  }

  private mayEnd(): boolean {
    if (this.graceEnd === undefined) return false;
    const isQuiet = this.requests.size + this.abandoned.length === 0 || this.failures > this.http.nodeCount;
    return (this.held.size === 0 && isQuiet) || performance.now() > this.graceEnd + CLEAN_UP_MS + STORE_MS;
  }

  /** Applies the time limits and extends tickets, so that a job needs no timer. */
  private tick(): void {
    const [now, { timeout, grace }, { graceEnd = Infinity }] = [performance.now(), this.settings, this];
    const due: Held[] = [];
    this.extender?.setTickets([...this.held.values()].map(({ row }) => row));
    for (const held of this.held.values()) {
      const { row, job, taken, extended } = held;
      if (now - extended > Math.min(EXTEND_MS, (row.timeout * 1000) / 3)) due.push(held);
      if (held.result) continue;
      if (now >= graceEnd) {
        this.stop(held, 'closed', 'the worker stops, and hands the job back');
        if (now >= graceEnd + CLEAN_UP_MS) this.finish(held, HAND_BACK);
      } else if (timeout && !this.supervisor && now - taken > timeout * 1000 && this.running.has(held)) {
        const error = timeoutText(timeout);
        console.error(`waxwing: ${job.id} (${job.kind}): ${error}`);
        this.stop(held, 'timeout', error);
        this.finish(held, { status: 'error', error });
      }
    }
    for (const held of this.supervisor ? [] : this.running) {
      const { job, stopped = now } = held;
      if (now - stopped <= CLEAN_UP_MS + grace * 1000) continue;
      console.error(`waxwing: ${job.id} (${job.kind}) ignores its signal and loses its slot; supervise() ends such jobs`);
      this.running.delete(held);
    }
    if (due.length > 0 && !this.isExtending) {
      this.isExtending = true;
      void this.exchange(0, [], due.slice(0, LIST_MAX)).then(() => (this.isExtending = false));
    }
    this.pump();
  }

  private stop(held: Held, code: StopCode, text: string): void {
    if (held.stopped !== undefined) return;
    held.stopped = performance.now();
    held.job.stop(code, text);
    this.supervisor?.stop(held.job, code, text);
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setImmediate(() => this.pump());
  }

  private pump(): void {
    this.isScheduled = false;
    if (this.hasEnded || this.refusal) return;
    if (this.alone && !staysAlone(this.alone)) this.alone = undefined;
    const [suspect] = this.suspects;
    if (suspect) {
      const isOld = ({ taken }: Held) => performance.now() - taken > SUSPECT_MS;
      const isTime = (this.requested + this.unstarted.length === 0 && [...this.running].every(isOld)) || isOld(suspect);
      if ((isTime && !this.alone) || this.graceEnd !== undefined) void this.start(this.suspects.shift()!);
    }
    while (this.reports < REPORTS_MAX && this.results.length + this.abandoned.length > 0) {
      let length = 0;
      const end = this.results.findIndex(
        (it, at) => at === LIST_MAX || (length += it.result!.length) > RESULTS_LENGTH_MAX,
      );
      const results = this.results.splice(0, end < 0 ? LIST_MAX : end || 1);
      // A node that drains stores results only if the request takes no job.
      const count = this.failures > 0 || results.length === 0 ? 0 : this.room();
      this.reports += 1;
      void this.exchange(count, results, [], this.abandoned.splice(0, LIST_MAX)).then(() => (this.reports -= 1));
    }
    if (this.waiting || this.results.length > 0 || this.room() === 0) return;
    this.waiting = new AbortController();
    void this.exchange(this.room(), [], [], [], this.waiting).then(() => (this.waiting = undefined));
  }

  private room(): number {
    if (this.graceEnd !== undefined || this.alone || this.suspects.length > 0) return 0;
    if (this.supervisor?.isReady === false || this.unstarted.length > 0) return 0;
    return Math.min(this.settings.concurrency - this.running.size - this.requested, LIST_MAX);
  }

  /** Sends one request. After a failure, it pauses, and returns its lists to the worker. */
  private async exchange(
    count: number,
    results: Held[],
    due: Held[],
    abandoned: string[] = [],
    request = new AbortController(),
  ): Promise<void> {
    const take = count > 0 ? randomUUID() : undefined;
    const wait = request === this.waiting && this.isAccepted && !this.failures ? WAIT_SECONDS : 0;
    const running = due.map(({ row }) => ticketOf(row));
    const own = { queues: this.settings.queues, worker: this.name, kinds: take && this.kinds };
    const head = JSON.stringify({ ...own, count, wait, take, running, abandoned });
    const body = `${head.slice(0, -1)},"results":[${results.map((it) => it.result).join()}]}`;
    // A silent node must leave time to extend the tickets at another one.
    const seconds = wait + Math.min(ANSWER_SECONDS, ...due.map(({ row }) => Math.max(row.timeout / 3, 1)));
    const sent = performance.now();
    this.requested += count;
    this.requests.add(request);
    if (take) this.extender?.beginTake(take);
    const { answer, status, error, mayHaveCounted } = await this.http.work<Reply>(body, seconds, request.signal);
    this.requested -= count;
    if (take && this.extender?.endTake(take, answer?.jobs ?? []) === false && answer) {
      answer.jobs = [];
      this.abandoned.push(take);
    }
    if (answer) {
      this.failures = 0;
      this.isAccepted ||= count > 0;
      for (const held of due) held.extended = sent;
      this.accept(answer, results);
    } else {
      if (status === 413 && results.length > 0) {
        const largest = results.reduce((a, b) => (b.result!.length > a.result!.length ? b : a));
        // A job that has done its work must not run again because of its record.
        const bare = toJson(withoutRecord(parseJson(largest.result!) as JobAnswer));
        const failure = { status: 'error', error: `the result is too large: ${reasonOf(error)}` } as const;
        largest.result = bare === largest.result ? resultOf(largest, failure) : bare;
      }
      if (!request.signal.aborted) await this.pause(status, error);
      this.results.unshift(...results);
      this.abandoned.push(...abandoned);
      if (take && mayHaveCounted && this.abandoned.length < LIST_MAX) this.abandoned.push(take);
    }
    this.requests.delete(request);
    this.schedule();
  }

  private async pause(status: number, error: WaxwingError): Promise<void> {
    this.failures += 1;
    // Nodes of 0.7.0 report a lock with the status and the code of a queue without `pull`.
    const isLock = error.message.includes('an open transaction');
    if (!this.isAccepted && !isLock && [400, 401, 403, 409].includes(status)) this.refusal = error;
    // One node that restarts is no news, and the next one gets the request at once.
    const rounds = this.failures - this.http.nodeCount;
    if (this.refusal || rounds < 0) return;
    if (rounds % 60 === 0 && this.graceEnd === undefined) console.warn(`waxwing: the worker tries again: ${error.message}`);
    await sleep((RETRY_MS * (1 + Math.random())) / 2);
  }

  private accept({ jobs, lost = [], again = [] }: Reply, results: Held[]): void {
    for (const held of results) {
      if (again.includes(held.row.ticket)) setTimeout(() => this.results.push(held), RETRY_MS);
      else this.held.delete(held.row.ticket);
    }
    for (const ticket of lost) {
      const held = this.held.get(ticket);
      if (held) this.stop(held, 'cancelled', 'the job was cancelled, or its ticket has expired');
      this.held.delete(ticket);
    }
    const [now, time] = [performance.now(), Date.now()];
    for (const row of jobs) {
      const { id, namespace, queue, kind, group, attempt, payload } = row;
      const call: JobCall = { type: 'job', id: `job_${id}`, time, namespace, queue, kind, group, attempt, payload };
      call.uid = row.uid;
      if (row.traceparent) call.traceparent = row.traceparent;
      const held = { row, job: Attempt.of(call, this.sendProgress), taken: now, extended: now };
      this.held.set(row.ticket, held);
      (row.alone && !this.supervisor ? this.suspects : this.unstarted).push(held);
    }
    if (this.suspects.length > 0) this.waiting?.abort();
    if (jobs.length > 0) this.startSlice();
  }

  private startSlice(): void {
    const end = performance.now() + SLICE_MS;
    while (this.unstarted.length > 0 && performance.now() < end) void this.start(this.unstarted.shift()!);
    if (this.unstarted.length > 0) setTimeout(() => this.startSlice(), YIELD_MS);
  }

  private readonly sendProgress: SendProgress = (job, json) => this.http.progress(job, json);

  private async start(held: Held): Promise<void> {
    if (this.graceEnd !== undefined || held.job.isStopped) return this.finish(held, HAND_BACK);
    const { job, row } = held;
    // A take can't name patterns, or the kinds of each queue.
    if (!this.routes.hasJob(job)) {
      warnOnce(`a job waits for another worker; to run it here, add routes.job('${job.queue}', '${job.kind}', ...)`);
      return this.finish(held, { status: 'later', after: UNKNOWN_KIND_SECONDS });
    }
    if (row.alone && !this.supervisor) {
      this.alone = held;
      console.warn(`waxwing: ${job.id} (${job.kind}) runs alone after a crash; other jobs wait up to ${aloneMs(row) / 1000} s`);
    }
    held.taken = performance.now();
    this.extender?.touch();
    this.running.add(held);
    const answer = await (this.supervisor?.run(job, row.alone) ?? this.routes.decide(job));
    this.running.delete(held);
    if (this.alone === held) this.alone = undefined;
    this.finish(held, held.job.isStopped ? HAND_BACK : answer);
  }

  private finish(held: Held, answer: JobAnswer): void {
    this.schedule();
    if (held.result || !this.held.has(held.row.ticket)) return;
    held.result = resultOf(held, answer);
    this.results.push(held);
  }
}

/** The time grows with the crashes, so that a job which crashes late also ends up alone. */
function aloneMs({ crashes = 1 }: Taken): number {
  return SUSPECT_MS * 4 ** Math.max(crashes - 1, 0);
}

function staysAlone({ row, job, taken }: Held): boolean {
  return !job.isStopped && performance.now() - taken < aloneMs(row);
}

function resultOf({ row: { id, ticket } }: Held, answer: JobAnswer): string {
  return toJson({ id, ticket, ...answer });
}
