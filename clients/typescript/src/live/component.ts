// Components: the children of a part, with their own args, state and events.
//
// Invariant: a page names a child only by its path. The child's definition and args come from a
// render of the part, so a page can neither call a child that it does not have, nor choose its args.
import { toJson, wellFormed } from '../input.js';
import { encode } from '../model.js';
import { checkOptions } from '../options.js';
import { runtime, type Storage } from '../runtime.js';
import { Html, isHtml, piecesOf, type Slot } from './html.js';
import type { ComponentDefinition, LiveAnswer, LiveRender, Me } from './model.js';
import { strict } from './strict.js';
import { toHex } from './uploads.js';
import { checkMembers, checkState, completeState, isObject, isRefusal, misuse, type Values } from './values.js';

/**
 * A reusable child of a part. Insert `editor({ id: card.id, card })` into the `html` of a render,
 * without `await`. `id` is a text or a number. Pass it if one parent shows the component more than
 * once. The option `state` replaces defaults.
 */
export type LiveComponent<State, Args> =
  (args?: Args & { id?: string | number | bigint }, options?: { state?: Partial<State> }) => Html;

/** The changed state of each child, by its path. */
export type Stored = Record<string, Values>;
type Definition = ComponentDefinition<Values, Record<string, unknown>>;
/** What a render receives from its part. */
type Surroundings = Omit<LiveRender<never, never>, 'args' | 'state' | 'form' | 'renderToString'>;

interface Use extends Slot {
  definition: Definition;
  args: Record<string, unknown>;
  id: string;
  defaults: Values;
}

/** A component as its parent has rendered it. */
export interface Child extends Use {
  /** Such as `Editor:7/Picker`. */
  path: string;
  me: Me<string>;
}

/** The member of a part's state that holds `Stored`. */
const STATE_KEY = 'waxwing:components';
/** The nodes refuse longer names. */
const EVENT_BYTES_MAX = 255;
const MEMBERS = ['state', 'events', 'methods', 'render'];
const OF_PARTS = ['url', 'title', 'topics', 'track', 'shared', 'uploads'];

/** A registered symbol, because a program can load both builds of the package. */
const RENDERS = Symbol.for('waxwing.renders');
const renders = ((globalThis as { [RENDERS]?: Storage<{ part?: string }> })[RENDERS] ??= runtime.createStorage());

/**
 * Defines a component: a child of a part, with its own args, state and events. Its args can be any
 * values, because the parent renders again before each event. The part declares `uploads`, topics and
 * `url`, and stores the state that differs from the default. A component adds no element.
 *
 *     const menu = component('Menu', {
 *       state: { isOpen: false },
 *       events: { open: ({ state }) => { state.isOpen = true; } },
 *       render: ({ state, me }) => html`<p id="${me}" phx-click="${me.open}">${state.isOpen}</p>`,
 *     });
 */
export function component<
  State extends object,
  Args extends object = Record<string, unknown>,
  Event extends string = string,
>(name: string, options: ComponentDefinition<State, Args, Event>): LiveComponent<State, Args> {
  const [owner, definition] = [`the component '${String(name)}'`, options as Definition];
  if (typeof name !== 'string' || !/^[A-Za-z_][\w-]{0,63}$/.test(name)) {
    throw misuse(owner, 'has an invalid name', 'use up to 64 of A-Z, a-z, 0-9, _ and -, and begin with a letter');
  }
  const foreign = OF_PARTS.find((it) => Object.hasOwn(definition ?? {}, it));
  if (foreign) throw misuse(owner, `has ${foreign}`, 'move it to the part');
  checkMembers(owner, definition, MEMBERS);
  const slashed = Object.keys(definition.events ?? {}).find((it) => it.includes('/'));
  if (slashed) throw misuse(owner, `has the event '${slashed}'`, 'use a name without /');
  const use = (args: object = {}, options: { state?: object } = {}) => {
    if (!isObject(args)) throw misuse(owner, 'needs an object as its args', 'write editor({ id: 7 }), without a user');
    const { state = {} } = checkOptions('component(args, options)', options, ['state']);
    checkState(owner, definition, state);
    const id = 'id' in args ? idOf(owner, args.id) : '';
    const slot: Use = { name, definition, args, id, defaults: completeState(definition, state) };
    return new Html([slot]);
  };
  return Object.assign(use, { isComponent: true });
}

/** One render of a part, and the children that it has shown. */
export class Tree {
  readonly children = new Map<string, Child>();
  private refusal?: LiveAnswer;

  constructor(
    private readonly part: { name: string; id: () => string; stored: Stored },
    private readonly surroundings: Surroundings,
    /** Returns `form` for the render with this path. The part has the empty path. */
    private readonly formOf: (path: string) => URLSearchParams,
    /** With a path, the render only looks for that child, and leaves the others out. */
    private readonly wanted?: string,
  ) {}

  /** Returns the HTML of the part, or the first refusal. */
  async render(
    definition: { render: (context: LiveRender<Values, Values>) => unknown },
    own: { args: Values; state: Values },
  ): Promise<string | LiveAnswer> {
    const running: { part?: string } = { part: this.part.name };
    const run = () => this.run('', `the part '${this.part.name}'`, definition, own);
    try {
      const text = await (renders ? renders.run(running, run) : run());
      return this.refusal ?? text;
    } finally {
      // A timer that the render has started keeps this object.
      running.part = undefined;
    }
  }

