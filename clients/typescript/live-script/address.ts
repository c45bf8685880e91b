// Sends a new address to all parts that follow it. LiveView sends it only to the main part.
import { automatic, isJoined, on, onPhx, send } from './page.js';

const queryOf = (url: string) => new URL(url, location.href).search;

export function startAddress(followers: Element[]): void {
  /** The query that each follower has received or chosen last. */
  const queries = new Map(followers.map((root) => [root, location.search]));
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
  onPhx('navigate', () => queueMicrotask(() => followers.forEach(follow)));
}
