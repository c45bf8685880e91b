// Holds the user's actions while their part joins, or waits for the answer to a new address.
//
// Invariants:
//
// - An action has the values that the page had when the user acted.
// - Actions leave in their order. Each ends once: with an answer, or with an error.
import { stringify } from '../src/browser/serializer.js';
import { hiddenIn, isId } from './fields.js';
import { storeError } from './notices.js';
import { automatic, isJoined, onPhx, rootOf, SHOWN_QUERY, type Payload } from './page.js';
import type { Failure } from './report.js';

/** Users are promised a result or an error within 15 s, and a node answers within 14 s. */
export const ANSWER_MS = 14_700;
const WAIT_MS = 8000;
/** A user who acts this soon after a link means the page of that link. */
const BRIEF_MS = 1000;
const ACTIONS_MAX = 200;

const NOT_CONNECTED = { reason: 'not_connected' };
const PAGE_CHANGED = { reason: 'page_changed', message: 'The page has changed. Check it, and try again.' };

/** The form or other element of each event. */
const sources = new WeakMap<Payload, Element>();
/** The waiting actions of all parts. */
const unsent = new Set<Action>();

export function startWaiting(): void {
  addEventListener('pagehide', () => [...unsent].some((it) => it.isAwaited) && storeError(NOT_CONNECTED.reason));
  onPhx<{ payload?: Payload }>('push', ({ payload }, { target }) => {
    if (payload && (!sources.has(payload) || target instanceof HTMLFormElement)) {
      sources.set(payload, target as Element);
    }
  });
}

/** An event or an address. LiveView takes it for a push of phoenix.js. */
export class Action {
  readonly since = performance.now();
  readonly source: Element | undefined;
  /** What the user has seen: the part's query, and the ids of the source and around it. */
  query: string | null;
  readonly ids: string[] = [];
  /** Only a form's hidden id is sure to do so. `phx-value-id` can be a choice for the open record. */
  readonly namesRecord: boolean;
  hasMissedJoin = false;
  timer: number | undefined;
  private readonly callbacks: [string, (response: object) => void][] = [];

  constructor(
    readonly event: string,
    readonly payload: Payload,
    readonly root: HTMLElement,
  ) {
    this.source = sources.get(payload);
    const form = this.source instanceof HTMLFormElement && this.source;
    this.namesRecord = form && hiddenIn(form).some((it) => isId(it) && it.value !== '');
    this.query = root.getAttribute(SHOWN_QUERY);
    for (let it = this.source ?? null; it && rootOf(it); it = it.parentElement) {
      const id = it.getAttribute('id');
      if (id) this.ids.push(id);
    }
  }

  get isAddress(): boolean {
    return this.event === 'live_patch';
  }

  get isChange(): boolean {
    return this.payload.meta?._target !== undefined;
  }

  /** Whether the user waits for the outcome, also after the action's part has left the page. */
  get isAwaited(): boolean {
    return !this.isAddress && !this.isChange && !automatic.has(this.payload);
  }

  /** The text of a form stays in the page, so its change waits through any outage. */
  get isPatient(): boolean {
    return this.isChange && this.source?.getAttribute('phx-auto-recover') !== 'ignore';
  }

  /** The time that is left of `ms`. */
  left(ms: number): number {
    return this.isPatient ? ms : ms - (performance.now() - this.since);
  }

  /** Whether the action could reach another record than the user has seen. */
  get isOutdated(): boolean {
    if (this.isAddress) return false;
    if (this.ids.some((id) => !document.getElementById(id))) return true;
    return !this.namesRecord && this.query !== this.root.getAttribute(SHOWN_QUERY);
  }

  /** Whether this is a later change of the same field. It then has all values. */
  replaces({ payload, source }: Action): boolean {
    const { event, meta } = this.payload;
    const isSame = event === payload.event && stringify(meta) === stringify(payload.meta);
    return this.isChange && isSame && this.source === source;
  }

  receive(status: string, callback: (response: never) => void): this {
    this.callbacks.push([status, callback as (response: object) => void]);
    return this;
  }

  trigger(status: string, response: object): void {
    for (const [name, callback] of this.callbacks) if (name === status) callback(response);
  }
}

interface Outlet {
  send(action: Action): void;
  /** Ends an action that was not sent. Without a failure, a later one has replaced it. */
  drop(action: Action, failure?: Failure): void;
}

export class Queue {
  private readonly actions: Action[] = [];
  /** The sent action whose answer the others wait for. */
  private ahead: Action | undefined;

  constructor(private readonly outlet: Outlet) {}

  add(action: Action): void {
    const last = this.actions.at(-1);
    if (!last && !this.ahead && isJoined(action.root)) {
      if (action.isAddress) this.ahead = action;
      return this.outlet.send(action);
    }
    if (last && action.replaces(last)) this.remove(last);
    this.actions.push(action);
    this.wait(action, this.actions.length > ACTIONS_MAX);
  }

  /** Takes back an address whose answer is lost. It does no harm twice. */
  putBack(action: Action): void {
    this.ahead = undefined;
    this.actions.unshift(action);
    this.wait(action);
    action.hasMissedJoin = true;
  }

  /** Call this before LiveView receives the answer. */
  onEnded(action: Action, outcome: 'failed' | 'same state' | 'new state'): void {
    if (this.ahead !== action) return;
    const isBrief = !action.hasMissedJoin && performance.now() < action.since + BRIEF_MS;
    for (const later of outcome === 'failed' ? [] : this.actions) {
      // The keys in a search field change the query one after the other.
      const isSameSource = later.source !== undefined && later.source === action.source;
      const isHarmless = isBrief || isSameSource || outcome === 'same state';
      if (isHarmless && later.query === action.query) later.query = action.root.getAttribute(SHOWN_QUERY);
    }
    this.resume(action);
  }

  /** Sends the next action when LiveView has applied all HTML. */
  resume(ended?: Action): void {
    queueMicrotask(() => window.liveSocket?.requestDOMUpdate(() => {
      if (this.ahead === ended) this.ahead = undefined;
      for (let next; !this.ahead && (next = this.actions[0]) && isJoined(next.root); ) {
        if (next.isOutdated) {
          this.remove(next, PAGE_CHANGED);
        } else {
          this.take(next);
          this.outlet.send((this.ahead = next));
        }
      }
    }));
  }

  clear(): void {
    for (const action of [...this.actions]) this.remove(action, NOT_CONNECTED);
  }

  private wait(action: Action, isFull = false): void {
    unsent.add(action);
    action.hasMissedJoin = !isJoined(action.root);
    if (action.isPatient && !isFull) return;
    action.timer = setTimeout(() => this.remove(action, NOT_CONNECTED), isFull ? 0 : action.left(WAIT_MS));
  }

  private take(action: Action): void {
    clearTimeout(action.timer);
    unsent.delete(action);
    this.actions.splice(this.actions.indexOf(action), 1);
  }

  private remove(action: Action, failure?: Failure): void {
    this.take(action);
    this.outlet.drop(action, failure);
  }
}
