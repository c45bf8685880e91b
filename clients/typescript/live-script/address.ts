// Keeps the query of the address and the parts that follow it in agreement.
//
// Invariant: a link or an event changes the address only after its part has accepted the query. If
// the address changes first, each follower receives it until it accepts or refuses it.
import { isMoving, moves, page, setAddress, whenArrived } from './history.js';
import { navigate } from './navigate.js';
import { automatic, isJoined, on, quiet, rootOf, send, sendLink, SHOWN_QUERY } from './page.js';
import type { Answer, Payload } from './page.js';
import { isTemporary, reportFailure, type Failure } from './report.js';

type Kind = 'push' | 'replace';

interface Follower {
  /** The query that the part's state is from, and the page to which it belongs. */
  query: string;
  page: string;
  refused?: string;
  /** The addresses without an answer. */
  pending: number;
  /** Failures since the last answer. */
  failures: number;
  /** Whether the user has caused the next address, and must learn of its failure. */
  isAwaited?: boolean;
  /** The scroll position that the back button restores. */
  scroll?: number;
}

/** The query that a follower's token has its state from. It survives a cache of pages. */
const FIRST_QUERY = 'data-waxwing-query';
/** It differs from each query. */
const UNKNOWN = 'unknown';
const MERGE_EVENT = 'waxwing:merge';
const PAUSE_MS = 500;
const PAUSE_MS_MAX = 30_000;

const followers = new Map<Element, Follower>();
/** The links without an answer. `moves` is the count at their click. */
const links = new Map<Payload, { kind: Kind; moves: number }>();
/** What each answer does to the address. `changes` are those of a merging patch. */
const patches = new WeakMap<Payload, { query: string; kind: Kind; changes?: Record<string, string[]> }>();
/** The query that a refusal has brought back. Another refusal leaves it, or they could take turns. */
let restored: string | undefined;

const queryOf = (url: string) => new URL(url, location.href).search;

function normal(query: string): string {
  const all = new URLSearchParams(query);
  all.sort();
  return query === UNKNOWN ? query : `?${all}`;
}

const isPresent = (query?: string) => query !== undefined && normal(query) === normal(location.search);

export function startAddress(): void {
  // If a library has navigated before this script has loaded, it may have kept a part.
  const loaded = new URL(performance.getEntriesByType('navigation')[0]?.name ?? '', location.href);
  const hasMoved = loaded.pathname + loaded.search !== location.pathname + location.search;
  const early = new WeakSet(hasMoved ? document.querySelectorAll('[data-phx-main]') : []);
  const add = (root: Element) => {
    if (followers.has(root)) return;
    const query = root.getAttribute(FIRST_QUERY) ?? (early.has(root) ? UNKNOWN : location.search);
    root.setAttribute(FIRST_QUERY, query);
    if (!root.hasAttribute(SHOWN_QUERY)) root.setAttribute(SHOWN_QUERY, normal(location.search));
    followers.set(root, { query, page, pending: 0, failures: 0 });
    // The address precedes the user's first action.
    queueMicrotask(() => follow(root, true));
  };
  on('entered', (root, { follows }) => (follows || root.hasAttribute(FIRST_QUERY)) && add(root));
  on('main', add);
  on('left', (root) => followers.delete(root));
  on('joined', (root) => {
    if (followers.get(root)?.pending === 0) noteShown(root);
    follow(root);
  });
  on('push', (root, { url }) => {
    const follower = followers.get(root);
    if (follower && url !== undefined) follower.pending += 1;
  });
  on('answer', (_root, payload, answer) => takePatch(payload, answer));
  on('ended', onEnded);
  on('moved', (scroll) => {
    for (const it of followers.values()) it.scroll = scroll;
    followAll(true);
  });
  on('arrived', () => followAll(false));
}

/** Follows a patch link. The link's own part decides, or else the main one. */
export function openLink(href: string, kind: Kind, link: Element | null): void {
  const url = new URL(href, location.href);
  const own = link && rootOf(link);
  const root = own && followers.has(own) ? own : document.querySelector('[data-phx-main]');
  if (!root || url.origin + url.pathname !== location.origin + location.pathname) {
    return navigate(url.href, kind === 'replace', link);
  }
  if ([...links.keys()].at(-1)?.url === url.href) return;
  const payload = { url: url.href };
  links.set(payload, { kind, moves });
  void sendLink(root, payload, link);
}

