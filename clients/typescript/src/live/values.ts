// The state, the fields and the refusals of parts and components, as plain values.
import { WaxwingError } from '../errors.js';
import { toJson } from '../input.js';
import { toStorable } from '../jobs.js';
import { parseJson } from '../json.js';
import type { Json } from '../model.js';
import type { LiveAnswer, LiveFields } from './model.js';

export type Values = Record<string, Json>;
type WithState = { state?: Values };

/** The error for wrong use. `owner` is a text such as `the part 'board'`. */
export const misuse = (owner: string, text: string, hint: string) =>
  new WaxwingError('invalid', `${owner} ${text}`, hint);

/** Checks the members that parts and components have in common. */
export function checkMembers(
  owner: string,
  definition: WithState & { render: unknown; events?: object; methods?: object },
  members: readonly string[],
): void {
  if (typeof definition?.render !== 'function') throw misuse(owner, 'has no render', 'add render: () => html`…`');
  const unknown = Object.keys(definition).find((it) => !members.includes(it));
  if (unknown !== undefined) throw misuse(owner, `has the unknown member '${unknown}'`, `use ${members.join(', ')}`);
  const { state = {} } = definition;
  if (!isObject(state)) throw misuse(owner, 'has no object as its state', 'write state: { count: 0 }');
  checkState(owner, definition, state);
  for (const [member, value] of Object.entries(state)) {
    if (value === undefined) throw misuse(owner, `has no JSON in state.${member}`, 'use null');
  }
  for (const list of ['events', 'methods'] as const) {
    for (const [name, run] of Object.entries(definition[list] ?? {})) {
      if (typeof run !== 'function') throw misuse(owner, `has an invalid ${list}.${name}`, 'write a function');
    }
  }
}

/** The names of the definition in their order, because only equal JSON shares a render. */
export function completeState(definition: WithState, state: object): Values {
  const defaults = copy(definition.state ?? {});
  const known = Object.entries(copy(state)).filter(([name]) => Object.hasOwn(defaults, name));
  return { ...defaults, ...Object.fromEntries(known) };
}

/** Throws if the next call would not have this state. */
export function checkState(owner: string, definition: WithState, state: object): void {
  for (const [member, value] of Object.entries(state)) {
    if (!Object.hasOwn(definition.state ?? {}, member)) {
      const hint = 'add it to `state` in the definition, with a default';
      throw misuse(`the state of ${owner}`, `has no name '${member}'`, hint);
    }
    if (typeof value === 'function' || [Set, Map, Promise].some((it) => value instanceof it)) {
      throw misuse(owner, `has no JSON in state.${member}`, 'use a list or a plain object, and await promises');
    }
  }
}

/** Whether an event has returned a new state instead of changing `state`, which was `before`. */
export function returnsState(result: unknown, state: Values, before: string): boolean {
  // Other results are ignored: `({ state, payload }) => (state.a = payload)` returns a user's JSON.
  const isNew = isObject(result) && ![state, ...Object.values(state)].includes(result);
  const names = isNew && toJson(state) === before ? Object.keys(result) : [];
  return names.length > 0 && names.every((it) => Object.hasOwn(state, it));
}

export function checkTopic(name: string, topic: unknown): string {
  if (typeof topic === 'string' && topic) return topic;
  const text = `a topic of the part '${name}' is empty or no text`;
  throw new WaxwingError('invalid', text, "write a text such as 'team:7'");
}

/** A value as it returns from a node, so that the first HTML and later renders are the same. */
export function copy<Result = Values>(value: object): Result {
  return parseJson(toStorable(value)) as Result;
}

/** Leaves out nested objects, which some parsers of queries create. */
export function toParams(fields: LiveFields): URLSearchParams {
  if (typeof fields === 'string' || fields instanceof URLSearchParams) {
    return new URLSearchParams(fields);
  }
  const params = new URLSearchParams();
  for (const [name, values] of Object.entries(fields)) {
    for (const value of [values].flat()) {
      if (/^(string|number|bigint|boolean)$/.test(typeof value)) params.append(name, String(value));
    }
  }
  return params;
}

export function isObject(value: unknown): value is Values {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

export function isRefusal(result: unknown): result is LiveAnswer {
  return isObject(result) && result.status === 'error' && isObject(result.response);
}

export function refusalOf({ response }: LiveAnswer): LiveAnswer {
  return { status: 'error', response };
}

/** Turns a refusal into an error with its reason as the code, and a `status` that Express sends. */
export function accepted(name: string, answer: LiveAnswer, noun = 'part'): LiveAnswer {
  if (answer.status !== 'error') return answer;
  const { reason = 'refused', message } = answer.response as Record<string, string | undefined>;
  const status = reason === 'forbidden' ? 403 : reason === 'not_found' ? 404 : 400;
  throw Object.assign(new WaxwingError(reason, `the ${noun} '${name}' has refused: ${reason}`, message), { status });
}
