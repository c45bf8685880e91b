// Chooses the function for a handler call.
import { Attempts } from '../attempt.js';
import { inNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import { matches } from '../glob.js';
import { answerOf, toStorable, type JobAnswer, type JobCall, type RunJob, type RunningJob } from '../jobs.js';
import type { Json } from '../model.js';
import { refuse, type Answer, type Call, type Decide } from './calls.js';

type Run = RunJob<unknown, RunningJob>;

/**
 * Passes each call to the first function whose type, pattern and event match. A function returns an
 * `Answer`, or nothing to accept. A join or an event without a route is refused with the reason `no_route`.
 *
 *     const routes = new Routes().join('room:*', ({ user }) => (user ? {} : refuse('login')));
 */
export class Routes {
  private readonly routes: { type: Call['type']; pattern: string; event: string; decide: Decide }[] = [];
  private readonly jobs: { queue: string; fits: (call: JobCall) => boolean; run: Run }[] = [];
  private readonly attempts = new Attempts();

  /** Adds the function that decides who joins these topics. */
  join(pattern: string, decide: Decide): this {
    return this.add('join', pattern, '*', decide);
  }

  /** Adds the function for an event in these topics. The name `*` stands for all. */
  event(pattern: string, event: string, decide: Decide): this {
    return this.add('event', pattern, event, decide);
  }

  /** Adds the function for pages that have left these topics. */
  leave(pattern: string, decide: Decide): this {
    return this.add('leave', pattern, '*', decide);
  }

  /** Adds the function for the jobs of this kind in this queue. Both may be patterns. */
  job<Payload = unknown>(queue: string, kind: string, run: RunJob<Payload, RunningJob<Payload>>): this {
    if (![queue, kind].every((it) => it && typeof it === 'string') || typeof run !== 'function') {
      const hint = "write routes.job('mail', 'welcome', (call) => ...)";
      throw new WaxwingError('invalid', 'an argument of a route is missing', hint);
    }
    const fits = /[*?[\\]/.test(queue + kind)
      ? (call: JobCall) => matches(queue, call.queue) && matches(kind, call.kind)
      : (call: JobCall) => call.queue === queue && call.kind === kind;
    this.jobs.push({ queue, fits, run: run as Run });
    return this;
  }

  /** @internal */
  get queues(): string[] {
    return [...new Set(this.jobs.map(({ queue }) => queue))];
  }

  /**
   * Runs a job in a test, without nodes. Returns its answer and the values of its progress, or throws
   * its exception. `options` replaces members of the job, such as `attempt` or `signal`.
   */
  async testJob(
    queue: string,
    kind: string,
    payload: Json = {},
    options: Partial<RunningJob> = {},
  ): Promise<JobAnswer & { progress: Json[] }> {
    const stored = (value: Json) => JSON.parse(toStorable(value)) as Json;
    const progress: Json[] = [];
    const job: RunningJob = {
      type: 'job', id: 'job_0', time: Date.now(), namespace: 'default', queue, kind, group: '', attempt: 1,
      payload: stored(payload),
      signal: new AbortController().signal,
      progress: (value) => void progress.push(stored(value)),
      ...options,
    };
    return { ...answerOf(await this.functionOf(job)(job)), progress };
  }

  /** Runs a job, and returns its answer. */
  decide(call: JobCall): Promise<JobAnswer>;
  /** Returns the answer to a call. */
  decide(call: Call): Promise<Answer>;
  /** @internal */
  async decide(call: Call | JobCall): Promise<Answer | JobAnswer> {
    if (call.type === 'job') return this.attempts.run(call, this.functionOf(call));
    const route = this.routes.find(
      ({ type, pattern, event }) =>
        type === call.type && (event === '*' || event === call.event) && matches(pattern, call.topic),
    );
    // A refusal would end an event or a timer for which no page waits.
    if (!route && 'version' in call && !call.client) {
      const hint = 'define it with stateful(), and pass the result to liveHandler';
      throw new WaxwingError('no_route', `the topic '${call.topic}' has no route`, hint);
    }
    if (!route) return call.type === 'leave' ? {} : refuse('no_route', `the handler has no route for this ${call.type}`);
    const answer = (await inNamespace(call.namespace, () => route.decide(call))) ?? {};
    // Nodes read no answer to a leave, and a short function such as `() => set.delete(user)` has one.
    if (call.type === 'leave') return {};
    if (typeof answer === 'object') return answer;
    throw new WaxwingError('invalid', `a route returns a ${typeof answer}`, 'return {} or refuse(...)');
  }

  private functionOf(call: JobCall): Run {
    const run = this.jobs.find(({ fits }) => fits(call))?.run ?? refuseJob;
    return (job) => inNamespace(call.namespace, () => run(job));
  }

  private add(type: Call['type'], pattern: string, event: string, decide: Decide): this {
    if (![pattern, event].every((it) => it && typeof it === 'string') || typeof decide !== 'function') {
      const example = `routes.${type}('room:*', ${type === 'event' ? "'chat', " : ''}(call) => ...)`;
      throw new WaxwingError('invalid', 'an argument of a route is missing', `write ${example}`);
    }
    this.routes.push({ type, pattern, event, decide });
    return this;
  }
}

function refuseJob({ queue, kind }: JobCall): never {
  throw new WaxwingError('no_route', 'the handler has no route for this job', `add routes.job('${queue}', '${kind}', ...)`);
}
