// Keeps a valid token. Neither a call that never ends nor the clock of the device delays the next one.
import { reasonOf } from '../input.js';
import { claimsOf, type Claims } from './claims.js';
import { WaxwingError } from './errors.js';
import { Listeners } from './listeners.js';
import { platform } from './platform.js';
import { readToken, type TokenSource } from './source.js';
import { Clock } from './time.js';

/** A token is replaced this long before it expires. If it is valid for a short time, after 4/5 of it. */
const EARLY_MS = 60_000;
/** Browsers can't wait longer. */
const WAIT_MS_MAX = 2 ** 31 - 1;
/** After this time without a result, the application's function is called again. */
const CALL_MS = 10_000;
/** Pauses after a failure of the application's function. The last one repeats. */
const PAUSES_MS = [1000, 2000, 5000, 10_000];

interface Token {
  text: string;
  claims: Claims;
  /** When the token has arrived, and when it expires, by the `Clock`. */
  arrived: number;
  expires: number;
  /** How long before that it is replaced. */
  early: number;
}

/** Gets a token before the first join, and again before it expires. */
export class Tokens {
  private current: Token | undefined;
  private readonly clock = new Clock();
  private fetching: Promise<void> | undefined;
  /** For the next call of the application's function: a renewal, or another try. */
  private timer: unknown;
  private refusedRenewals = 0;
  private isStopped = false;
  /** Rises with each `forget`, which outdates the calls that are running. */
  private generation = 0;
  private lastUser: string | undefined;
  /** Whether no token has arrived since `forget`. All rooms are then those of the next user. */
  private wasForgotten = false;
  /** Continues the calls that have failed while no room needed a token. */
  private resume: (() => void) | undefined;
  /** Receive each token that replaces a valid one. */
  readonly renewals = new Listeners<[token: string]>();

  constructor(
    private readonly source: TokenSource | undefined,
    private readonly onError: (error: WaxwingError) => void,
    private readonly isNeeded = () => true,
    private readonly onOtherUser: (keepsRooms: boolean) => void = () => {},
  ) {}

  /** `undefined` if the application gives no tokens. */
  get text(): string | undefined {
    return this.current?.text;
  }

  get user(): string {
    return this.current?.claims.sub ?? '';
  }

  /** Waits until there is a token that has not expired. */
  async ready(): Promise<void> {
    this.resume?.();
    if (!this.current || this.current.expires <= this.clock.now()) await this.renew();
  }

  /**
   * A node has refused this token, so the next join gets another one. Returns `false` if the token
   * is an older one.
   */
  refuse(token: string | undefined): boolean {
    if (token === undefined || token !== this.current?.text) return false;
    this.current = undefined;
    return true;
  }

  /** Like `refuse`, but gets another token without a join, because the one before it expires soon. */
  refuseRenewal(token: string): boolean {
    if (!this.refuse(token)) return false;
    this.renewAfter(pauseAfter(this.refusedRenewals));
    this.refusedRenewals += 1;
    return true;
  }

  acceptRenewal(): void {
    this.refusedRenewals = 0;
  }

  /** Takes the time that a node has reported. */
  setTime(time: number): void {
    const { clock, current } = this;
    const step = time - clock.now();
    clock.set(time);
    if (!current) return;
    current.arrived += step;
    current.expires = time + this.lifeOf(current.claims, undefined);
    this.renewLater();
  }

  /** The device has slept, so the timer is late. */
  wake(): void {
    this.renewLater();
  }

  /** The next join gets a new token, because the user may have changed. */
  forget(): void {
    this.generation += 1;
    this.wasForgotten = true;
    this.current = this.fetching = this.resume = undefined;
    platform.clearTimeout(this.timer);
  }

  stop(): void {
    this.isStopped = true;
    platform.clearTimeout(this.timer);
  }

