// The types of live pages: what an application writes, and the calls and answers of the nodes.
import type { AppOptions } from '../app.js';
import type { Answer } from '../http/calls.js';
import type { Json } from '../model.js';
import type { Html } from './html.js';

/** The id of a user, or nothing for a visitor who is not logged in. */
export type LiveUser = string | number | null | undefined;

/** A query, or the fields of a form: `req.query`, `url.searchParams` or `'?a=1'`. */
export type LiveFields = string | URLSearchParams | Record<string, unknown>;

/** A user who is online. */
export interface LivePerson {
  key: string;
  info?: Json;
}

/** What each function of a part receives. */
export interface LiveContext<State, Args> {
  /** The values that the view has fixed. Users can read them. */
  args: Args;
  /** Users can't read it, but can return to an earlier one. Only events and `url` change it. */
  state: State;
  /** The tenant. The first HTML has it only if the view names it. */
  namespace?: string;
  /** `render`, `title` and `topics` of a shared part receive neither `user` nor `info`. */
  user?: string;
  info?: Json;
  /** The first 100 users in the topic of `track`. The list is empty for the first HTML. */
  people: LivePerson[];
  peopleCount: number;
}

/** What `render` receives. */
export interface LiveRender<State, Args> extends LiveContext<State, Args> {
  /** Makes the browser load an address. The first HTML is then empty. */
  redirect: (to: string) => void;
  /** The fields of a change, or of a submit with `keepForm()`. Only the event's owner sees them, in that render. */
  readonly form: URLSearchParams;
  /** The value for a hidden input. When the page posts the form, it sends the option `csrfToken`. */
  csrfToken: string;
  /** `await renderToString(editor({ id }))` returns the HTML of components, for a template engine. */
  renderToString: (markup: Html) => Promise<string>;
}

/** The limits of one file input. */
export interface UploadLimits {
  /** Bytes of each file. Default: 10,000,000. */
  maxSize?: number;
  /** From 1 to 100. Default: 1. */
  maxFiles?: number;
  /** Such as `application/pdf`. `image/*` means PNG, JPEG, GIF and WebP. Default: any type. */
  types?: readonly string[];
}

/** An uploaded file. Copy its bytes in the event, because a successful submit deletes it. */
export interface LiveFile {
  name: string;
  /** The browser's claim. The route checks the first bytes of PNG, JPEG, GIF, WebP and PDF. */
  type: string;
  size: number;
  bytes(): Promise<Uint8Array>;
}

/** Keeps files between their upload and their event. */
export interface UploadStorage {
  /** Stores all chunks. It must fail if reading them fails. */
  put(key: string, chunks: AsyncIterable<Uint8Array>): Promise<unknown>;
  /** Returns the bytes of a file. */
  get(key: string): Promise<Uint8Array>;
  /** Deletes a file if it exists. */
  delete(key: string): Promise<unknown>;
  /** Returns all keys that begin with the prefix, which ends with `/`. */
  list(prefix: string): Promise<string[]>;
}

/** What the function of an event receives. The page can send any values, so check them. */
export interface LiveEvent<State, Args> extends Omit<LiveRender<State, Args>, 'renderToString'> {
  /** The attributes `phx-value-*`, or the object of a hook. A hook's other JSON is in `value`. */
  payload: Record<string, Json | undefined>;
  /** The fields of the form. It is empty for other events. */
  form: URLSearchParams;
  /** The query of the page's address. */
  query: URLSearchParams;
  /** The names of the fields that the user has not touched. */
  unused: string[];
  /** The names of the fields that the user has touched, including boxes that are not checked. */
  used: string[];
  /** A list for each field in `uploads`. Only a submit has files. */
  files: Record<string, LiveFile[]>;
  /** The name of the field that has changed. A submit has none. */
  target?: string;
  /** `publish(topic)` renders all parts of the tenant again that have this topic. */
  publish: (topic: string, event?: string, payload?: Json) => void;
  /** `push(event, payload)` calls `handleEvent` of the hooks in this page. */
  push: (event: string, payload?: Json) => void;
  /** `reply(object)` answers the hook that has sent the event. */
  reply: (response: Record<string, Json>) => void;
  /**
   * `patch(query)` replaces the query of the page's address, and calls `url` with it.
   * `patch(query, { replace: true })` adds no entry to the browser's history.
   * With `merge: true`, it changes only the given names, and `null` removes one.
   */
  patch: (query: LiveFields, options?: { replace?: boolean; merge?: boolean }) => void;
  /** `navigate(path, { replace })` goes to a path of this site, as a link does. Turbo or htmx can keep parts. */
  navigate: (to: string, options?: { replace?: boolean }) => void;
  /** `keepForm()` keeps what the user has typed and uploaded. Call it when you check or reject a form. */
  keepForm: () => void;
  /** `resetForm(id)` shows a form's rendered values. Default: the event's form, or else all in the part or in `me`. */
  resetForm: (id?: string) => void;
  /** `closeDialog(id)` closes a `dialog` or `details`. */
  closeDialog: (id: string) => void;
  /** `flash(text, kind)` shows a notice once, also after a redirect. The default kind is `info`. */
  flash: (text: string, kind?: 'info' | 'success' | 'error') => void;
  /** `uploadError(field, text)` shows an error beside a file input, and keeps the form. */
  uploadError: (field: string, text: string) => void;
  /** `skipRender()` keeps the HTML, as after `putRow`. A new state or address still causes a render. */
  skipRender: () => void;
}