/** The node would name the path of the join, and LiveView would not know of libraries. */
function takePatch(payload: Payload, answer: Answer): void {
  const { live_patch: patch, diff } = answer;
  delete answer.live_patch;
  // Two followers could otherwise change the address in turns without end.
  if (!patch || (payload.url && automatic.has(payload))) return;
  const changes = diff?.e?.find(([name]) => name === MERGE_EVENT)?.[1].query;
  patches.set(payload, { query: queryOf(patch.to), kind: patch.kind, changes });
}

function onEnded(root: HTMLElement, payload: Payload, failure?: Failure): void {
  const [follower, link, patch] = [followers.get(root), links.get(payload), patches.get(payload)];
  const { url } = payload;
  links.delete(payload);
  if (follower && url !== undefined) follower.pending -= 1;
  if (failure) {
    if (isJoined(root)) noteShown(root);
    if (link) queueMicrotask(() => follow(root));
    else if (follower && url !== undefined) onFailed(root, follower, payload, failure);
    return;
  }
  const query = patch?.query ?? (url === undefined ? undefined : queryOf(url));
  if (query === undefined) return;
  if (follower) Object.assign(follower, { query, refused: undefined, failures: 0 });
  noteShown(root);
  // LiveView applies the HTML first.
  queueMicrotask(() => whenArrived(() => {
    if (!root.isConnected) return;
    // As in the browser, a later navigation cancels a link.
    const isChosen = link ? link.moves === moves : patch !== undefined;
    if (!isChosen) return follow(root);
    const href = patch ? hrefOf(patch.changes ? merged(patch.changes, query) : query) : url!;
    restored = undefined;
    setAddress(href, patch?.kind ?? link!.kind);
    followAll(true);
  }));
}

/** A copy from a cache of pages shows another query than its state has, until it has caught up. */
function noteShown(root: Element): void {
  const query = followers.get(root)?.query;
  if (query !== undefined) root.setAttribute(SHOWN_QUERY, normal(query));
}

const hrefOf = (query: string) => location.origin + location.pathname + query;

/** Applies the changes to the present query. `expected` is the backend's spelling of its result. */
function merged(changes: Record<string, string[]>, expected: string): string {
  const all = new URLSearchParams(location.search);
  for (const [name, values] of Object.entries(changes)) {
    all.delete(name);
    for (const value of values) all.append(name, value);
  }
  return normal(`${all}`) === normal(expected) ? expected : queryOf(`?${all}`);
}

function onFailed(root: Element, follower: Follower, payload: Payload, failure: Failure): void {
  if (isTemporary(failure)) {
    const pause = Math.min(PAUSE_MS * 2 ** follower.failures++, PAUSE_MS_MAX);
    return void setTimeout(() => isJoined(root) && follow(root), pause);
  }
  if (quiet.has(payload)) reportFailure(`the new address of ${root.id} has failed`, failure);
  const query = (follower.refused = queryOf(payload.url!));
  if (isPresent(query) && !isPresent(restored) && follower.page === page && follower.query !== UNKNOWN) {
    setAddress(hrefOf((restored = follower.query)), 'replace');
  }
  queueMicrotask(() => followAll(false));
}

function followAll(isAwaited: boolean): void {
  for (const [root, follower] of followers) {
    follower.isAwaited ||= isAwaited;
    follow(root);
  }
}

/** While a library navigates, only a new part is sure to stay. */
function follow(root: Element, isNew = false): void {
  const follower = followers.get(root);
  if (!follower || follower.pending > 0 || !root.isConnected || (isMoving() && !isNew)) return;
  const { query, refused, isAwaited, scroll } = follower;
  follower.isAwaited = false;
  if (isPresent(query)) {
    Object.assign(follower, { page, refused: undefined, scroll: undefined });
    if (scroll !== undefined) requestAnimationFrame(() => scrollTo(scrollX, scroll));
  } else if (!isPresent(refused)) {
    const payload = { url: location.href };
    if (!isAwaited) quiet.add(payload);
    void send(root, 'live_patch', payload);
  }
}