  private async run(path: string, owner: string, definition: { render: (context: never) => unknown }, own: object) {
    let hasRedirected = false;
    const context = {
      ...this.surroundings,
      ...own,
      redirect: (to: string) => {
        this.surroundings.redirect(to);
        hasRedirected = true;
      },
    };
    // A render that copies its context for a template engine has not read the form.
    Object.defineProperties(context, {
      form: { get: () => this.formOf(path) },
      renderToString: { value: (markup: Html) => this.fill(path, markup) },
    });
    const rendered = await definition.render(context as never);
    if (isRefusal(rendered)) this.refusal ??= rendered;
    else if (typeof rendered === 'string' || isHtml(rendered)) return this.fill(path, rendered);
    else if (!hasRedirected) {
      throw misuse(`render of ${owner}`, 'has returned no HTML', 'return html`…`, or a text from a template engine');
    }
    return '';
  }

  private async fill(parent: string, markup: Html | string): Promise<string> {
    const pieces = isHtml(markup) ? piecesOf(markup) : [markup];
    const texts = pieces.map(async (it) => (typeof it === 'string' ? it : this.add(parent, it as Use)));
    return (await Promise.all(texts)).join('');
  }

  private async add(parent: string, use: Use): Promise<string> {
    const { name, id, args, definition } = use;
    const step = id ? `${name}:${escapeId(id)}` : name;
    const path = parent ? `${parent}/${step}` : step;
    if (this.wanted !== undefined && !`${this.wanted}/`.startsWith(`${path}/`)) return '';
    if (this.children.has(path)) {
      const hint = 'give each its own id, such as { id: card.id }';
      throw misuse(`'${parent || this.part.name}'`, `renders ${step} twice`, hint);
    }
    const child = { ...use, path, me: meOf(use, path, this.part.id()) };
    this.children.set(path, child);
    const own = { args, state: stateOf(child, this.part.stored), me: child.me };
    return this.run(path, `the component '${name}'`, definition, own);
  }
}

/** Throws if a part is rendering. The inner part would lose its state at each render. */
export function checkNotNested(name: string): void {
  const outer = renders?.getStore()?.part;
  if (outer === undefined) return;
  const hint = `use components: define it with component('${name}', …), and insert it without await`;
  throw misuse(`the part '${name}'`, `is inside the part '${outer}'`, hint);
}

export const stateOf = ({ defaults, path }: Child, stored: Stored) =>
  completeState({ state: defaults }, Object.hasOwn(stored, path) ? stored[path]! : {});

/** Returns the members of a child's state that differ from its defaults. */
export function changesOf({ name, defaults }: Child, state: Values): Values {
  checkState(`the component '${name}'`, { state: defaults }, state);
  const all = Object.entries(completeState({ state: defaults }, state));
  return Object.fromEntries(all.filter(([member, it]) => toJson(it) !== toJson(defaults[member])));
}

/** Splits the state of a call into that of the part, and that of its children. */
export function splitState(state: object): [Values, Stored] {
  const { [STATE_KEY]: stored = {}, ...own } = state as Values;
  return [own, { ...(stored as Stored) }];
}

/** Undoes `splitState`. The order is fixed, because only equal JSON shares a render. */
export function joinState(own: Values, stored: Stored, isShown: (path: string) => boolean = () => true): Values {
  const paths = Object.keys(stored).filter((it) => isShown(it) && Object.keys(stored[it]!).length > 0);
  if (paths.length === 0) return own;
  return { ...own, [STATE_KEY]: Object.fromEntries(paths.sort().map((it) => [it, stored[it]!])) };
}

function idOf(owner: string, id: unknown): string {
  const isValid = typeof id === 'string' ? id !== '' : typeof id === 'bigint' || Number.isSafeInteger(id);
  if (isValid) return wellFormed(String(id));
  throw misuse(owner, 'has an invalid id', 'pass a text that is not empty, or an integer, such as { id: card.id }');
}

/** Leaves only the unreserved characters of RFC 3986, as the package for Python does. */
function escapeId(id: string): string {
  return encodeURIComponent(id).replace(/[!'()*]/g, (it) => `%${it.charCodeAt(0).toString(16).toUpperCase()}`);
}

function meOf({ name, id, definition }: Use, path: string, partId: string): Me<string> {
  const owner = `the component '${name}'`;
  const digest = toHex(runtime.hmacSha256(encode(partId), encode(path)).subarray(0, 4));
  const text = [name, id.replace(/[^\w-]/g, ''), digest].filter(Boolean).join('-');
  const events = Object.keys(definition.events ?? {}).map((it) => [it, `${path}/${it}`] as const);
  if (events.some(([, it]) => runtime.byteLength(it) > EVENT_BYTES_MAX)) {
    const hint = 'use shorter ids, or nest fewer components';
    throw misuse(owner, `has an event whose name has more than ${EVENT_BYTES_MAX} bytes`, hint);
  }
  const me = { ...Object.fromEntries(events), toString: () => text } as Me<string>;
  return strict(me, (event) => misuse(owner, `has no event '${event}'`, 'add it to `events`'));
}
