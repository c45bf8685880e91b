// Sends a new address to all parts that follow it. LiveView sends it only to the main part.
import { automatic, isJoined, on, onPhx, send } from './page.js';

const queryOf = (url: string) => new URL(url, location.href).search;

/** The query that a follower's token has its state from. It survives a cache of pages. */
const FIRST_QUERY = 'data-waxwing-query';

export function startAddress(): void {
  /** The query that each follower has received or chosen last. */
  const queries = new Map<Element, string>();
  const add = (root: Element) => {
    if (queries.has(root)) return;
    const query = root.getAttribute(FIRST_QUERY) ?? location.search;
    root.setAttribute(FIRST_QUERY, query);
    queries.set(root, query);
  };
  on('entered', (root, { follows }) => (follows || root.hasAttribute(FIRST_QUERY)) && add(root));
  on('main', add);
  on('left', (root) => queries.delete(root));
  const note = (root: Element, url: string | undefined) => {
    if (url !== undefined && queries.has(root)) queries.set(root, queryOf(url));
  };
  const follow = (root: Element) => {
    if ((queries.get(root) ?? location.search) === location.search || !isJoined(root)) return;
    // The main part is ahead of the address while a link waits for its reply.
    if (root.hasAttribute('data-phx-main') && window.liveSocket?.hasPendingLink()) return;
    void send(root, 'live_patch', { url: location.href });
  };
  on('push', (root, { url }) => note(root, url));
  on('answer', (root, payload, answer) => {
    // Two followers could otherwise change the address in turns without end.
    if (payload.url && automatic.has(payload)) delete answer.live_patch;
    note(root, answer.live_patch?.to);
  });
  on('joined', follow);
  // After the back button, LiveView sends the address to the main part right after this event.
  onPhx('navigate', () => queueMicrotask(() => [...queries.keys()].forEach(follow)));
}
