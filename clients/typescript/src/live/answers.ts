// Answers the calls for one part. The first HTML, the nodes and tests all use this code, so a
// shared part renders without a user in each of them.
import { inNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import { refuse, type Effect } from '../http/calls.js';
import { toJson, wellFormed } from '../input.js';
import { toStorable } from '../jobs.js';
import { parseJson } from '../json.js';
import type { Json } from '../model.js';
import { checkOptions } from '../options.js';
import { isHtml } from './html.js';
import type { LiveAnswer, LiveCall, LiveContext, LiveDefinition, LiveFields } from './model.js';
import type { LiveEvent } from './model.js';
import { limitsOf, takeFiles, type Uploads } from './uploads.js';

export type Values = Record<string, Json>;
export type Definition = LiveDefinition<Values, Values>;
type Context = LiveContext<Values, Values>;
type Sent = Pick<LiveEvent<Values, Values>, 'form' | 'files' | 'csrfToken'>;

const TOPICS_MAX = 32;
const KEEP = 'waxwing:keep';
/** The script replaces this value when it posts a form, so no node receives the token. */
export const CSRF_PLACEHOLDER = 'waxwing-csrf';

/** Checks the uploads of a call, answers it, and deletes the files that the page no longer needs. */
export async function answerCall(
  part: Definition,
  call: LiveCall,
  { uploads, csrfToken = CSRF_PLACEHOLDER }: { uploads?: () => Uploads; csrfToken?: string },
): Promise<LiveAnswer> {
  const form = toParams(call.form ?? '');
  const run = (files: Sent['files']) =>
    inNamespace(call.namespace, () => runAndRender(part, call, { form, files, csrfToken }));
  if (call.type !== 'live_event') return run({});
  const taken = await takeFiles(call, form, limitsOf(call.name, part.uploads), uploads);
  if ('refusal' in taken) return taken.refusal;
  const answer = await run(taken.files);
  if (answer.status === 'error' || isKept(answer)) return answer;
  // The event has succeeded, so the user must not repeat it.
  const log = (error: unknown) => console.error("waxwing: can't delete an upload:", error);
  await Promise.all(taken.keys.map((key) => uploads!().storage.delete(key).catch(log)));
  return answer;
}

/** The payloads of the effects `push` with this event. */
export function pushesOf({ effects = [] }: LiveAnswer, event: string): unknown[] {
  return effects.flatMap((it) => (it.type === 'push' && it.event === event ? [it.payload] : []));
}

export const isKept = (answer: LiveAnswer) => pushesOf(answer, KEEP).length > 0;

function keep(answer: LiveAnswer): void {
  if (!isKept(answer)) (answer.effects ??= []).push({ type: 'push', event: KEEP, payload: {} });
}

/** Runs the event or `url` of a call, and renders the result. */
async function runAndRender(part: Definition, call: LiveCall, sent: Sent): Promise<LiveAnswer> {
  const { name, namespace, user, info, people = [], people_count: peopleCount = 0 } = call;
  const state = completeState(part, call.state ?? {});
  // Each function gets its own args, so an event can't leave a user in them for `render`.
  const contextOf = (state: Values): Context => {
    return { args: copy(call.args ?? {}), state, namespace, people, peopleCount };
  };
  const answer: LiveAnswer = {};
  const context = { ...contextOf(state), user, info };
  let maySkip = false;

  if (call.type === 'live_event') {
    const skipRender = () => void (maySkip = call.may_skip_render === true);
    const refusal = await runEvent(part, call, { ...context, ...sent, skipRender }, answer);
    if (refusal) return refusal;
    if (answer.redirect !== undefined) return answer;
  }
  const query = call.type === 'live_url' ? (call.query ?? '') : answer.url;
  if (query !== undefined) {
    const result = await part.url?.({ ...context, query: toParams(query) });
    if (isRefusal(result)) return refusalOf(result);
  }
  checkState(name, part, state);
  const next = completeState(part, state);
  if (call.type !== 'live_render' && toJson(next) !== toJson(call.state ?? {})) answer.state = next;
  if (maySkip && !answer.state && answer.url === undefined) return { ...answer, render: false };

  const view = { ...contextOf(copy(next)), ...(part.shared ? {} : { user, info }) };
  const forRender = {
    ...view,
    csrfToken: sent.csrfToken,
    redirect: (to: string) => redirect(answer, to),
    get form() {
      if (call.target === undefined && !isKept(answer)) return new URLSearchParams();
      // The next render will not have these values, so the page must keep them.
      keep(answer);
      return sent.form;
    },
  };
  // A render that copies its context for a template engine has not read the form.
  const rendered = await part.render(Object.defineProperty(forRender, 'form', { enumerable: false }));
  if (isRefusal(rendered)) return refusalOf(rendered);
  if (answer.redirect !== undefined) return answer;
  if (typeof rendered !== 'string' && !isHtml(rendered)) {
    const text = `render of the part '${name}' has returned no HTML`;
    throw new WaxwingError('invalid', text, 'return html`…`, or a text from a template engine');
  }
  answer.html = wellFormed(rendered.toString());
  const title = typeof part.title === 'function' ? await part.title(view) : part.title;
  if (title !== undefined) answer.title = wellFormed(title);
  // Always, because a deployment can change the list.
  answer.topics = topicsOf(name, part, view.args, next);
  return answer;
}

/** Adds what the event does to `answer`, or returns a refusal. */
async function runEvent(
  part: Definition,
  call: LiveCall,
  context: Context & Sent & { skipRender: () => void },
  answer: LiveAnswer,
) {
  const run = Object.entries(part.events ?? {}).find(([name]) => name === call.event)?.[1];
  if (!run) return refuse('unknown_event', `the part '${call.name}' does not list this event`);
  const add = (effect: Effect) => void (answer.effects ??= []).push(effect);
  const push = (event: string, payload: Json = {}) => add({ type: 'push', event, payload });
  const { payload = {}, unused = [], target } = call;
  const touched = new Set(context.form.keys());
  for (const name of unused) touched.delete(name);
  const before = toJson(context.state);
  const result = await run({
    ...context,
    payload: isObject(payload) ? payload : { value: payload },
    used: call.used ?? [...touched],
    unused,
    target,
    publish: (topic, event = 'changed', payload = {}) => {
      if (typeof event !== 'string') {
        throw new WaxwingError('invalid', 'the event is no text', 'write publish(topic, event, payload)');
      }
      add({ type: 'publish', topic: checkTopic(call.name, topic), event, payload });
    },
    push,
    keepForm: () => keep(answer),
    resetForm: (id) => push('waxwing:reset', { form: id === undefined ? null : textFor('resetForm', id) }),
    closeDialog: (id) => push('waxwing:close', { id: textFor('closeDialog', id) }),
    flash: (text, kind = 'info') => {
      push('waxwing:flash', { text: textFor('flash', text), kind: textFor('the kind of a flash', kind) });
    },
    uploadError: (field, text) => {
      if (!Object.hasOwn(context.files, field)) {
        const hint = 'name a field of `uploads`';
        throw new WaxwingError('invalid', `the part '${call.name}' has no upload '${field}'`, hint);
      }
      push('waxwing:upload_error', { field, reason: 'refused', message: textFor('uploadError', text) });
      keep(answer);
    },
    reply: (response) => {
      if (!isObject(response)) throw new WaxwingError('invalid', 'reply needs an object');
      answer.response = response;
    },
    patch: (query, options = {}) => {
      answer.url = `?${toParams(query).toString()}`.replace(/^\?$/, '');
      if (checkOptions('patch(query, options)', options, ['replace'])?.replace) answer.replace = true;
      else delete answer.replace;
    },
    redirect: (to) => redirect(answer, to),
  });
  if (isRefusal(result)) return refusalOf(result);
  if (!returnsState(result, context.state, before)) return undefined;
  const text = `the event '${call.event}' of the part '${call.name}' has returned a new state`;
  throw new WaxwingError('invalid', text, 'change `state` in place, and return nothing');
}

function textFor(use: string, text: unknown): string {
  if (typeof text === 'string') return wellFormed(text);
  throw new WaxwingError('invalid', `${use} needs a text`, 'pass a plain string');
}

/** Whether an event has returned a new state instead of changing `state`, which was `before`. */
export function returnsState(result: unknown, state: Values, before: string): boolean {
  // Other results are ignored: `({ state, payload }) => (state.a = payload)` returns a user's JSON.
  const isNew = isObject(result) && ![state, ...Object.values(state)].includes(result);
  const names = isNew && toJson(state) === before ? Object.keys(result) : [];
  return names.length > 0 && names.every((it) => Object.hasOwn(state, it));
}

function redirect(answer: LiveAnswer, to: string): void {
  if (!/^([/?]|https?:\/\/)/.test(to)) {
    const hint = 'begin it with /, ?, http:// or https://';
    throw new WaxwingError('invalid', `can't redirect to ${JSON.stringify(to)}`, hint);
  }
  answer.redirect = to;
}

/** The names of the definition in their order, because only equal JSON shares a render. */
export function completeState(part: Definition, state: object): Values {
  const defaults = copy(part.state ?? {});
  const known = Object.entries(copy(state)).filter(([name]) => Object.hasOwn(defaults, name));
  return { ...defaults, ...Object.fromEntries(known) };
}

/** Throws if the next call would not have this state. */
export function checkState(name: string, part: Definition, state: object): void {
  for (const [member, value] of Object.entries(state)) {
    if (!Object.hasOwn(part.state ?? {}, member)) {
      const text = `the state of the part '${name}' has no name '${member}'`;
      throw new WaxwingError('invalid', text, 'add it to `state` in live(), with a default');
    }
    if (typeof value === 'function' || [Set, Map, Promise].some((it) => value instanceof it)) {
      const text = `the part '${name}' has no JSON in state.${member}`;
      throw new WaxwingError('invalid', text, 'use a list or a plain object, and await promises');
    }
  }
}

function topicsOf(name: string, { topics = [] }: Definition, args: Values, state: Values) {
  const list: unknown = typeof topics === 'function' ? topics(args, state) : topics;
  const isValid = Array.isArray(list) && list.length <= TOPICS_MAX;
  if (isValid) return list.map((it) => checkTopic(name, it));
  const text = `topics of the part '${name}' must be a list of at most ${TOPICS_MAX} texts`;
  throw new WaxwingError('invalid', text);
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

function refusalOf({ response }: LiveAnswer): LiveAnswer {
  return { status: 'error', response };
}

/** Turns a refusal into an error with its reason as the code, where no node receives it. */
export function accepted(name: string, answer: LiveAnswer, noun = 'part'): LiveAnswer {
  if (answer.status !== 'error') return answer;
  const { reason = 'refused', message } = answer.response as Record<string, string | undefined>;
  throw new WaxwingError(reason, `the ${noun} '${name}' has refused: ${reason}`, message);
}
