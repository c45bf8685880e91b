// What the features of the script share: the moments in the life of a part, and LiveView's views.
import { DOMPatch, type LiveSocketOptions } from 'phoenix_live_view';
import type { Failure } from './report.js';

declare module 'phoenix_live_view' {
  /** scripts/bundle.mjs adds this export. */
  export const DOMPatch: new (...args: unknown[]) => object;
}

/** The members of LiveView's view that the script uses. */
export interface View {
  readonly el: HTMLElement;
  readonly channel: { canPush(): boolean };
  isConnected(): boolean;
  isJoinPending(): boolean;
  dropPendingRefs(): void;
  putRef(elements: { el: Element; loading: boolean; lock: boolean }[], event: null, type: string): [ref: number];
  undoRefs(ref: number, ...rest: unknown[]): void;
  undoElRef(element: Element, ref: number, event: string): void;
  performPatch(patch: object, pruneComponents: boolean): void;
  pushFormRecovery(copy: HTMLFormElement, form: HTMLFormElement, html: Node, done: () => void): void;
  pushWithReply(lock: (() => unknown) | null, event: string, payload: object): Promise<{ resp?: object }>;
}

interface Detail extends Failure {
  form?: string | null;
  query?: Record<string, string[]>;
  to?: string;
  replace?: boolean;
}

/** An event for the page. LiveView dispatches it on `window`, with the prefix `phx:`. */
export type Effect = [name: string, detail: Detail, precedesPatch?: true];

export interface Answer {
  diff?: { e?: Effect[] };
  redirect?: object;
  live_patch?: { to: string; kind: 'push' | 'replace' };
}

export interface Payload {
  type?: string;
  event?: string;
  value?: unknown;
  url?: string;
  meta?: { _target?: string };
}

interface Moments {
  /** A part's element is new in the page. It `follows` the address if its HTML requests that. */
  entered: (root: HTMLElement, facts: { follows: boolean; isRestored: boolean }) => void;
  left: (root: HTMLElement) => void;
  /** This part is the main one, perhaps as before. */
  main: (root: HTMLElement) => void;
  /** LiveView has applied the HTML of a join, or any HTML. */
  joined: (root: HTMLElement) => void;
  patched: (root: HTMLElement) => void;
  /** HTML has arrived with these effects. */
  html: (root: HTMLElement, effects: Effect[]) => void;
  /** A patch begins. The callback of `atEnd` runs after it, and before the application's hooks. */
  patching: (container: Element, atEnd: (callback: () => void) => void) => void;
  element: (from: Element, to: Element) => void;
  added: (node: Node) => void;
  /** Listeners can change the payload and the answer. */
  push: (root: HTMLElement, payload: Payload) => void;
  answer: (root: HTMLElement, payload: Payload, answer: Answer, hasNewState: boolean) => void;
  /** Each push ends once, also without an answer. LiveView applies the answer after this moment. */
  ended: (root: HTMLElement, payload: Payload, failure?: Failure) => void;
  /** A form is sent although the user has not just changed it. It can be a copy. */
  recovery: (form: HTMLFormElement, payload: Payload) => void;
  /** The back or forward button has changed the address within the page. */
  moved: (scroll?: number) => void;
  /** A library has rendered something, or another script has changed the address. */
  arrived: () => void;
  /** Listeners can add fields. */
  submit: (form: HTMLFormElement, fields: URLSearchParams, payload: Payload) => void;
  reset: (form: HTMLFormElement) => void;
}

export const ROOT = '[data-phx-session]';
export const ERROR_EVENT = 'waxwing:error';
export const FLASH_EVENT = 'waxwing:flash';
export const NAVIGATE_EVENT = 'waxwing:navigate';
/** The query whose HTML a part shows, if it follows the address. It survives a cache of pages. */
export const SHOWN_QUERY = 'data-waxwing-shown';
const APPLIED_EVENT = 'waxwing:applied';

const listeners: Record<string, unknown[]> = {};
const whenApplied = new WeakMap<object, () => void>();
/** Payloads that the user has not caused, and those of them whose failure shows no notice. */
export const automatic = new WeakSet<object>();
export const quiet = new WeakSet<object>();
/** Payloads that belong to a join, and so can't wait for its end. */
export const urgent = new WeakSet<object>();
let isPatchingElement = false;

export function on<Name extends keyof Moments>(name: Name, listener: Moments[Name]): void {
  (listeners[name] ??= []).push(listener);
}

