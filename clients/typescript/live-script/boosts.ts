// Keeps Turbo Drive and `hx-boost` away from the forms and links that a part handles. Both would turn
// a submit into a request for the page, with the form's fields in its address. Shows htmx the others.
import { on, rootOf } from './page.js';

/** What htmx 4 and htmx 2 store for an element. */
type Processed = Element & Partial<Record<'_htmx' | 'htmx-internal-data', { boosted?: unknown }>>;

const OWN = 'form[phx-submit], a[data-phx-link], a[phx-click]';
/** The application itself has given the element a request of htmx. */
const REQUEST = /^(data-)?hx-(get|post|put|patch|delete|action)$/;

const hasRequest = (it: Element) => it.getAttributeNames().some((name) => REQUEST.test(name));
const isOwn = (it: unknown): it is Element => it instanceof Element && it.matches(OWN) && rootOf(it) !== null;

/** Call this before htmx looks at the page. */
export function startBoosts(): void {
  const beforeTurbo = ({ target }: Event) => {
    const element = target instanceof Element && target.closest(target.matches('form') ? 'form' : 'a');
    if ('Turbo' in window && isOwn(element)) element.setAttribute('data-turbo', 'false');
  };
  for (const name of ['click', 'submit']) addEventListener(name, beforeTurbo, true);
  // htmx 2
  addEventListener('htmx:beforeProcessNode', ({ target }) => isOwn(target) && target.setAttribute('hx-boost', 'false'), true);
  // htmx 4
  addEventListener('htmx:before:init', (event) => {
    const { target } = event;
    if (isOwn(target) && !hasRequest(target)) event.preventDefault();
  }, true);
  on('entered', removeBoosts);
  on('patching', processSoon);
  // A patch can reuse an element of htmx for another one, which would keep its listeners.
  on('element', (from, to) => {
    if (window.htmx && hasRequest(from) && !hasRequest(to)) queueMicrotask(() => window.htmx?.process(from, true));
  });
  on('added', (node) => node instanceof Element && processSoon(node));
}

const changed = new Set<Element>();

/** htmx would miss a new link, and htmx 2 would request the earlier address of a changed one. */
function processSoon(element: Element): void {
  const root = window.htmx && rootOf(element);
  if (!root || changed.has(root)) return;
  changed.add(root);
  queueMicrotask(() => {
    changed.delete(root);
    removeBoosts(root);
    window.htmx?.process(root);
  });
}

/** htmx may have started before this script, and a patch can turn any link into one of the part. */
function removeBoosts(root: Element): void {
  for (const it of root.querySelectorAll<Processed>(OWN)) {
    if (!(it._htmx ?? it['htmx-internal-data'])?.boosted) continue;
    it.setAttribute('hx-boost', 'false');
    window.htmx?.process(it, true);
  }
}
