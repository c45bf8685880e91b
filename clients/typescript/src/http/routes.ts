// Chooses the function for a handler call.
import { WaxwingError } from '../errors.js';
import { matches } from '../glob.js';
import { runJob, type JobAnswer, type JobCall, type RunJob } from '../jobs.js';
import { refuse, type Answer, type Call, type Decide } from './calls.js';

/**
 * Passes each call to the first function whose type, pattern and event match. A function returns an
 * `Answer`, or nothing to accept. A join or an event without a route is refused with the reason `no_route`.
 *
 *     const routes = new Routes().join('room:*', ({ user }) => (user ? {} : refuse('login')));
 */
export class Routes {
  private readonly routes: { type: Call['type']; pattern: string; event: string; decide: Decide }[] = [];
  private readonly jobs: { queue: string; kind: string; run: RunJob }[] = [];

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
  job<Payload = unknown>(queue: string, kind: string, run: RunJob<Payload>): this {
    if (![queue, kind].every((it) => it && typeof it === 'string') || typeof run !== 'function') {
      const hint = "write routes.job('mail', 'welcome', (call) => ...)";
      throw new WaxwingError('invalid', 'an argument of a route is missing', hint);
    }
    this.jobs.push({ queue, kind, run: run as RunJob });
    return this;
  }

  /** Runs a job, and returns its answer. */
  decide(call: JobCall): Promise<JobAnswer>;
  /** Returns the answer to a call. */
  decide(call: Call): Promise<Answer>;
  /** @internal */
  async decide(call: Call | JobCall): Promise<Answer | JobAnswer> {
    if (call.type === 'job') {
      const job = this.jobs.find(({ queue, kind }) => matches(queue, call.queue) && matches(kind, call.kind));
      return runJob(call, job?.run ?? refuseJob);
    }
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
    const answer = (await route.decide(call)) ?? {};
    // Nodes read no answer to a leave, and a short function such as `() => set.delete(user)` has one.
    if (call.type === 'leave') return {};
    if (typeof answer === 'object') return answer;
    throw new WaxwingError('invalid', `a route returns a ${typeof answer}`, 'return {} or refuse(...)');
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
