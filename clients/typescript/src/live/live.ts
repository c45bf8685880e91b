// Parts of live pages: their first HTML with its token, and the routes for nodes and uploads.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { findApp, SET_APP, type App, type AppOptions } from '../app.js';
import { callNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import { matches } from '../glob.js';
import { readSecret, refuse, type Decide } from '../http/calls.js';
import { bodyOf, chunksOf, expressHandler, handler } from '../http/handler.js';
import { Routes } from '../http/routes.js';
import { token, TokenTooLongError } from '../http/token.js';
import { checkNames, TOKEN_LENGTH_MAX, toJson, wellFormed } from '../input.js';
import { checkOptions, warnOnce } from '../options.js';
import { runtime } from '../runtime.js';
import type { StateCall } from '../state.js';
import type { Stateful } from '../stateful/stateful.js';
import { answerCall, CSRF_PLACEHOLDER, partId, type Definition } from './answers.js';
import { checkNotNested } from './component.js';
import { encryptState } from './first-state.js';
import { html, rawHtml, type Html } from './html.js';
import { LOADER } from './loader.js';
import { guardForms } from './markup.js';
import type { LiveCall, LiveDefinition, LiveOptions, LiveUser } from './model.js';
import { TestPage } from './testing.js';
import { receiveUpload } from './upload-route.js';
import { limitsOf, ticketOf, uploadSettings, type Uploads } from './uploads.js';
import { accepted, checkMembers, checkState, completeState, copy, isObject, type Values } from './values.js';

/**
 * A part of a live page. `await part(user, args, options)` returns its first `Html`, with a token
 * for this user. So check in the view that the user may see the part.
 */
export interface LivePart<State, Args> {
  (user?: LiveUser, args?: Args, options?: LiveOptions<State>): Promise<Html>;
  /** Opens the part for a test. It needs no nodes and no `WAXWING_APP`. */
  test(user?: LiveUser, args?: Args, options?: LiveOptions<State>): Promise<TestPage<State>>;
  /** @internal */
  readonly definition: Definition;
}

/** A route for Express and `node:http`, and for frameworks with the Fetch API. */
export interface LiveHandler {
  (request: IncomingMessage, response: ServerResponse, next?: Next): void;
  (request: Request): Promise<Response>;
}

type AnyPart = Pick<LivePart<never, never>, 'definition'>;
type AnyStateful = Pick<Stateful<never>, 'pattern' | 'answer'>;
type Next = (error: unknown) => void;

const MEMBERS = [
  'state', 'events', 'methods', 'url', 'render', 'title', 'topics', 'track', 'shared', 'element', 'uploads',
];
const OPTIONS = ['namespace', 'info', 'state', 'query', 'expires', 'csrfToken', 'app'] as const;
/** Elements that can't contain the HTML of a part. */
const NO_ROOT =
  /^(area|base|br|col|embed|hr|img|input|link|meta|source|track|wbr|script|style|template|textarea|form)$/;

/**
 * Defines a part of a live page. Pass it to `liveHandler`, and call it in a view.
 *
 *     const counter = live('counter', {
 *       state: { count: 0 },
 *       events: { add: ({ state }) => { state.count += 1; } },
 *       render: ({ state }) => html`<button phx-click="add">${state.count}</button>`,
 *     });
 */
export function live<State extends object, Args extends object = Record<string, string | number>>(
  name: string,
  options: LiveDefinition<State, Args>,
): LivePart<State, Args> {
  const definition = checkDefinition(name, options as unknown as Definition);
  const fields = limitsOf(name, definition.uploads);
  const first = async (user?: LiveUser, args?: Args, options: LiveOptions<State> = {}) => {
    const app = requireApp(options);
    const { call, answer } = await begin(name, definition, user, args, options);
    const id = partId(call);
    const { shared, url, uploads, element = 'div' } = definition;
    const state = await encryptState(readSecret(app.handlerSecret), call.state);
    const claim = { name, args: call.args, state, topics: answer.topics, track: answer.track ?? undefined };
    const signed = sign(app, id, call, copy({ ...claim, shared }), options.expires);
    const content = guardForms(answer.html ?? '');
    const { csrfToken } = options;
    if (!csrfToken && content.includes(CSRF_PLACEHOLDER)) {
      warnOnce(`the part '${name}' renders csrfToken; write part(user, args, { csrfToken })`);
    }
    const ticket = uploads && ticketOf(app.tokenSecret, call, fields, options.expires);
    const attributes = [
      // Parts with this attribute follow the address.
      url && ' data-phx-main',
      csrfToken && html` data-waxwing-csrf="${csrfToken}"`,
      ticket && html` data-waxwing-uploads="${toJson({ url: uploadSettings().url, ticket, fields })}"`,
    ];
    const start = html`<${element} id="${id}" data-phx-session="${signed}"${attributes}>`;
    return html`${start}${rawHtml(content)}</${element}>`;
  };
  // It throws at once, because a render that has forgotten `await` would leave a rejection unhandled.
  const part: typeof first = (...args) => {
    checkNotNested(name);
    return first(...args);
  };
  const test = async (user?: LiveUser, args?: Args, options: LiveOptions<State> = {}) => {
    const { call, answer } = await begin(name, definition, user, args, options);
    return new TestPage<State>(definition, call, answer, options.query);
  };
  return Object.assign(Object.defineProperty(part, 'name', { value: name }), { test, definition });
}

/**
 * Returns the tags that load the script of live pages from the nodes. Put them into your layout, with
 * the `nonce` of your content security policy if you have one. An inline script shows a notice and
 * tries again while the nodes are down, unless `retry` is false.
 */
export function liveScript(options: AppOptions & { nonce?: string; retry?: boolean } = {}): Html {
  // An application may pass the options of its parts.
  checkOptions<LiveOptions<object> & typeof options>('liveScript(options)', options, ['nonce', 'retry', ...OPTIONS]);
  const nonce = options.nonce && html` nonce="${options.nonce}"`;
  const loader = options.retry !== false && html`<script${nonce}>${rawHtml(LOADER)}</script>`;
  return html`${loader}<script defer src="${requireApp(options).pages[0]}/v1/live.js"${nonce}></script>`;
}

/**
 * Returns the route that nodes call. It takes parts, topics with state, optionally `Routes` for the
 * other calls, and optionally `{ app }`. It checks the signature of the bytes, so put it before
 * `express.json()`.
 *
 *     app.post('/waxwing', liveHandler(counter, dashboard, routes));
 *     export const POST = liveHandler(counter);
 */
export function liveHandler(
  ...parts: (AnyPart | AnyStateful | Routes | Decide | AppOptions)[]
): LiveHandler {
  const definitions = new Map<string, Definition>();
  const topics: AnyStateful[] = [];
  let others: Routes | Decide | undefined;
  let options: AppOptions = {};
  for (const item of parts) {
    if (typeof item === 'function' && 'definition' in item) {
      if (definitions.has(item.name)) {
        throw new WaxwingError('invalid', `two parts have the name '${item.name}'`, 'rename one');
      }
      definitions.set(item.name, item.definition as Definition);
    } else if (typeof item === 'function' && 'isComponent' in item) {
      throw new WaxwingError('invalid', 'liveHandler takes no component', 'pass only the part that renders it');
    } else if (isObject(item) && 'pattern' in item && 'answer' in item && !('decide' in item)) {
      topics.push(item as unknown as AnyStateful);
    } else if (!others && (typeof item === 'function' || (isObject(item) && 'decide' in item))) {
      others = item as Routes | Decide;
    } else if (isObject(item) && Object.keys(item).every((name) => name === 'app')) {
      options = item;
    } else {
      const text = 'liveHandler takes results of live() and stateful(), and at most one Routes';
      throw new WaxwingError('invalid', text, 'write liveHandler(counter, board, routes)');
    }
  }
  const routes = others ?? new Routes();
  const decide: Decide = (call) => {
    if (!call.type.startsWith('live_')) {
      // The first pattern that matches decides.
      const topic = topics.find((it) => matches(it.pattern, call.topic ?? ''));
      const answer = topic?.answer(call as StateCall);
      if (answer) return answer as ReturnType<Decide>;
      return typeof routes === 'function' ? routes(call) : routes.decide(call);
    }
    const liveCall = call as unknown as LiveCall;
    const definition = definitions.get(liveCall.name);
    if (!definition) return refuse('unknown_part', `pass the part '${liveCall.name}' to liveHandler`);
    const answer = answerCall(definition, liveCall, { uploads: () => uploadsOf(options) });
    const isShown = liveCall.type === 'live_event' && runtime.variable('NODE_ENV') === 'development';
    return isShown ? answer.catch(showException) : answer;
  };
  // The secret is read at the first request, because a build of Next.js imports routes without it.
  return routeOf(
    (request) => handler(decide, options)(request),
    (...args) => expressHandler(decide, options)(...args),
  );
}

function showException(error: unknown) {
  console.error('waxwing: the handler has failed:', error);
  return refuse('exception', wellFormed(String(error).slice(0, 500)));
}

/**
 * Returns the route to which pages post files. The part's ticket authorizes a request, so put the
 * route before body parsers, the login and the check of CSRF tokens.
 *
 *     app.post('/waxwing/upload', uploadHandler());
 */
export function uploadHandler(options: AppOptions = {}): LiveHandler {
  checkOptions('uploadHandler(options)', options, ['app']);
  const headers = { 'content-type': 'application/json' };
  const queryOf = (url = '') => new URLSearchParams(url.replace(/^[^?]*/, ''));
  return routeOf(
    async (request) => {
      const header = (name: string) => request.headers.get(name) ?? '';
      const result = await receiveUpload(uploadsOf(options), queryOf(request.url), header, chunksOf(request));
      return new Response(toJson(result.body), { status: result.status, headers });
    },
    (request, response, next) => {
      const header = (name: string) => String(request.headers[name] ?? '');
      receiveUpload(uploadsOf(options), queryOf(request.url), header, bodyOf(request))
        // A browser reads a refusal only after it has sent the complete file.
        .finally(() => request.resume())
        .then(({ status, body }) => response.writeHead(status, headers).end(toJson(body)))
        .catch(next);
    },
  );
}

function uploadsOf(options: AppOptions): Uploads {
  return { secret: requireApp(options).tokenSecret, storage: uploadSettings().storage };
}

function routeOf(
  forFetch: (request: Request) => Promise<Response>,
  forNode: (request: IncomingMessage, response: ServerResponse, next: Next) => void,
): LiveHandler {
  const route = (request: IncomingMessage | Request, response?: ServerResponse, next?: Next) => {
    if (typeof response?.writeHead !== 'function') return forFetch(request as Request);
    next ??= (error) => {
      console.error('waxwing: the handler has failed:', error);
      response.writeHead(500).end();
    };
    try {
      forNode(request as IncomingMessage, response, next);
    } catch (error) {
      next(error);
    }
  };
  return route as LiveHandler;
}

function checkDefinition(name: string, definition: Definition): Definition {
  const fail = (text: string, hint: string) => {
    throw new WaxwingError('invalid', `the part '${String(name)}' ${text}`, hint);
  };
  if (typeof name !== 'string' || !/^[\w-]{1,64}$/.test(name)) {
    fail('has an invalid name', 'use 1 to 64 of A-Z, a-z, 0-9, _ and -');
  }
  checkMembers(`the part '${name}'`, definition, MEMBERS);
  const { shared = false, element = 'div', uploads = {} } = definition;
  if (typeof shared !== 'boolean') fail('has an invalid `shared`', 'write true or false');
  if (typeof element !== 'string' || !/^[a-z][a-z\d-]*$/.test(element) || NO_ROOT.test(element)) {
    fail('has an invalid `element`', "name one that contains other elements, such as 'tr', but no form");
  }
  if (!isObject(uploads)) fail('has invalid `uploads`', 'write uploads: { receipt: {} }');
  return definition;
}

/** Computes the first state and HTML, as if the page had followed a patch link. */
async function begin(
  name: string,
  definition: Definition,
  user: LiveUser,
  args: object = {},
  options: LiveOptions<object>,
) {
  checkOptions('part(user, args, options)', options, OPTIONS);
  const { namespace = callNamespace(), info, state = {}, query } = options;
  const fail = (text: string, hint: string) => {
    throw new WaxwingError('invalid', `the part '${name}' ${text}`, hint);
  };
  const sub = user === undefined || user === null ? undefined : String(user);
  if (sub !== undefined && !(typeof user === 'string' ? user : Number.isSafeInteger(user))) {
    fail("needs the user's id as its first argument", 'pass a text, an integer or undefined');
  }
  checkNames(sub ?? '');
  if (!isObject(args)) fail('needs an object as its args', 'write part(user, { team: 7 })');
  for (const arg of Object.keys(args).filter((it) => /csrf/i.test(it))) {
    warnOnce(`the page reloads when the arg '${arg}' of the part '${name}' changes; use the option csrfToken`);
  }
  if (definition.url && query === undefined) {
    fail('has `url`, and needs the query', 'write part(user, args, { query: req.query })');
  }
  checkState(`the part '${name}'`, definition, state);
  const first = { name, namespace, user: sub, info, args, state: completeState(definition, state) };
  const call = copy<FirstCall>(first);
  // With the real token, a form works before the script has loaded.
  const csrfToken = definition.shared ? undefined : options.csrfToken;
  const result = await answerCall(definition, { ...call, type: 'live_url', query }, { csrfToken });
  const answer = accepted(name, result);
  return { call: { ...call, state: answer.state ?? call.state }, answer };
}

type FirstCall = Omit<LiveCall, 'type'> & { args: Values; state: Values };

function sign(app: App, id: string, call: FirstCall, claim: Values, expires?: number): string {
  const { user, info, namespace, name } = call;
  const issuer = { issuer: app.name, secret: app.tokenSecret };
  const rights = { subscribe: `lv:${id}`, claims: { live: claim } };
  try {
    return token({ ...issuer, ...rights, user, info, namespace, expires });
  } catch (error) {
    if (!(error instanceof TokenTooLongError)) throw error;
    const text = `the token of the part '${name}' has more than ${TOKEN_LENGTH_MAX} bytes`;
    throw new WaxwingError('invalid', text, 'keep ids in args and state, and load data in render');
  }
}

function requireApp({ app }: AppOptions): App {
  const found = findApp(app);
  if (found) return found;
  throw new WaxwingError('invalid', 'live pages need WAXWING_APP, which is not set', SET_APP);
}
