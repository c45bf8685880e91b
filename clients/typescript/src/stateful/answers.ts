// Answers the calls for a topic with state. The handler and tests both use this code.
import { WaxwingError } from '../errors.js';
import { refuse } from '../http/calls.js';
import { checkNames, toJson } from '../input.js';
import { jobRow, SECONDS_MAX } from '../jobs.js';
import { withDigits } from '../json.js';
import { copy, isObject, isRefusal, returnsState, type Values } from '../live/values.js';
import type { Json } from '../model.js';
import { eventRow, type StateAnswer, type StateCall, type StateEffect } from '../state.js';
import type { StatefulDefinition, StatefulEvent } from './model.js';
import { runBlocking } from './own-topic.js';

export type Definition = StatefulDefinition<Values>;

/** The classes that a warning has named. */
const warned = new Set<string>();

/** Runs the function for a call. An exception is a failed attempt. In a test, so is a warning. */
export async function answerState(
  definition: Definition,
  call: StateCall,
  { isTest = false } = {},
): Promise<StateAnswer> {
  const { type, topic, event = type } = call;
  const fail = (text: string, hint: string): never => {
    throw new WaxwingError('invalid', `'${event}' of the topic '${topic}' ${text}`, hint);
  };
  const run = findFunction(definition, call);
  if (!run) {
    if (type === 'timer') fail('is an unknown timer', 'add it to `timers`');
    if (type === 'leave') return {};
    // During a deployment, the next attempt may reach a process that has the function.
    if (call.client === undefined) {
      const text = `the topic '${topic}' has no event '${event}'`;
      throw new WaxwingError('unknown_event', text, 'add it to `events` or `backendEvents`');
    }
    return refuse('unknown_event', 'the topic does not list this event for this sender');
  }
  if (call.state !== null && !isObject(call.state)) {
    fail('has a stored state that is no object', 'run `waxwing state delete` for the topic');
  }
  const warn = (name: string, kind: string) => {
    const text = `has a ${kind} in '${name}' of its state, which returns as plain JSON`;
    const hint = 'store a number, a text or a plain object, such as date.getTime()';
    if (isTest) fail(text, hint);
    if (!warned.has(kind)) console.error(`waxwing: '${topic}' ${text}; ${hint}`);
    warned.add(kind);
  };
  if (call.state === null) stateText(definition.state, fail, warn);
  const state = copy({ ...definition.state, ...(call.state as Values | null) });
  const before = toJson(state);
  const answer: StateAnswer = {};
  const context = contextOf(definition, call, state, answer, fail);
  const result = await runBlocking(call, () => run(context));
  if (isRefusal(result)) return { status: 'error', response: result.response };
  if (returnsState(result, state, before)) {
    fail('has returned a new state', 'change `state` in place, and return nothing');
  }
  if (answer.state !== null && stateText(state, fail, warn) !== before) answer.state = state;
  const isForPages = ({ type }: StateEffect) => type === 'publish' || type === 'push';
  if (type === 'join' && ('state' in answer || answer.effects?.some((it) => !isForPages(it)))) {
    fail('can only publish, push and reply', 'change the state in an event');
  }
  return copy<StateAnswer>(answer);
}

type Fail = (text: string, hint: string) => never;

/** Returns the JSON of a state, unless it loses a value. `warn` receives each lost class. */
export function stateText(
  state: object,
  fail: Fail,
  warn?: (name: string, kind: string) => void,
): string {
  return JSON.stringify(state, function (this: Record<string, unknown>, name, value: unknown) {
    const isLost =
      typeof value === 'function' ||
      (typeof value === 'number' && !Number.isFinite(value)) ||
      [Set, Map, Promise].some((it) => value instanceof it);
    const hint = 'use finite numbers, lists and plain objects, and await promises';
    if (isLost) fail(`has no JSON in '${name}' of its state`, hint);
    // `value` is the result of `toJSON`.
    const given = this[name];
    if (name && given && typeof given === 'object') {
      const kind = (Object.getPrototypeOf(given) as object | null)?.constructor?.name;
      if (kind && kind !== 'Object' && kind !== 'Array') warn?.(name, kind);
    }
    return withDigits(value);
  });
}

function findFunction(definition: Definition, { type, event = '', client }: StateCall) {
  if (type === 'join' || type === 'leave') return definition[type];
  const { events, backendEvents, timers } = definition;
  const forEvents = client === undefined ? { ...events, ...backendEvents } : events;
  const functions = (type === 'timer' ? timers : forEvents) ?? {};
  return Object.hasOwn(functions, event) ? functions[event] : undefined;
}

function contextOf(
  { timers = {} }: Definition,
  { topic, namespace, time, user, info, client, from, due, payload = {} }: StateCall,
  state: Values,
  answer: StateAnswer,
  fail: Fail,
): StatefulEvent<Values> {
  // A copy, because the function may change the state that a payload refers to.
  const add = (effect: object) => void (answer.effects ??= []).push(copy<StateEffect>(effect));
  const text = (name: string, example: string) => {
    if (!name || typeof name !== 'string') fail('passes no text as a name', `write ${example}`);
    checkNames(name);
    return name;
  };
  return {
    ...{ topic, namespace, time, user, info, client, from, due, state },
    payload: isObject(payload) ? payload : { value: payload as Json },
    publish: (event, payload = {}, to = topic) => {
      const example = "publish('changed', payload, topic)";
      add({ type: 'publish', event: text(event, example), payload, topic: text(to, example) });
    },
    push: (event, payload = {}) => {
      add({ type: 'push', event: text(event, "push('dealt', payload)"), payload });
    },
    reply: (response) => {
      answer.response = isObject(response) ? response : fail('replies no object', 'pass one');
    },
    send: (to, event, payload, { once, ...others } = {}) => {
      const row = eventRow(event, payload, { once }, others);
      add({ type: 'send', topic: text(to, "send('game:7', 'start')"), ...row });
    },
    timer: (event, when, payload = {}) => {
      if (!Object.hasOwn(timers, event)) {
        fail(`sets the unknown timer '${event}'`, 'add it to `timers`');
      }
      if (typeof when === 'number' && when <= SECONDS_MAX) {
        // Up, so that the timer is never early.
        const after = Math.ceil(Math.max(when * 1000 - 1e-6, 0)) / 1000;
        return add({ type: 'timer', event, payload, after });
      }
      const isTime = Number.isFinite((when as Date)?.getTime?.());
      if (!isTime) fail('sets a timer without a valid time', 'pass seconds or a Date');
      add({ type: 'timer', event, payload, run_at: (when as Date).toISOString() });
    },
    cancel: (event) => add({ type: 'timer', event: text(event, "cancel('end')"), after: null }),
    enqueue: (queue, kind, payload, options = {}) => {
      const example = "enqueue('mail', 'welcome', payload)";
      const row = jobRow(text(kind, example), payload, options);
      add({ type: 'job', queue: text(queue, example), ...row });
    },
    deleteState: () => void (answer.state = null),
  };
}
