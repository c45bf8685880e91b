// Gets new tokens for all parts from one address with one request: it loads that address again, with
// cookies. So the view that has rendered the parts decides whether the user keeps them.
//
// Invariant: the page reloads only after the backend has answered, so it never becomes the
// browser's error page.
import { claimsOf } from '../src/browser/claims.js';
import { pageStorage } from '../src/browser/storage.js';
import { hasEdits } from './drafts.js';
import { leavingMs } from './leaving.js';
import { setGone } from './notices.js';
import { showError } from './page.js';
import { report } from './report.js';
import { SOURCE, sourceOf, type Source } from './sources.js';

export interface TokenHolder {
  readonly id: string;
  readonly token: string;
  readonly root: Element | null;
  /** Whether the part is joined with its token. */
  readonly isLive: boolean;
  /** Whether the backend has refused to render the part with its present state. */
  readonly isStateRefused: boolean;
  /** Whether the backend has refused the last join with `not_found`. */
  readonly isNotFound: boolean;
  setToken(token: string): void;
}

/** The pause between two requests. It doubles until all parts are live. */
const PAUSE_MS = 1000;
const PAUSE_MS_MAX = 30_000;
const REQUEST_MS = 20_000;
/** The life of a token without `iat`, and the longest one that counts. */
const LIFE_S = 3600;
/** A page that the script has reloaded stays for this time. The key in the storage marks it. */
const STAY_MS = 10_000;
const RELOADED = 'waxwing:reloaded';
/** Statuses below 500 that say nothing about the user's rights. */
const TRY_LATER = [408, 425, 429];
/** Attributes of a part's element that expire, as its token does. */
const RENEWED = ['data-waxwing-uploads', 'data-waxwing-csrf'];
const DELETED = { reason: 'part_deleted', message: 'This no longer exists.' };

const notFound = new WeakSet<Document>();
/** The parts whose user has seen that notice. */
const announced = new WeakSet<TokenHolder>();
const allParts = () => [...renewals.values()].flatMap(({ parts }) => [...parts]);
const renewals = new Map<string, Renewal>();
let stayUntil: number | undefined;

/** The renewal of the address that has rendered this part. */
export function renewalOf(root: Element): Renewal {
  if (stayUntil === undefined) {
    stayUntil = pageStorage()?.getItem(RELOADED) ? performance.now() + STAY_MS : 0;
    pageStorage()?.setItem(RELOADED, '');
    document.addEventListener('visibilitychange', () => {
      if (document.visibilityState === 'visible') renewals.forEach((renewal) => renewal.wake());
    });
  }
  const source = sourceOf(root) ?? { address: location.href, isGuess: true };
  const key = JSON.stringify(source);
  if (!renewals.has(key)) renewals.set(key, new Renewal(source));
  return renewals.get(key)!;
}

/** Whether some parts have lost their record, and others work. A reload would end these too. */
function outlivesRecord(): boolean {
  const all = allParts();
  const lost = all.filter((it) => it.isNotFound);
  if (lost.length === 0 || !all.some((it) => it.isLive) || leavingMs() > 0) return false;
  for (const part of lost) setGone(part, true);
  if (lost.some((it) => !announced.has(it))) showError(DELETED);
  for (const part of lost) announced.add(part);
  return true;
}

/** Times are those of `performance.now()`, so the device's clock does not matter. */
export class Renewal {
  readonly parts = new Set<TokenHolder>();
  private timer: number | undefined;
  private dueAt = Infinity;
  /** `dueAt` by `Date.now()`, which also runs while the device sleeps. */
  private dueDate = Infinity;
  private lastAt = -Infinity;
  /** Requests since all parts were live. */
  private requests = 0;
  private isBusy = false;
  private isFailing = false;

  constructor(private readonly source: Source) {}

  /** The user has returned to the page. */
  wake(): void {
    const left = this.dueDate - Date.now();
    if (left <= 0 || [...this.parts].some((part) => !part.isLive)) this.soon();
    else this.renewAt(performance.now() + left);
  }

  add(part: TokenHolder): void {
    this.parts.add(part);
    this.plan(part.token);
  }

  remove(part: TokenHolder): void {
    if (!this.parts.delete(part) || this.parts.size > 0) return;
    clearTimeout(this.timer);
    renewals.delete(JSON.stringify(this.source));
  }

