// One attempt of a job, for handlers and workers. An attempt that was stopped never counts as done.
import { inNamespace } from './call-namespace.js';
import { WaxwingError } from './errors.js';
import { reasonOf } from './input.js';
import { errorText, runJob, toStorable } from './jobs.js';
import type { JobAnswer, JobCall, RunJob, RunningJob } from './jobs.js';
import type { Json } from './model.js';

export type SendProgress = (job: JobCall, json: string) => Promise<unknown>;
export type StopCode = 'timeout' | 'cancelled' | 'closed';

const PROGRESS_MS = 250;

/** Has the members of its call. Most jobs use neither signal nor progress, so both start late. */
export class Attempt {
  readonly #send?: SendProgress;
  #abort?: AbortController;
  #reason?: WaxwingError;
  #unsent?: string;
  #sending?: Promise<void>;
  #pause?: ReturnType<typeof setTimeout>;
  #hasEnded = false;
  #hasWarned = false;
  #hasTimedOut = false;

  private constructor(send?: SendProgress) {
    this.#send = send;
  }

  static of(call: JobCall, send?: SendProgress): Attempt & JobCall {
    return Object.assign(new Attempt(send), call, { uid: call.uid ?? call.id });
  }

  get signal(): AbortSignal {
    this.#abort ??= new AbortController();
    if (this.#reason) this.#abort.abort(this.#reason);
    return this.#abort.signal;
  }

  get progress(): (value: Json) => void {
    return (value) => {
      this.#unsent = toStorable(value);
      if (!this.#sending && !this.#hasEnded) this.#report();
    };
  }

  get isStopped(): boolean {
    return this.#reason !== undefined;
  }

  get hasTimedOut(): boolean {
    return this.#hasTimedOut;
  }

  stop(code: StopCode, text: string): void {
    if (this.#hasEnded) return;
    this.#hasTimedOut ||= code === 'timeout';
    this.#reason ??= new WaxwingError(code, text);
    // The signal's listeners belong to the job.
    inNamespace((this as unknown as JobCall).namespace, () => this.#abort?.abort(this.#reason), true);
  }

  async run(this: Attempt & JobCall, run: RunJob<unknown, RunningJob>): Promise<JobAnswer> {
    const answer = await runJob(this, run);
    this.#hasEnded = true;
    if (this.#sending) {
      clearTimeout(this.#pause);
      await this.#sending;
      this.#report();
      await this.#sending;
    }
    // The function may have returned early because of its signal.
    return this.#reason ? { status: 'error', error: errorText(this.#reason) } : answer;
  }

  #report(): void {
    const json = this.#unsent;
    this.#sending = this.#unsent = undefined;
    if (json === undefined || this.#reason) return;
    const job = this as unknown as JobCall;
    const warn = (error: unknown) => {
      if (!this.#hasWarned) console.warn(`waxwing: ${job.id} can't report progress: ${reasonOf(error)}`);
      this.#hasWarned = true;
    };
    this.#sending = this.#send?.(job, json).catch(warn).then(() => {
      if (!this.#hasEnded) this.#pause = setTimeout(() => this.#report(), PROGRESS_MS);
    });
  }
}

/** The functions that run in this process. Nodes don't know of those that ignore their signal. */
export class Attempts {
  private readonly running = new Set<Attempt & JobCall>();
  private readonly byId = new Map<string, Attempt & JobCall>();

  async run(call: JobCall, run: RunJob<unknown, RunningJob>): Promise<JobAnswer> {
    const job = 'isStopped' in call ? (call as Attempt & JobCall) : Attempt.of(call);
    const previous = this.byId.get(job.id);
    if (previous?.isStopped) {
      // The nodes repeat an attempt after their own failure, which must cost the job nothing.
      if (previous.attempt === job.attempt && !previous.hasTimedOut) return { status: 'later', after: 5 };
      return { status: 'error', error: 'the previous attempt still runs; end the job when its signal aborts' };
    }
    if (this.isFull(job)) return { status: 'later', after: 5 };
    this.running.add(job);
    this.byId.set(job.id, job);
    const answer = await job.run(run);
    this.running.delete(job);
    if (this.byId.get(job.id) === job) this.byId.delete(job.id);
    return answer;
  }

  private isFull({ namespace, queue, concurrency = Infinity }: JobCall): boolean {
    if (this.running.size < concurrency) return false;
    const others = [...this.running].filter((it) => it.queue === queue && it.namespace === namespace);
    return others.length >= concurrency && others.some((it) => it.isStopped);
  }
}
