// Sends the calls of a node to one topic with state, in an application's tests.
import { WaxwingError } from '../errors.js';
import { accepted, copy } from '../live/values.js';
import type { Json } from '../model.js';
import type { StateCall, StateEffect } from '../state.js';
import { answerState, type Definition } from './answers.js';

/** Nodes end a chain of timers under 100 ms after this many. */
const SHORT_TIMERS_MAX = 1000;
const SHORT_MS = 100;

/**
 * A topic with state in a test, with a clock that only `advance` moves. The methods for events
 * return the response. A refusal throws a `WaxwingError` with the reason as its `code`.
 */
export class TestTopic<State> {
  /** All effects so far. Only timers run; jobs and the events of `send` are just listed. */
  effects: StateEffect[] = [];
  /** The timers that are set, the next one first. */
  timers: { event: string; time: number; payload?: Json }[] = [];
  /** The clock, in milliseconds since 1970. Raise it before `advance` to make timers late. */
  time: number;
  private version: number;
  private last: Promise<unknown> = Promise.resolve();

  /** @internal */
  constructor(
    private readonly definition: Definition,
    private readonly topic: string,
    private stored: object | null,
    time: number,
  ) {
    this.time = time;
    this.version = stored ? 1 : 0;
  }

  /** The state that the next event receives. */
  get state(): State {
    return copy<State>({ ...this.definition.state, ...this.stored });
  }

  /** Sends an event as a backend. */
  send(event: string, payload?: Json, options?: { user?: string }): Promise<Record<string, Json>> {
    return this.inTurn({ type: 'event', event, payload, ...options });
  }

  /** Sends an event as a page. */
  sendFromPage(
    event: string,
    payload?: Json,
    options?: { user?: string },
  ): Promise<Record<string, Json>> {
    return this.inTurn({ type: 'event', event, payload, ...pageOf(options?.user) });
  }

  /** Calls `join` for a page of this user. */
  join(user?: string): Promise<Record<string, Json>> {
    return this.inTurn({ type: 'join', ...pageOf(user) });
  }

  /** Calls `leave` for a page of this user. */
  async leave(user?: string): Promise<void> {
    await this.inTurn({ type: 'leave', ...pageOf(user) });
  }

  /** Moves the clock, and runs each timer at its time. */
  async advance(seconds: number): Promise<void> {
    if (!Number.isFinite(seconds) || seconds < 0) {
      throw new WaxwingError('invalid', `can't advance by ${seconds}`, 'pass a number of seconds');
    }
    await this.last;
    const end = this.time + Math.round(seconds * 1000);
    for (let short = 0; this.timers[0] && this.timers[0].time <= end; ) {
      const { event, payload, time } = this.timers.shift()!;
      short = time - this.time < SHORT_MS ? short + 1 : 0;
      if (short > SHORT_TIMERS_MAX) {
        throw new WaxwingError('invalid', `the timer '${event}' loops`, 'wait at least 0.1 s');
      }
      this.time = Math.max(this.time, time);
      await this.call({ type: 'timer', event, payload, due: time });
    }
    this.time = end;
  }

  /** Runs one event at a time, as the nodes do. */
  private async inTurn(members: Partial<StateCall>): Promise<Record<string, Json>> {
    const answer = this.last.then(() => this.call(members));
    this.last = answer.catch(() => undefined);
    const { status, response = {} } = await answer;
    accepted(this.topic, { status, response }, 'topic');
    return response;
  }

  private async call(members: Partial<StateCall>) {
    const { topic, time, version, stored: state } = this;
    const call = copy<StateCall>({ namespace: 'default', topic, time, version, state, ...members });
    const answer = await answerState(this.definition, call, { isTest: true });
    if (answer.state !== undefined) {
      this.stored = answer.state as object | null;
      this.version = this.stored ? version + 1 : 0;
    }
    for (const effect of answer.effects ?? []) {
      this.effects.push(effect);
      if (effect.type !== 'timer') continue;
      const { event, payload } = effect;
      this.timers = this.timers.filter((it) => it.event !== event);
      if ('after' in effect && effect.after === null) continue;
      const at = 'after' in effect ? time + Number(effect.after) * 1000 : Date.parse(effect.run_at);
      this.timers.push({ event, payload, time: Math.round(at) });
      this.timers.sort((a, b) => a.time - b.time);
    }
    return answer;
  }
}

function pageOf(user?: string) {
  return { user, client: `page-${user ?? ''}` };
}