export function emit<Name extends keyof Moments>(name: Name, ...args: Parameters<Moments[Name]>) {
  for (const listener of listeners[name] ?? []) (listener as (...all: unknown[]) => void)(...args);
}

/** Listens to an effect, or to an event of LiveView. */
export function onPhx<Detail>(name: string, listener: (detail: Detail, event: Event) => void) {
  addEventListener(`phx:${name}`, (it) => listener((it as CustomEvent<Detail>).detail, it));
}

/** Tells the user and the application of a failure. */
export function showError(detail: Failure): void {
  dispatchEvent(new CustomEvent(`phx:${ERROR_EVENT}`, { detail }));
}

/** Runs `callback` when LiveView has applied the diff. A join or a transition delays that. */
export function afterDiff(diff: { e?: Effect[] }, callback: () => void): void {
  const marker = {};
  whenApplied.set(marker, callback);
  (diff.e ??= []).unshift([APPLIED_EVENT, marker]);
}

/** Returns LiveView's option `dom`, which also calls the application's callbacks. */
export function watchPatches(own: LiveSocketOptions['dom'] = {}): typeof own {
  const endings: (() => void)[] = [];
  onPhx('update', () => endings.splice(0).forEach((end) => end()));
  onPhx<object>(APPLIED_EVENT, (marker) => whenApplied.get(marker)?.());
  return {
    ...own,
    onPatchStart(container) {
      own.onPatchStart?.(container);
      emit('patching', container, (end) => endings.push(end));
    },
    onBeforeElUpdated(from, to) {
      if (from !== to) emit('element', from, to);
      own.onBeforeElUpdated?.(from, to);
    },
    onNodeAdded(node) {
      emit('added', node);
      own.onNodeAdded?.(node);
    },
    onPatchEnd(container) {
      const root = rootOf(container);
      if (root && !isPatchingElement) emit('patched', root);
      own.onPatchEnd?.(container);
    },
  };
}

export const rootOf = (element: Element) => element.closest<HTMLElement>(ROOT);

/** What LiveView stores for an element. */
export const privateOf = (element: Element & { phxPrivate?: Record<string, unknown> }) =>
  (element.phxPrivate ??= {});

const viewOf = (element: Element) => privateOf(rootOf(element) ?? element).view as View | undefined;

export function isJoined(element: Element): boolean {
  const view = viewOf(element);
  return view !== undefined && view.channel.canPush() && !view.isJoinPending();
}

/** Sends the change of a form, as after a reconnect. */
export function recoverForm(form: HTMLFormElement): void {
  if (isJoined(form)) viewOf(form)?.pushFormRecovery(form, form, document, () => {});
}

/** Sends a frame that the user has not caused. */
export async function send(root: Element, event: string, payload: object) {
  automatic.add(payload);
  return (await viewOf(root)?.pushWithReply(null, event, payload))?.resp;
}

/** Sends the address of a patch link, which shows that it waits. */
export async function sendLink(root: Element, payload: Payload, link: Element | null) {
  const view = viewOf(root);
  const lock = link && (() => view?.putRef([{ el: link, loading: true, lock: true }], null, 'click'));
  const detail = { to: payload.url, kind: 'patch' };
  dispatchEvent(new CustomEvent('phx:page-loading-start', { detail }));
  await view?.pushWithReply(lock, 'live_patch', payload);
  dispatchEvent(new CustomEvent('phx:page-loading-stop', { detail }));
}

/** Like `send`, without a notice. A refusal gives `{reason}`, and a lost connection nothing. */
export async function request(root: Element, event: string, payload: object) {
  quiet.add(payload);
  const answer = await send(root, event, payload);
  return (answer as Failure | undefined)?.reason === 'connection_lost' ? undefined : answer;
}

/** Patches one element as a render does, with its hooks. It causes no `patched`. */
export function patchElement(from: Element, to: Element): void {
  const view = viewOf(from);
  if (!view) return;
  isPatchingElement = true;
  try {
    view.performPatch(new DOMPatch(view, from, to, new Set(), null, { withChildren: true }), false);
  } finally {
    isPatchingElement = false;
  }
}

/** The application's text for the user, from `window.waxwing.texts`. */
export function text(key: string, fallback: string): string {
  const own = window.waxwing?.texts?.[key];
  return typeof own === 'string' ? own : fallback;
}
