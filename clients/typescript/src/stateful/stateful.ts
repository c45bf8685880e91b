// Topics with state, written as an object.
import { WaxwingError } from '../errors.js';
import { matches } from '../glob.js';
import { refuse } from '../http/calls.js';
import { isObject } from '../live/values.js';
import type { StateAnswer, StateCall } from '../state.js';
import { answerState, stateText, type Definition } from './answers.js';
import type { StatefulDefinition } from './model.js';
import { TestTopic } from './testing.js';

/** The topics with state that match a pattern. */
export interface Stateful<State> {
  readonly pattern: string;
  /** Opens one topic for a test. It needs no nodes and no database. */
  test(topic: string, options?: { state?: Partial<State>; time?: number }): TestTopic<State>;
  /** @internal Returns `undefined` for a call that other routes answer. */
  answer(call: StateCall): StateAnswer | Promise<StateAnswer> | undefined;
}

const GROUPS = ['events', 'backendEvents', 'timers'] as const;
const MEMBERS = ['state', ...GROUPS, 'join', 'leave'];

/**
 * Defines the topics with state that match a pattern. Pass the result to `liveHandler`. The rule of
 * the topics needs `state = true`.
 *
 *     const counter = stateful('counter:*', {
 *       state: { count: 0 },
 *       events: { add: ({ state, publish }) => publish('counted', { count: ++state.count }) },
 *     });
 */
export function stateful<State extends object>(
  pattern: string,
  options: StatefulDefinition<State>,
): Stateful<State> {
  const definition = checkDefinition(pattern, options as unknown as Definition);
  return {
    pattern,
    test: (topic, { state, time = Date.now() } = {}) => {
      if (typeof topic === 'string' && matches(pattern, topic)) {
        return new TestTopic(definition, topic, state ?? null, time);
      }
      throw new WaxwingError('invalid', 'test needs a topic', `pass one that matches '${pattern}'`);
    },
    answer: (call) => {
      const { type, version } = call;
      const isOwn = type === 'event' || type === 'timer' || definition[type];
      if (!isOwn) return undefined;
      if (version !== undefined) return answerState(definition, call);
      return refuse('no_state', `add state = true to the rule for '${pattern}'`);
    },
  };
}

function checkDefinition(pattern: string, definition: Definition): Definition {
  const fail = (text: string, hint: string): never => {
    throw new WaxwingError('invalid', `stateful('${String(pattern)}') ${text}`, hint);
  };
  if (!pattern || typeof pattern !== 'string' || !isObject(definition?.state)) {
    fail('needs a pattern and a state', "write stateful('game:*', { state: { moves: 0 } })");
  }
  stateText(definition.state, fail);
  const unknown = Object.keys(definition).find((it) => !MEMBERS.includes(it));
  if (unknown) fail(`has the unknown member '${unknown}'`, `use ${MEMBERS.join(', ')}`);
  const { events = {}, backendEvents = {}, join = fail, leave = fail } = definition;
  for (const group of [{ join, leave }, ...GROUPS.map((it) => definition[it] ?? {})]) {
    const [name] = Object.entries(group).find(([, run]) => typeof run !== 'function') ?? [];
    if (name) fail(`has an invalid '${name}'`, 'write a function');
  }
  const twice = Object.keys(backendEvents).find((it) => Object.hasOwn(events, it));
  if (twice) fail(`has '${twice}' in events and in backendEvents`, 'remove one');
  return definition;
}
