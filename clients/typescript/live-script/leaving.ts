// Knows whether the next page is loading. A part can lose its record meanwhile, as after "Delete", and
// its reload or redirect would cancel that load.
import { on } from './page.js';

/** Nothing reports that a load has ended as a download, so each one counts for this time. */
const LOAD_MS = 20_000;
const BY_TURBO = ['turbo:click', 'turbo:visit', 'turbo:submit-start'];
const BY_HTMX = ['htmx:beforeRequest', 'htmx:before:request'];

const until = { browser: 0, library: 0 };

/** How long the next page may still need. */
export const leavingMs = () => Math.max(0, Math.max(until.browser, until.library) - performance.now());

export function startLeaving(): void {
  const begin = (by: keyof typeof until) => (until[by] = performance.now() + LOAD_MS);
  on('answer', (_root, _payload, { redirect }) => redirect && begin('browser'));
  // Safari on iOS has only the second event.
  addEventListener('beforeunload', () => void begin('browser'));
  window.navigation?.addEventListener('navigate', (it) => it.destination.sameDocument || begin('browser'));
  for (const name of BY_TURBO) addEventListener(name, () => begin('library'));
  for (const name of BY_HTMX) {
    addEventListener(name, ({ target }) => target instanceof Element && target.matches('a, form') && begin('library'));
  }
  on('arrived', () => (until.library = 0));
}
