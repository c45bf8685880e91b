// Shares the browser's history with Turbo and htmx.
//
// A page is what a load or a library has rendered. Patches and anchors add entries to it. The back
// button within a page only changes the address, and the library restores any other page.
//
// Invariant: each entry names its page, and has the mark by which the library knows its entries.
import { emit, ROOT, showError } from './page.js';

interface Entry {
  /** The first address of the entry's page. */
  waxwing?: string;
  type?: 'patch';
  scroll?: number;
  turbo?: unknown;
  htmx?: unknown;
}

/** What htmx 2 and htmx 4 report of a request. */
interface HtmxDetail {
  xhr?: XMLHttpRequest;
  error?: Error;
  ctx?: { request?: { headers?: Record<string, string> } };
}

declare global {
  interface Window {
    Turbo?: { session?: { history?: { location: URL; started: boolean; onPopState: () => void } } };
    htmx?: { version: string; process(element: Element, force?: boolean): void };
  }
}

/** A library has rendered a page, or a piece of it. */
const RENDERED = ['turbo:load', 'htmx:afterSettle', 'htmx:historyRestore', 'htmx:after:swap'];
/** htmx is about to restore a page. */
const RESTORING = ['htmx:historyCacheHit', 'htmx:historyCacheMiss', 'htmx:before:history:restore'];
/** How long the parts wait for a library that reports no end. */
const RENDER_MS = 8000;

const own = { push: history.pushState.bind(history), replace: history.replaceState.bind(history) };
const here = () => location.pathname + location.search;
const entry = () => history.state as Entry | null;
/** An application can store any value, and only this kind has room for more. */
const isPlain = (it: unknown) => it === null || it === undefined || Object.getPrototypeOf(it) === Object.prototype;
const hasLibrary = (it: Entry | null) => Boolean((it?.turbo && window.Turbo) || (it?.htmx && window.htmx));

export let page = entry()?.waxwing ?? here();
/** Counts the addresses that no part has chosen. */
export let moves = 0;
let address = here();
let isSamePage = false;
/** The last entry whose page the user has seen. */
let seen: { page: string; key?: string };
/** It runs while the address belongs to a page that is not rendered yet. */
let timer: number | undefined;
const postponed: (() => void)[] = [];

export const isMoving = () => timer !== undefined;

/** Runs `callback` when the page is that of the address. */
export function whenArrived(callback: () => void): void {
  if (isMoving()) postponed.push(callback);
  else callback();
}

/** Call this before Turbo and htmx start, if possible. */
export function startHistory(): void {
  mark({});
  noteSeen();
  history.pushState = watched(own.push);
  history.replaceState = watched(own.replace);
  addEventListener('popstate', onPop);
  const turbo = window.Turbo?.session?.history;
  if (turbo?.started) {
    // This script has loaded late, and its listener must come first.
    removeEventListener('popstate', turbo.onPopState);
    addEventListener('popstate', turbo.onPopState);
  }
  // No library marks the entry that a link to an anchor leaves.
  addEventListener('click', ({ target }) => {
    if (target instanceof Element && target.closest('a[href^="#"]') && isOfPage(entry())) mark({ type: 'patch' });
  }, true);
  for (const name of RENDERED) addEventListener(name, () => setTimeout(arrive));
  // If this script has loaded late, htmx 2 is the first to see `popstate`.
  const staysInPage = () => (here() === address ? isSamePage : isOfPage(entry()));
  for (const name of RESTORING) addEventListener(name, (it) => staysInPage() && it.preventDefault());
  watchRestores();
}

/** Changes the address within the page. */
export function setAddress(href: string, kind: 'push' | 'replace'): void {
  if (href === location.href) return;
  mark({ type: 'patch' });
  own[kind]({ ...(isPlain(entry()) && entry()), type: 'patch', waxwing: page, scroll: scrollY }, '', href);
  noteAddress();
  noteSeen();
  announce(false);
  requestAnimationFrame(() => document.getElementById(location.hash.slice(1))?.scrollIntoView());
}

