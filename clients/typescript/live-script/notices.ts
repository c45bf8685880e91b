// Short messages for the user: a failed event, a lost connection, and the application's flashes.
import { pageStorage } from '../src/browser/storage.js';
import { leavingMs } from './leaving.js';
import { ERROR_EVENT, FLASH_EVENT as FLASH, NAVIGATE_EVENT, on, onPhx, rootOf, text } from './page.js';
import { report, type Failure } from './report.js';

interface Flash {
  text?: string;
  kind?: string;
}

const FAILED = 'That did not work. Please try again.';
const SHOWN_MS = 8000;
/** A shorter outage shows no notice. */
const PATIENCE_MS = 2000;
/** Reasons of nodes and packages, whose messages are for developers. */
const TECHNICAL = new Set(
  `bad_argument bad_upload busy channel_lost connection_lost draining error exception forbidden
  handler_down handler_no_answer handler_refused invalid_event invalid_timer no_route no_state
  not_connected not_found payload_too_large rate_limited state_too_large token_expired
  too_many_events unknown_event unknown_part unknown_topic`.split(/\s+/),
);
/** `:where` lets each rule of the application win. */
const STYLES = `
:where(#waxwing-notices) { position: fixed; inset: auto 0 1rem; margin: 0 auto; padding: 0;
  width: fit-content; max-width: min(40rem, 90vw); border: 0; background: none;
  pointer-events: none }
:where(.waxwing-notice) { margin: .5rem 0 0; padding: .6rem 1rem; border-radius: .4rem;
  font: 1rem/1.4 system-ui, sans-serif; overflow-wrap: anywhere; color: #fff; background: #334155 }
:where(.waxwing-notice[data-kind=error]) { background: #b91c1c }
:where(.waxwing-notice[data-kind=success]) { background: #166534 }`;

/** The parts that are not joined, each with the timer of its notice. */
const away = new Map<{ id: string }, number>();
/** Parts that the page's view no longer renders. Their absence is no lost connection. */
const gone = new WeakSet<object>();
/** Each cancels the storing of flashes for a page load. */
const arrivals: (() => void)[] = [];
let area: HTMLElement | undefined;
let error: HTMLElement | undefined;
let offline: HTMLElement | undefined;

const isWanted = () => window.waxwing?.notices !== false && !window.liveSocket?.isUnloaded();

export function startNotices(): void {
  onPhx<Failure>(ERROR_EVENT, ({ reason = 'error', message }) => {
    if (!isWanted()) return;
    const own = !TECHNICAL.has(reason) && typeof message === 'string' && message !== reason && message;
    const words = text(reason, text('error', own || FAILED));
    const details = reason === 'exception' && message ? ` ${message}` : '';
    remove(error);
    error = flash({ text: words + details, kind: 'error' });
  });
  onPhx<Flash>(FLASH, (detail) => {
    remove(error);
    flash(detail);
  });
  addEventListener('submit', ({ target }) => {
    const root = target instanceof Element && target.hasAttribute('phx-submit') && rootOf(target);
    if (root && [...away.keys()].some(({ id }) => id === root.id)) showOffline();
  });
  on('answer', (_root, _payload, { diff, redirect }) => {
    if (!diff?.e) return;
    const flashes = diff.e.filter(([name]) => name === FLASH).map(([, detail]) => detail);
    if (redirect) {
      swapStored(flashes);
      diff.e = diff.e.filter(([name]) => name !== FLASH);
    } else if (diff.e.some(([name]) => name === NAVIGATE_EVENT)) {
      // If a library takes the link, the notice simply stays.
      const store = () => swapStored(flashes);
      addEventListener('pagehide', store, { signal: AbortSignal.timeout(SHOWN_MS) });
      arrivals.push(() => removeEventListener('pagehide', store));
    }
  });
  on('arrived', () => arrivals.splice(0).forEach((it) => it()));
  for (const moment of ['entered', 'arrived'] as const) on(moment, keepArea);
  swapStored([]).forEach(flash);
}

/** A library can replace the body, and its cache of pages can bring a copy of earlier notices. */
function keepArea(): void {
  for (const it of document.querySelectorAll('#waxwing-notices')) if (it !== area) it.remove();
  if (!area?.firstChild || area.isConnected) return;
  document.body.append(area);
  area.showPopover?.();
}

/** Shows the notice of a failure on the next page. */
export function storeError(reason: string): void {
  if (window.waxwing?.notices !== false) swapStored([{ text: text(reason, text('error', FAILED)), kind: 'error' }]);
}

export function setGone(part: { id: string }, isGone: boolean): void {
  if (!isGone) return void gone.delete(part);
  setAway(part, false);
  gone.add(part);
}

export function setAway(part: { id: string }, isAway: boolean): void {
  if (isAway === away.has(part) || gone.has(part)) return;
  // A part of a page that is about to go can have lost its record, and not its connection.
  const check = () => (leavingMs() > 0 && window.liveSocket?.isConnected() ? wait() : showOffline());
  const wait = () => void away.set(part, setTimeout(check, PATIENCE_MS));
  if (isAway) return wait();
  clearTimeout(away.get(part));
  away.delete(part);
  if (away.size === 0) remove(offline);
}

/** Stores flashes for the next page, and returns those that were stored. */
function swapStored(flashes: object[]): Flash[] {
  const storage = pageStorage() as Storage | undefined;
  try {
    const stored = storage?.getItem(FLASH);
    if (flashes.length > 0) storage?.setItem(FLASH, JSON.stringify(flashes));
    else storage?.removeItem(FLASH);
    return [...(JSON.parse(stored ?? '[]') as Flash[])];
  } catch (cause) {
    report(`a flash is lost, because sessionStorage has failed: ${String(cause)}`);
    return [];
  }
}

function showOffline(): void {
  if (offline?.isConnected || !isWanted()) return;
  // The earlier notice may have left the page with its body.
  remove(offline);
  offline = show(text('offline', 'Connection lost. Reconnecting…'), 'offline');
}

function flash({ text = '', kind = 'info' }: Flash): HTMLElement {
  const notice = show(text, kind);
  setTimeout(() => remove(notice), SHOWN_MS);
  return notice;
}

function show(words: string, kind: string): HTMLElement {
  const notice = document.createElement('p');
  notice.className = 'waxwing-notice';
  notice.dataset.kind = kind;
  notice.setAttribute('role', ['error', 'offline'].includes(kind) ? 'alert' : 'status');
  notice.textContent = words;
  // A popover that is inserted and shown again is above a modal dialog that has opened since.
  document.body.append((area ??= createArea()));
  area.showPopover?.();
  return area.appendChild(notice);
}

function remove(notice: HTMLElement | undefined): void {
  notice?.remove();
  if (!area?.firstChild) area?.remove();
}

function createArea(): HTMLElement {
  // Unlike <style>, such a sheet needs no nonce.
  if (document.adoptedStyleSheets) {
    const sheet = new CSSStyleSheet();
    sheet.replaceSync(STYLES);
    document.adoptedStyleSheets = [sheet, ...document.adoptedStyleSheets];
  }
  return Object.assign(document.createElement('div'), { id: 'waxwing-notices', popover: 'manual' });
}
