// Asks the question of `data-confirm`, and hides cancelled events from LiveView, which sends them.
//
// Invariant: a prevented event is sent only if the page shows that the user has not cancelled it.
import { rootOf } from './page.js';
import { report } from './report.js';

/** Attributes of Bootstrap, Alpine and Stimulus that prevent only the browser's action. */
const LIBRARY_ATTRIBUTES = {
  click: /^data-(bs-)?(toggle|dismiss|slide|slide-to)=|^(@|x-on:)click\b[^=]*\.prevent|^data-action=.*:prevent/s,
  submit: /^(@|x-on:)submit\b[^=]*\.prevent|^data-action=.*:prevent/s,
};

/** The events during which the user has chosen Cancel, or an inline handler has returned `false`. */
const declined = new WeakSet<Event>();
const refused = new WeakSet<Event>();
const wrappers = new WeakSet<object>();
/** The newest click or submit. A page's own handler can ask during an event of its own. */
let newest: Event | undefined;
let last: { event: Event; question: string; answer: boolean } | undefined;

const closest = (target: unknown, selector: string) =>
  target instanceof Element ? target.closest(selector) : null;
const questionOf = (it: Element | null) => it && rootOf(it) && it.getAttribute('data-confirm');

function stop(event: Event): void {
  event.preventDefault();
  event.stopImmediatePropagation();
}

function ask(event: Event, selector: string): void {
  const question = questionOf(closest(event.target, selector));
  if (question && !confirm(question)) stop(event);
}

/** Notes each Cancel. A page that also handles `data-confirm` gets one dialog for both. */
function watchConfirm(): void {
  const own = confirm.bind(window);
  window.confirm = (message = '') => {
    const event = (newest?.eventPhase ? newest : window.event) as SubmitEvent | undefined;
    if (!event) return own(message);
    const question = [event.submitter, event.target]
      .map((it) => questionOf(closest(it, '[data-confirm]')))
      .find((it) => it && `${message}`.includes(it));
    // A submit continues the click on its button.
    const isSame = (it: Event) => it === event || event.submitter?.contains(it.target as Node);
    const earlier = last && last.question === question && isSame(last.event) ? last : undefined;
    const answer = earlier?.answer ?? own(message);
    if (question) last = { event, question, answer };
    setTimeout(() => (last = undefined));
    if (!answer) declined.add(event);
    return answer;
  };
}

/** Only a wrapper can tell an inline `return false` from `preventDefault()`. */
function watchInline(event: Event): void {
  const name = `on${event.type}` as 'onclick';
  for (const element of event.composedPath() as HTMLElement[]) {
    const own = element[name];
    // A wrapper stays if the event stops below its element.
    if (typeof own !== 'function' || wrappers.has(own)) continue;
    wrappers.add(element[name] = (it) => {
      const result: unknown = (element[name] = own).call(element, it);
      if (result === false) refused.add(it);
      return result;
    });
  }
}

/** Stops a prevented event of `element`, unless a library has prevented it. */
function check(event: Event, element: Element | null): void {
  if (!event.defaultPrevented || !element) return;
  if (declined.has(event)) return stop(event);
  const path = event.composedPath() as Element[];
  const isByLibrary = path.slice(0, path.indexOf(element) + 1)
    .flatMap((it) => it.getAttributeNames?.().map((name) => `${name}=${it.getAttribute(name)}`) ?? [])
    .some((it) => LIBRARY_ATTRIBUTES[event.type as keyof typeof LIBRARY_ATTRIBUTES].test(it));
  if (window.waxwing?.sendPrevented || (isByLibrary && !refused.has(event))) return;
  const name = element.getAttribute(`phx-${event.type}`) ?? element.getAttribute('href');
  const hint = 'set window.waxwing.sendPrevented to true to send it';
  report(`the ${event.type} "${name}" is not sent, because a script has prevented it; ${hint}`);
  stop(event);
}

export function startConfirm(): void {
  watchConfirm();
  for (const kind in LIBRARY_ATTRIBUTES) {
    addEventListener(kind, (it) => watchInline((newest = it)), true);
  }
  addEventListener('click', (it) => ask(it, '[data-confirm]:not(form)'), true);
  addEventListener('click', (it) => check(it, closest(it.target, '[phx-click], [data-phx-link]')));
  addEventListener('submit', (it) => {
    const form = closest(it.target, '[phx-submit]');
    // LiveView would let the browser submit a form that has only `phx-change`.
    if (it.defaultPrevented && !form) return closest(it.target, 'form[phx-change]') && stop(it);
    check(it, form);
    if (!it.cancelBubble) ask(it, 'form');
  });
}
