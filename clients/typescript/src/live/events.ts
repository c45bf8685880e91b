// What an event can do to its page. Each action adds to the answer.
import { WaxwingError } from '../errors.js';
import type { Effect } from '../http/calls.js';
import { wellFormed } from '../input.js';
import type { Json } from '../model.js';
import { checkOptions } from '../options.js';
import type { LiveAnswer, LiveCall, LiveEvent, LiveFields } from './model.js';
import { checkTopic, isObject, misuse, toParams, type Values } from './values.js';

export type Sent = Pick<LiveEvent<Values, Values>, 'form' | 'files' | 'csrfToken'>;

const KEEP = 'waxwing:keep';
const MERGE = 'waxwing:merge';
export const NAVIGATE = 'waxwing:navigate';

/** The payloads of the effects `push` with this event. */
export function pushesOf({ effects = [] }: LiveAnswer, event: string): unknown[] {
  return effects.flatMap((it) => (it.type === 'push' && it.event === event ? [it.payload] : []));
}

/** Removes an effect that a later call replaces, and returns its payload. */
function dropPush({ effects = [] }: LiveAnswer, event: string): unknown {
  const at = effects.findIndex((it) => it.type === 'push' && it.event === event);
  return at < 0 ? undefined : pushesOf({ effects: effects.splice(at, 1) }, event)[0];
}

const add = (answer: LiveAnswer, effect: Effect) => void (answer.effects ??= []).push(effect);

export const isKept = (answer: LiveAnswer) => pushesOf(answer, KEEP).length > 0;

export function keep(answer: LiveAnswer): void {
  if (!isKept(answer)) add(answer, { type: 'push', event: KEEP, payload: {} });
}

export function redirect(answer: LiveAnswer, to: string): void {
  if (!/^([/?]|https?:\/\/)/.test(to)) {
    const hint = 'begin it with /, ?, http:// or https://';
    throw new WaxwingError('invalid', `can't redirect to ${JSON.stringify(to)}`, hint);
  }
  dropPush(answer, NAVIGATE);
  answer.redirect = to;
}

/** Returns what an event receives besides its context. `elementId` is that of its component. */
export function actionsOf(call: LiveCall, sent: Sent, answer: LiveAnswer, elementId?: string) {
  const push = (event: string, payload: Json = {}) => add(answer, { type: 'push', event, payload });
  const { unused = [], target } = call;
  const touched = new Set(sent.form.keys());
  for (const name of unused) touched.delete(name);
  return {
    ...sent,
    query: toParams(call.query ?? ''),
    used: call.used ?? [...touched],
    unused,
    target,
    publish: (topic, event = 'changed', payload = {}) => {
      if (typeof event !== 'string') {
        throw new WaxwingError('invalid', 'the event is no text', 'write publish(topic, event, payload)');
      }
      add(answer, { type: 'publish', topic: checkTopic(call.name, topic), event, payload });
    },
    push,
    keepForm: () => keep(answer),
    resetForm: (id = call.form === undefined ? elementId : undefined) => {
      push('waxwing:reset', { form: id === undefined ? null : textFor('resetForm', id) });
    },
    closeDialog: (id) => push('waxwing:close', { id: textFor('closeDialog', id) }),
    flash: (text, kind = 'info') => {
      push('waxwing:flash', { text: textFor('flash', text), kind: textFor('the kind of a flash', kind) });
    },
    uploadError: (field, text) => {
      if (!Object.hasOwn(sent.files, field)) {
        throw misuse(`the part '${call.name}'`, `has no upload '${field}'`, 'name a field of `uploads`');
      }
      push('waxwing:upload_error', { field, reason: 'refused', message: textFor('uploadError', text) });
      keep(answer);
    },
    reply: (response) => {
      if (!isObject(response)) throw new WaxwingError('invalid', 'reply needs an object');
      answer.response = response;
    },
    patch: (query, options = {}) => {
      const { replace, merge } = checkOptions('patch(query, options)', options, ['replace', 'merge']) ?? {};
      const earlier = dropPush(answer, MERGE) as { query: Values } | undefined;
      let params = toParams(query);
      if (merge) {
        const changes = changesOf(query);
        // After a patch that has replaced the query, the page's own query no longer matters.
        if (earlier || answer.url === undefined) push(MERGE, { query: { ...earlier?.query, ...changes } });
        params = toParams({ ...changesOf(toParams(answer.url ?? call.query ?? '')), ...changes });
      }
      answer.url = `?${params.toString()}`.replace(/^\?$/, '');
      if (replace) answer.replace = true;
      else delete answer.replace;
    },
    navigate: (to, options = {}) => {
      if (typeof to !== 'string' || !/^(\?|\/(?![/\\]))[ -\uffff]*$/.test(to)) {
        const hint = 'begin it with one / or with ?; for another site, call redirect';
        throw new WaxwingError('invalid', `can't navigate to ${JSON.stringify(to)}`, hint);
      }
      const replace = Boolean(checkOptions('navigate(to, options)', options, ['replace'])?.replace);
      dropPush(answer, NAVIGATE);
      if (answer.redirect === undefined) push(NAVIGATE, { to: wellFormed(to), replace });
    },
    redirect: (to) => redirect(answer, to),
  } satisfies Partial<LiveEvent<Values, Values>>;
}

/** Returns the values of each name. A name that is to be removed has none. */
function changesOf(query: LiveFields): Record<string, string[]> {
  const params = toParams(query);
  const names = typeof query === 'string' || query instanceof URLSearchParams ? params.keys() : Object.keys(query);
  const changes = new Map([...names].map((name) => [wellFormed(name), [] as string[]]));
  for (const [name, value] of params) changes.get(name)!.push(value);
  return Object.fromEntries(changes);
}

function textFor(use: string, text: unknown): string {
  if (typeof text === 'string') return wellFormed(text);
  throw new WaxwingError('invalid', `${use} needs a text`, 'pass a plain string, or `${me}`');
}
