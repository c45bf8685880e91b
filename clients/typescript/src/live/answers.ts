// Answers the calls for one part. The first HTML, the nodes and tests all use this code, so a
// shared part renders without a user in each of them.
import { toBase64Url } from '../app.js';
import { inNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import { refuse } from '../http/calls.js';
import { brief, toJson, wellFormed } from '../input.js';
import { encode, type Json } from '../model.js';
import { runtime } from '../runtime.js';
import { changesOf, joinState, splitState, stateOf, Tree } from './component.js';
import type { Child, Stored } from './component.js';
import { actionsOf, isKept, keep, NAVIGATE, pushesOf, redirect, type Sent } from './events.js';
import type { LiveAnswer, LiveCall, LiveContext, LiveDefinition } from './model.js';
import { limitsOf, sortKeys, takeFiles, type Uploads } from './uploads.js';
import { checkState, checkTopic, completeState, copy, isObject, isRefusal, misuse } from './values.js';
import { refusalOf, returnsState, toParams, type Values } from './values.js';

export type Definition = LiveDefinition<Values, Values>;
type Context = LiveContext<Values, Values>;
type Functions = Record<string, (event: never) => unknown>;

const TOPICS_MAX = 32;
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

/** The id of a part's element. */
export function partId({ name, args = {} }: Pick<LiveCall, 'name' | 'args'>): string {
  const hash = runtime.hmacSha256(encode(name), encode(toJson(sortKeys(args as Json))));
  return `${name}-${toBase64Url(hash).slice(0, 16)}`;
}

/** Runs the event or `url` of a call, and renders the result. */
async function runAndRender(part: Definition, call: LiveCall, sent: Sent): Promise<LiveAnswer> {
  const { name, user, info } = call;
  const [own, stored] = splitState(call.state ?? {});
  const state = completeState(part, own);
  const answer: LiveAnswer = {};
  const context = { ...contextOf(call, state), user, info };
  let [path, maySkip] = ['', false];

  if (call.type === 'live_event') {
    const event = call.event ?? '';
    // The part's own events may have a / in their names.
    if (!functionOf(part.events, event)) path = event.slice(0, Math.max(event.lastIndexOf('/'), 0));
    const children = path ? await findChildren(part, call, sent, path) : [];
    if (!Array.isArray(children)) return children;
    const skipRender = () => void (maySkip = call.may_skip_render === true);
    const refusal = await runEvent(part, call, { context, sent, skipRender, children, stored }, answer);
    if (refusal) return refusal;
  }
  const query = call.type === 'live_url' ? (call.query ?? '') : answer.url;
  if (query !== undefined) {
    const result = await part.url?.({ ...context, query: toParams(query) });
    if (isRefusal(result)) return refusalOf(result);
  }
  checkState(`the part '${name}'`, part, state);
  const next = completeState(part, state);
  const isNew = (state: Values) => call.type !== 'live_render' && toJson(state) !== toJson(call.state ?? {});
  // The page stays after a redirect to a download, so that answer has the state too.
  const withState = (isShown?: (path: string) => boolean) => {
    const complete = joinState(next, stored, isShown);
    return isNew(complete) ? Object.assign(answer, { state: complete }) : answer;
  };
  if (answer.redirect !== undefined) return withState();
  if (maySkip && !isNew(joinState(next, stored)) && answer.url === undefined) return { ...answer, render: false };

  const formOf = (reader: string) => {
    if (reader !== path || (call.target === undefined && !isKept(answer))) return new URLSearchParams();
    // The next render will not have these values, so the page must keep them.
    keep(answer);
    return sent.form;
  };
  const { view, track } = viewOf(part, call, next);
  const tree = treeOf(call, view, stored, sent, answer, formOf);
  const rendered = await tree.render(part, view);
  if (typeof rendered !== 'string') {
    // The event has succeeded, and leaves a part that is gone, as after a deletion.
    const { effects, response } = answer;
    return pushesOf(answer, NAVIGATE).length > 0 ? { effects, response, render: false } : refusalOf(rendered);
  }
  if (answer.redirect !== undefined) return withState();
  answer.html = wellFormed(rendered);
  const title = typeof part.title === 'function' ? await part.title(view) : part.title;
  if (title !== undefined) answer.title = wellFormed(title);
  // Always, because a deployment can change the list.
  answer.topics = await topicsOf(name, part, { ...view, state: copy(next) });
  if (track !== undefined) answer.track = track;
  return withState((it) => tree.children.has(it));
}

/** Each function gets its own args, so an event can't leave a user in them for `render`. */
function contextOf(call: LiveCall, state: Values): Context {
  const { namespace, people = [], people_count: peopleCount = 0 } = call;
  return { args: copy(call.args ?? {}), state, namespace, people, peopleCount };
}

/** Returns the context of a render, and the topic of `track`. The people of another topic are left out. */
function viewOf(part: Definition, call: LiveCall, state: Values) {
  const view = { ...contextOf(call, copy(state)), ...(part.shared ? {} : { user: call.user, info: call.info }) };
  if (part.track === undefined) return { view };
  const topic = typeof part.track === 'function' ? part.track(copy(view.args), copy(state)) : part.track;
  const track = topic === null && typeof part.track === 'function' ? null : checkTopic(call.name, topic);
  const isSame = track === (call.track ?? track);
  return { view: isSame ? view : { ...view, people: [], peopleCount: 0 }, track };
}

function treeOf(
  call: LiveCall,
  view: Context,
  stored: Stored,
  { csrfToken }: Sent,
  answer: LiveAnswer,
  formOf: (path: string) => URLSearchParams,
  wanted?: string,
): Tree {
  let id: string | undefined;
  const part = { name: call.name, id: () => (id ??= partId(call)), stored };
  return new Tree(part, { ...view, csrfToken, redirect: (to) => redirect(answer, to) }, formOf, wanted);
}

/** Renders the part, and returns the children down to the one at `path`, or else the final answer. */
async function findChildren(part: Definition, call: LiveCall, sent: Sent, path: string) {
  const [own, stored] = splitState(call.state ?? {});
  const { view } = viewOf(part, call, completeState(part, own));
  const answer: LiveAnswer = {};
  const tree = treeOf(call, view, stored, sent, answer, () => new URLSearchParams(), path);
  const rendered = await tree.render(part, view);
  if (typeof rendered !== 'string') return refusalOf(rendered);
  if (answer.redirect !== undefined) return answer;
  if (tree.children.has(path)) return [...tree.children.values()];
  const text = `the part '${call.name}' renders no component '${wellFormed(brief(path))}'`;
  return refuse('unknown_event', `${text}; name an event as in \${me.save}`);
}

const functionOf = (functions: Functions = {}, name: string) =>
  Object.hasOwn(functions, name) ? functions[name] : undefined;

/**
 * Runs the event of the last child, or else of the part, and then the calls of parents. Adds the
 * results to `answer` and `stored`, or returns a refusal.
 */
async function runEvent(
  part: Definition,
  call: LiveCall,
  given: { context: Context; sent: Sent; skipRender: () => void; children: Child[]; stored: Stored },
  answer: LiveAnswer,
) {
  const { context, sent, skipRender, children, stored } = given;
  const target = children.at(-1);
  const actions = { ...actionsOf(call, sent, answer, target?.me.toString()), skipRender };
  const event = (call.event ?? '').slice(target ? target.path.length + 1 : 0);
  const { payload = {} } = call;
  let caller: string | undefined;
  let calls: [string, unknown][] = [[event, isObject(payload) ? payload : { value: payload }]];
  for (const child of [undefined, ...children].reverse()) {
    const owner = child ? `the component '${child.name}'` : `the part '${call.name}'`;
    const { events, methods } = child?.definition ?? part;
    const state = child ? stateOf(child, stored) : context.state;
    const upwards: typeof calls = [];
    const callParent = (name: string, values: unknown = {}) => void upwards.push([name, values]);
    const own = child && { args: child.args, state, me: child.me, callParent };
    for (const [name, payload] of calls) {
      const run = (caller && functionOf(methods, name)) || functionOf(events, name);
      if (!run && !caller) return refuse('unknown_event', `${owner} does not list this event`);
      if (!run) throw misuse(caller!, `calls '${name}', which its parent lacks`, `add it to \`methods\` of ${owner}`);
      const before = toJson(state);
      const result = await run({ ...context, ...actions, ...own, payload } as never);
      if (isRefusal(result)) return refusalOf(result);
      if (!returnsState(result, state, before)) continue;
      const hint = 'change `state` in place, and return nothing';
      throw misuse(`the event '${name}' of ${owner}`, 'has returned a new state', hint);
    }
    if (child) stored[child.path] = changesOf(child, state);
    [caller, calls] = [owner, upwards];
  }
  return undefined;
}

async function topicsOf(name: string, { topics = [] }: Definition, view: Context) {
  const list: unknown = typeof topics === 'function' ? await topics(view.args, view.state, view) : topics;
  const isValid = Array.isArray(list) && list.length <= TOPICS_MAX;
  if (isValid) return list.map((it) => checkTopic(name, it));
  const text = `topics of the part '${name}' must be a list of at most ${TOPICS_MAX} texts`;
  throw new WaxwingError('invalid', text);
}