  /** Gets a new token for all rooms. All callers share the request. */
  private async renew(): Promise<void> {
    if (this.source === undefined) return;
    const { generation } = this;
    this.fetching ??= this.request(this.source).then((text) => {
      if (generation !== this.generation) return;
      this.fetching = undefined;
      if (text === this.current?.text) this.keep(this.current);
      else this.replace(text);
    });
    await this.fetching;
  }

  private replace(text: string): void {
    const [claims, now] = [claimsOf(text), this.clock.now()];
    const life = this.lifeOf(claims, this.current);
    this.current = { text, claims, arrived: now, expires: now + life, early: Math.min(EARLY_MS, life / 5) };
    this.renewLater();
    const before = this.lastUser ?? this.user;
    const { wasForgotten } = this;
    [this.lastUser, this.wasForgotten] = [this.user, false];
    if (this.isStopped) return;
    if (before === this.lastUser) void this.renewals.call(text);
    // A guest who logs in is the same person.
    else this.onOtherUser(wasForgotten || before === '');
  }

  /** A login service may return the same token until it is about to expire. */
  private keep(token: Token): void {
    const left = token.expires - this.clock.now();
    token.early = Math.min(token.early, left / 5);
    if (left > 0) this.renewLater();
    else this.renewAfter(pauseAfter(Infinity));
  }

  /** Calls the function until one call returns a token. That can also be a call that was too slow. */
  private request(source: TokenSource): Promise<string> {
    const { generation } = this;
    const isOutdated = () => generation !== this.generation;
    return new Promise((resolve) => {
      let isDone = false;
      const call = (tries: number) => {
        this.resume = undefined;
        let hasFailed = false;
        const fail = (reason: string) => {
          if (isDone || hasFailed || isOutdated()) return;
          hasFailed = true;
          if (tries === 0) this.onError(failed(reason));
          if (isOutdated()) return;
          if (this.isNeeded()) this.setTimer(pauseAfter(tries), () => call(tries + 1));
          else this.resume = () => call(0);
        };
        this.setTimer(CALL_MS, () => fail(`no answer within ${CALL_MS / 1000} s`));
        readToken(source).then(
          (text) => {
            if (isDone || isOutdated()) return;
            platform.clearTimeout(this.timer);
            isDone = true;
            this.resume = undefined;
            resolve(text);
          },
          (error) => fail(reasonOf(error)),
        );
      };
      if (!this.isStopped) call(0);
    });
  }

  /**
   * Returns for how long a token is valid. The clock can be wrong, and the token can come from a cache. But a
   * token is never valid for longer than from `iat` to `exp`, and a newer one was issued after the
   * one `before` it had arrived.
   */
  private lifeOf({ exp = Infinity, iat = -Infinity }: Claims, before: Token | undefined): number {
    const now = this.clock.now();
    // `iat` is rounded down.
    const longest = Math.max(exp - iat - 1, 1) * 1000;
    const shortest = before && iat > (before.claims.iat ?? Infinity) ? longest - (now - before.arrived) : 0;
    // If the token seems to have expired, the node decides.
    const left = exp * 1000 > now ? exp * 1000 - now : longest;
    return Math.min(Math.max(left, shortest), longest);
  }

  private renewLater(): void {
    const { current } = this;
    if (current) this.renewAfter(Math.max(current.expires - current.early - this.clock.now(), 1000));
  }

  private renewAfter(ms: number): void {
    if (this.fetching || typeof this.source !== 'function') return;
    this.setTimer(ms, () => void this.renew());
  }

  private setTimer(ms: number, callback: () => void): void {
    platform.clearTimeout(this.timer);
    if (!this.isStopped && ms < Infinity) this.timer = platform.setTimeout(callback, Math.min(ms, WAIT_MS_MAX));
  }
}

function pauseAfter(failures: number): number {
  return PAUSES_MS[failures] ?? PAUSES_MS.at(-1)!;
}

function failed(reason: string): WaxwingError {
  const text = `the option \`token\` of connect() has failed: ${reason}`;
  return new WaxwingError('no_token', text, 'the client calls it again in a few seconds');
}