function mark(more: Entry): void {
  if (!isPlain(entry())) return;
  const htmx = window.htmx && more.type && { htmx: true };
  own.replace({ ...entry(), ...htmx, ...more, waxwing: page }, '');
}

function noteAddress(): void {
  address = here();
  // Turbo would replace the entry at a link to the address that it has seen last.
  const turbo = window.Turbo?.session?.history;
  if (turbo) turbo.location = new URL(location.href);
}

function noteSeen(): void {
  seen = { page, key: window.navigation?.currentEntry?.key };
}

/** Libraries overwrite the whole state of an entry. */
function watched(change: History['pushState']): History['pushState'] {
  return (state: Entry | null, unused, url) => {
    const { pathname, search } = new URL(url || location.href, document.baseURI);
    const isMove = pathname + search !== here();
    const isNew = isMove && (pathname !== location.pathname || state?.turbo || state?.htmx);
    const waxwing = isNew ? pathname + search : here() === address ? page : entry()?.waxwing;
    // htmx 4 in its betas marks the first entry only if that has no state.
    if (isNew && state?.htmx) mark({ htmx: true });
    change(isPlain(state) ? { ...state, waxwing } : state, unused, url);
    if (isMove) move(waxwing ?? here());
  };
}

const isOfPage = (it: Entry | null) =>
  !isMoving() && it?.waxwing === page && document.querySelector(ROOT) !== null;

function onPop(event: PopStateEvent): void {
  const state = event.state as Entry | null;
  const isAnchor = here() === address;
  isSamePage = isOfPage(state);
  if (isSamePage) {
    // The library would render the page again, and its parts would lose their state.
    if (hasLibrary(state)) event.stopImmediatePropagation();
    noteAddress();
    noteSeen();
    if (isAnchor) return void (hasLibrary(state) && scrollTo(scrollX, state?.scroll ?? 0));
    moves += 1;
    emit('moved', state?.scroll);
    announce(true);
  } else if (isAnchor) {
    if (!state) mark({ type: 'patch' });
    if (!isMoving()) noteSeen();
  } else if (state?.type === 'patch' && state.waxwing !== page && !hasLibrary(state)) {
    location.reload();
  } else {
    move(state?.waxwing ?? here());
  }
}

function move(to: string): void {
  [page, address] = [to, here()];
  moves += 1;
  clearTimeout(timer);
  timer = setTimeout(arrive, hasLibrary(entry()) ? RENDER_MS : 0);
}

function arrive(): void {
  clearTimeout(timer);
  timer = undefined;
  noteSeen();
  for (const callback of postponed.splice(0)) callback();
  emit('arrived');
}

/** If htmx can't load an earlier page, it leaves that page's address above the present one. */
function watchRestores(): void {
  const onHtmx = (name: string, listener: (detail: HtmxDetail) => unknown) =>
    addEventListener(name, (it) => listener((it as CustomEvent<HtmxDetail>).detail));
  const undo = () => {
    const { page: shown, key } = seen;
    if (!isMoving() || !key || !document.querySelector(ROOT)) return;
    clearTimeout(timer);
    [page, timer] = [shown, undefined];
    showError({ reason: 'handler_down' });
    void window.navigation.traverseTo(key).finished?.then(arrive, () => {});
  };
  onHtmx('htmx:historyCacheMiss', ({ xhr }) => xhr?.addEventListener('error', undo));
  onHtmx('htmx:historyCacheMissLoadError', undo);
  onHtmx('htmx:error', ({ ctx, error }) => {
    if (ctx?.request?.headers?.['HX-History-Restore-Request'] && error?.name !== 'AbortError') undo();
  });
}

/** LiveView's event for the application. */
function announce(pop: boolean): void {
  dispatchEvent(new CustomEvent('phx:navigate', { detail: { href: location.href, patch: true, pop } }));
}