  /** Renews the tokens when the pause after the last request has ended. */
  soon(): void {
    if (this.isBusy) return;
    const pause = Math.min(PAUSE_MS * 2 ** Math.max(this.requests - 1, 0), PAUSE_MS_MAX);
    this.renewAt(this.lastAt + pause * (1 + Math.random() / 4));
  }

  /** A node has accepted the token of a part. */
  onAccepted(): void {
    if (!this.isFailing && [...this.parts].every((part) => part.isLive)) this.requests = 0;
  }

  private plan(token: string): void {
    const { iat = NaN, exp = NaN } = claimsOf(token);
    const life = exp > iat ? Math.min(exp - iat, 24 * LIFE_S) : LIFE_S;
    this.renewAt(performance.now() + Math.max(life * (600 + 200 * Math.random()), PAUSE_MS));
  }

  private renewAt(time: number): void {
    if (time >= this.dueAt) return;
    this.dueAt = time;
    this.dueDate = Date.now() + time - performance.now();
    clearTimeout(this.timer);
    this.timer = setTimeout(() => void this.renew(), Math.max(time - performance.now(), 0));
  }

  private async renew(): Promise<void> {
    this.dueAt = this.dueDate = Infinity;
    if (this.parts.size === 0 || this.isBusy) return;
    this.isBusy = true;
    const page = await this.load().catch((error: Error) => {
      if (this.isFailing) return;
      report(`no new tokens from ${this.source.address}, still trying: ${error.message}`);
    });
    this.isBusy = false;
    this.isFailing = !page;
    this.lastAt = performance.now();
    this.requests += 1;
    if (!page || (notFound.has(page) && outlivesRecord())) return this.soon();
    const gone: TokenHolder[] = [];
    for (const part of this.parts) {
      const fresh = page.getElementById(part.id);
      const token = fresh?.dataset.phxSession;
      if (token && claimsOf(token).sub !== claimsOf(part.token).sub) return this.reload(part);
      if (!token && this.source.isGuess && part.isLive) {
        const hint = `set ${SOURCE} on an element around it to the address that renders it`;
        report(`${this.source.address} lacks ${part.id}, so the page reloads when its token expires; ${hint}`);
        continue;
      }
      setGone(part, !token);
      if (!token || part.isStateRefused) {
        gone.push(part);
        continue;
      }
      for (const name of RENEWED) {
        const value = fresh.getAttribute(name);
        if (value === null) part.root?.removeAttribute(name);
        else part.root?.setAttribute(name, value);
      }
      part.setToken(token);
      this.plan(token);
    }
    // The reload waits for a later renewal while the user can still save an edit.
    const isInUse = (it: TokenHolder) => !gone.includes(it) && it.root && hasEdits(it.root);
    if (gone[0] && !allParts().some(isInUse)) this.reload(gone[0]);
  }

  /** A part can outlive the record of the address that has rendered it, as a list beside a pane does. */
  private async load(): Promise<Document> {
    const { address, headers } = this.source;
    const page = await this.loadFrom(address);
    if (!notFound.has(page) || headers || address === location.href) return page;
    const present = await this.loadFrom(location.href);
    return [...this.parts].some(({ id }) => present.getElementById(id)) ? present : page;
  }

  /** A redirect, as to a login, gives an empty page. */
  private async loadFrom(address: string): Promise<Document> {
    const response = await fetch(address, {
      headers: { accept: 'text/html', ...this.source.headers },
      redirect: 'manual',
      cache: 'no-store',
      signal: AbortSignal.timeout(REQUEST_MS),
    });
    const { status } = response;
    if (status >= 500 || TRY_LATER.includes(status)) throw new Error(`the status is ${status}`);
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    if (status === 404) notFound.add(page);
    return page;
  }

  private reload(part: TokenHolder): void {
    if (leavingMs() > 0) return this.soon();
    if (stayUntil && performance.now() < stayUntil) return this.renewAt(stayUntil);
    pageStorage()?.setItem(RELOADED, 'true');
    console.info(`waxwing: the page reloads, because its user no longer gets ${part.id}`);
    // Otherwise the browser would repeat a POST that has led to this page.
    history.replaceState(history.state, '', location.href);
    location.reload();
    // Another reload would interrupt a slow one. The page stays if the user cancels it.
    this.isBusy = true;
    setTimeout(() => {
      this.isBusy = false;
      this.soon();
    }, REQUEST_MS);
  }
}
