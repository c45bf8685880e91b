// Chooses the function for a handler call.
import { Attempts } from '../attempt.js';
import { inNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import { matches } from '../glob.js';
import { answerOf, toStorable, type JobAnswer, type JobCall, type RunJob, type RunningJob } from '../jobs.js';
import { parseJson } from '../json.js';
import type { Json } from '../model.js';
import { refuse, type Answer, type Call, type Decide, type MemberCall, type OccupancyCall } from './calls.js';

type Run = RunJob<unknown, RunningJob>;
type TopicCall = Call | OccupancyCall | MemberCall;

const PATTERN = /[*?[\\]/;
/** Nodes read no answer to these calls. */
const NOTIFICATIONS = ['leave', 'occupied', 'vacated', 'member_added', 'member_removed'];

/**
 * Passes each call to the first function whose type, pattern and event match. A function returns an
 * `Answer`, or nothing to accept. A join or an event without a route is refused with the reason `no_route`.
 *
 *     const routes = new Routes().join('room:*', ({ user }) => (user ? {} : refuse('login')));
 */
export class Routes {
  private readonly routes: { type: string; pattern: string; event: string; decide: (call: never) => unknown }[] = [];
  private readonly jobs: { queue: string; kind: string; fits: (call: JobCall) => boolean; run: Run }[] = [];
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

  /** Adds the function for topics that get their first subscriber or presence. */
  occupied(pattern: string, run: (call: OccupancyCall) => unknown): this {
    return this.add('occupied', pattern, '*', run);
  }

  /** Adds the function for topics that have lost their last subscriber or presence. */
  vacated(pattern: string, run: (call: OccupancyCall) => unknown): this {
    return this.add('vacated', pattern, '*', run);
  }

  /** Adds the function for users who get their first presence in a topic. */
  memberAdded(pattern: string, run: (call: MemberCall) => unknown): this {
    return this.add('member_added', pattern, '*', run);
  }

  /** Adds the function for users who have lost their last presence in a topic. */
  memberRemoved(pattern: string, run: (call: MemberCall) => unknown): this {
    return this.add('member_removed', pattern, '*', run);
  }

  /** Adds the function for the jobs of this kind in this queue. Both may be patterns. */
  job<Payload = unknown>(queue: string, kind: string, run: RunJob<Payload, RunningJob<Payload>>): this {
    if (![queue, kind].every((it) => it && typeof it === 'string') || typeof run !== 'function') {
      const hint = "write routes.job('mail', 'welcome', (call) => ...)";
      throw new WaxwingError('invalid', 'an argument of a route is missing', hint);
    }
    const fits = PATTERN.test(queue + kind)
      ? (call: JobCall) => matches(queue, call.queue) && matches(kind, call.kind)
      : (call: JobCall) => call.queue === queue && call.kind === kind;
    this.jobs.push({ queue, kind, fits, run: run as Run });
    return this;
  }

  /** @internal */
  get queues(): string[] {
    return [...new Set(this.jobs.map(({ queue }) => queue))];
  }

  /** @internal */
  hasJob(call: JobCall): boolean {
    return this.jobs.some(({ fits }) => fits(call));
  }

  /** @internal Returns the kinds of these queues, or `undefined` if one is a pattern. */
  kindsOf(queues: readonly string[]): string[] | undefined {
    const kinds = this.jobs.filter(({ queue }) => queues.some((it) => matches(queue, it))).map(({ kind }) => kind);
    return PATTERN.test(kinds.join()) ? undefined : [...new Set(kinds)];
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
    const stored = (value: Json) => parseJson(toStorable(value)) as Json;
    const progress: Json[] = [];
    const job: RunningJob = {
      type: 'job', id: 'job_0', time: Date.now(), namespace: 'default', queue, kind, group: '', attempt: 1,
      uid: 'job_0',
      payload: stored(payload),
      signal: new AbortController().signal,
      progress: (value) => void progress.push(stored(value)),
      ...options,
    };
    return { ...answerOf(await this.functionOf(job, options.namespace)(job)), progress };
  }

  /** Runs a job, and returns its answer. */
  decide(call: JobCall): Promise<JobAnswer>;
  /** Returns the answer to a call. */
  decide(call: Call | OccupancyCall | MemberCall): Promise<Answer>;
  /** @internal */
  async decide(call: TopicCall | JobCall): Promise<Answer | JobAnswer> {
    if (call.type === 'job') return this.attempts.run(call, this.functionOf(call, call.namespace));
    const route = this.routes.find(
      ({ type, pattern, event }) =>
        type === call.type && (event === '*' || event === (call as Call).event) && matches(pattern, call.topic),
    );
    // A refusal would end an event or a timer for which no page waits.
    if (!route && 'version' in call && !(call as Call).client) {
      const hint = 'define it with stateful(), and pass the result to liveHandler';
      throw new WaxwingError('no_route', `the topic '${call.topic}' has no route`, hint);
    }
    const isNotification = NOTIFICATIONS.includes(call.type);
    if (!route) return isNotification ? {} : refuse('no_route', `the handler has no route for this ${call.type}`);
    const answer = (await inNamespace(call.namespace, () => route.decide(call as never))) ?? {};
    // A short function such as `() => set.delete(user)` has a result that is no answer.
    if (isNotification) return {};
    if (typeof answer === 'object') return answer;
    throw new WaxwingError('invalid', `a route returns a ${typeof answer}`, 'return {} or refuse(...)');
  }

  /** @internal Runs a job that no node has sent. Without a tenant, its calls use the app's default. */
  runLocalJob(call: JobCall, tenant: string | undefined): Promise<JobAnswer> {
    return this.attempts.run(call, this.functionOf(call, tenant));
  }

  private functionOf(call: JobCall, tenant: string | undefined): Run {
    const run = this.jobs.find(({ fits }) => fits(call))?.run ?? refuseJob;
    return (job) => inNamespace(tenant, () => run(job), true);
  }

  private add(type: TopicCall['type'], pattern: string, event: string, decide: (call: never) => unknown): this {
    if (![pattern, event].every((it) => it && typeof it === 'string') || typeof decide !== 'function') {
      const method = type.replace(/_(.)/, (_, letter: string) => letter.toUpperCase());
      const example = `routes.${method}('room:*', ${type === 'event' ? "'chat', " : ''}(call) => ...)`;
      throw new WaxwingError('invalid', 'an argument of a route is missing', `write ${example}`);
    }
    this.routes.push({ type, pattern, event, decide });
    return this;
  }
}

function refuseJob({ queue, kind }: JobCall): never {
  throw new WaxwingError('no_route', 'the handler has no route for this job', `add routes.job('${queue}', '${kind}', ...)`);
}
