// Keeps Turbo Drive and `hx-boost` away from the forms and links that a part handles. Both would turn
// a submit into a request for the page, with the form's fields in its address.
import { rootOf } from './page.js';

const OWN = 'form[phx-submit], a[data-phx-link], a[phx-click]';
/** The application itself has given the element a request of htmx. */
const REQUEST = /^(data-)?hx-(get|post|put|patch|delete|action)$/;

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
    if (isOwn(target) && !target.getAttributeNames().some((name) => REQUEST.test(name))) event.preventDefault();
  }, true);
}