/** The definition of a part. `render`, `url` and events can return `refuse(reason)`. */
export interface LiveDefinition<State, Args> {
  /** All names of the state, with their defaults. The values must be JSON. */
  state?: State;
  /** The only functions that pages can call. They change `state` in place. */
  events?: Record<string, (event: LiveEvent<State, Args>) => unknown>;
  /** Functions like events that only components can call, with `callParent`. */
  methods?: Record<string, (event: LiveEvent<State, Args>) => unknown>;
  /** Sets the state from `query`: for the first HTML, after a patch link, and after going back. */
  url?: (context: LiveContext<State, Args> & { query: URLSearchParams }) => unknown;
  /** Returns `Html`, or the text from a template engine. A plain string is not escaped. */
  render: (context: LiveRender<State, Args>) => Rendered | Promise<Rendered>;
  /** The title of the page. */
  title?: string | ((context: LiveContext<State, Args>) => string | Promise<string>);
  /** A list, or `(args, state, context) => list`, also async. A message in one of these topics renders the part. */
  topics?: Topics | ((args: Args, state: State, context: LiveContext<State, Args>) => Topics | Promise<Topics>);
  /** A topic, or `(args, state) => topic`, in which the user is listed as online. The function may return `null`. */
  track?: string | ((args: Args, state: State) => string | null);
  /** Renders without a user, and once for all viewers with equal args and state. */
  shared?: boolean;
  /** The element around the rendered HTML, such as `tr`. Default: `div`. */
  element?: string;
  /** The names of the file inputs, with their limits. They need the route `uploadHandler()`. */
  uploads?: Record<string, UploadLimits>;
}

type Rendered = Html | string | Answer | void;
type Topics = readonly string[];

/** In a component, `${me}` is an id that is unique in the page and valid in CSS. `me.save` names the event `save`. */
export type Me<Event extends string> = Readonly<Record<Event, string>> & { toString(): string };

/** What the function of a component's event receives. */
export interface ComponentEvent<State, Args, Event extends string = string> extends LiveEvent<State, Args> {
  me: Me<Event>;
  /**
   * `callParent(name, payload)` runs a function of the parent's `methods` or `events` after this event,
   * in the same request. If that function refuses, no state changes.
   */
  callParent: (name: string, payload?: Record<string, Json>) => void;
}

/** The definition of a component. Its members are those of a part, and also receive `me`. */
export interface ComponentDefinition<State, Args, Event extends string = string> {
  state?: State;
  events?: Record<Event, (event: ComponentEvent<State, Args>) => unknown>;
  methods?: Record<string, (event: ComponentEvent<State, Args>) => unknown>;
  render: (context: LiveRender<State, Args> & { me: Me<Event> }) => Rendered | Promise<Rendered>;
}

/** What a view passes to a part, besides the user and the args. */
export interface LiveOptions<State> extends AppOptions {
  /** The tenant. */
  namespace?: string;
  /** What others see of the user in `people`, such as a name. */
  info?: Json;
  /** Replaces defaults of the state. */
  state?: Partial<State>;
  /** The query of the request. A part with `url` requires it. */
  query?: LiveFields;
  /** Seconds until the token expires. Default: 3600. */
  expires?: number;
  /** The session's token against forged requests, for ordinary forms in the part. */
  csrfToken?: string;
}

/** What a part answers to a node. */
export interface LiveAnswer extends Answer {
  html?: string;
  state?: Record<string, Json>;
  topics?: string[];
  /** The topic that lists the user as online. */
  track?: string | null;
  title?: string;
  /** The new query. */
  url?: string;
  replace?: boolean;
  /** The part keeps its HTML. */
  render?: false;
  redirect?: string;
}

/** A call of a node, as docs/reference/live-calls.md describes it. */
export interface LiveCall {
  type: 'live_render' | 'live_event' | 'live_url';
  name: string;
  args?: object;
  state?: object;
  namespace?: string;
  user?: string;
  info?: Json;
  people?: LivePerson[];
  people_count?: number;
  /** The topic of `people`. */
  track?: string;
  event?: string;
  payload?: Json;
  form?: LiveFields;
  unused?: string[];
  used?: string[];
  may_skip_render?: boolean;
  target?: string;
  query?: LiveFields;
}
