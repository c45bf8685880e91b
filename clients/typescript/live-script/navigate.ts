// Leaves the page for another one. The page may stay all the same, as after a download, so its parts
// continue until the browser or a library removes them.
import { afterDiff, automatic, NAVIGATE_EVENT, on, rootOf, showError } from './page.js';
import { report } from './report.js';

/** How long the next page may load before a timer's event can leave again, and restart that load. */
const LOAD_MS = 30_000;
const TRIGGER = 'phx-trigger-action';
/** htmx has no more use for the element of a request. */
const FINISHED = ['htmx:afterRequest', 'htmx:finally:request'];
/** A request of htmx 2 or htmx 4 has got no response. */
const FAILED = ['htmx:sendError', 'htmx:error'];

const ownLinks = new WeakSet<Element>();

export function startNavigate(): void {
  // htmx shows nothing if it can't load a link.
  const onFailed = ({ target }: Event) => {
    if (!(target instanceof HTMLAnchorElement)) return;
    if (ownLinks.has(target) || rootOf(target)) showError({ reason: 'handler_down' });
  };
  for (const name of FAILED) addEventListener(name, onFailed);
  const leftAt = new WeakMap<Element, number>();
  on('answer', (root, payload, answer) => {
    const { diff, redirect } = answer;
    const effect = diff?.e?.filter(([name]) => name === NAVIGATE_EVENT).at(-1)?.[1];
    if (!redirect && !effect) return;
    if (automatic.has(payload) && performance.now() < (leftAt.get(root) ?? -Infinity) + LOAD_MS) {
      return void delete answer.redirect;
    }
    leftAt.set(root, performance.now());
    if (redirect) return;
    const { to, replace } = effect!;
    if (typeof to !== 'string' || !isOfSite(to)) {
      return report(`${root.id} can't navigate to "${to}"; name a path of this site, or use redirect`);
    }
    // The answer's other effects and its new query come first.
    afterDiff(diff!, () => setTimeout(() => root.isConnected && navigate(to, replace === true, root)));
  });
  // LiveView submits such a form after each patch, because it expects no further one.
  const submitted = new WeakSet<Element>();
  on('element', (from, to) => {
    if (from.hasAttribute(TRIGGER)) submitted.add(from);
    if (!to.hasAttribute(TRIGGER)) submitted.delete(from);
    else if (submitted.has(from)) to.removeAttribute(TRIGGER);
  });
}

function isOfSite(to: string): boolean {
  try {
    const { protocol, host } = new URL(to, location.href);
    return protocol === location.protocol && host === location.host;
  } catch {
    return false;
  }
}

/** Clicks an ordinary link, so the attributes around the part of `source` choose library and target. */
export function navigate(to: string, replace: boolean, source: Element | null): void {
  const { href } = new URL(to, location.href);
  const link = Object.assign(document.createElement('a'), { href, hidden: true });
  ownLinks.add(link);
  if (replace) {
    link.setAttribute('data-turbo-action', 'replace');
    link.setAttribute('hx-push-url', window.htmx?.version.startsWith('2.') ? 'unset' : 'false');
    link.setAttribute('hx-replace-url', 'true');
  }
  // A render would remove it from the part, and htmx reads inherited attributes with the response.
  const root = source && rootOf(source);
  if (root) root.after(link);
  else document.body.append(link);
  window.htmx?.process(link);
  let isByHtmx = false;
  link.addEventListener('click', (it) => (isByHtmx = it.defaultPrevented));
  for (const name of FINISHED) link.addEventListener(name, () => setTimeout(() => link.remove()));
  const load = (event: Event) => {
    if (event.defaultPrevented || !replace) return;
    event.preventDefault();
    location.replace(href);
  };
  // Turbo adds its listener at this point of each click, and `load` must follow it.
  addEventListener('click', () => addEventListener('click', load), { capture: true, once: true });
  link.click();
  removeEventListener('click', load);
  if (!isByHtmx) link.remove();
}
