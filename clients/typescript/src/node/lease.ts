import { randomBytes } from 'node:crypto';
import { platform, uptime } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { WaxwingError } from '../errors.js';
import { wellFormed } from '../input.js';
import type { Nodes } from './nodes.js';
import { Backoff, deferred, toDuration, waitAtMost } from './time.js';

export interface LeaseOptions {
  /** Seconds after which the lease ends if this process stops. Default: 15. */
  ttl?: number;
  /** Seconds to wait while another client holds the lease. Default: no limit. */
  wait?: number;
  /** One line for operators. */
  note?: string;
}

/** The holder stops this fraction of the TTL early, because the clocks of two hosts differ in speed. */
const DRIFT = 1 / 128;
/** Seconds between looks at the clock. Timers stop while the machine sleeps. */
const CHECK = 1;
/** Seconds that a node may take for an answer. */
const ANSWER = 5;
/** Seconds that a node may wait for the lease in one call. */
const WAIT_MAX = 20;
/** Seconds and tries of one renewal. It starts again if the lease has time left. */
const RENEWAL_MAX = 30;
const RENEWAL_TRIES = 6;

// Returns seconds that include the machine's sleep, as the cluster's clocks do. `performance.now()`
// excludes it. On macOS, only the wall clock includes it.
const byWallClock = () => Math.max(performance.now(), Date.now() - performance.timeOrigin) / 1000;
const now = platform() === 'linux' ? uptime : byWallClock;

/** A lease, which at most one client in the cluster holds. It is renewed until `release`. */
export class Lease {
  /** Aborts when the lease is lost: it has ended, or another client has it. */
  readonly signal: AbortSignal;
  private token = 0;
  private until = 0;
  private readonly ttl: number;
  /** Every request has this owner. So the client keeps a lease that was granted in a lost answer. */
  private readonly owner = randomBytes(16);
  private readonly loss = new AbortController();
  private readonly stopping = new AbortController();

  /** @internal */
  constructor(
    readonly name: string,
    private readonly options: LeaseOptions,
    private readonly nodes: Nodes,
    private readonly onEnd: () => void,
  ) {
    this.ttl = options.ttl ?? 15;
    this.signal = this.loss.signal;
  }

  /**
   * The fencing token, which is higher than all earlier ones. Send it with every write that the lease
   * protects. The receiver rejects tokens that are lower than the highest one it has seen.
   */
  get fence(): number {
    return this.token;
  }

  get lost(): boolean {
    return this.heldFor() === 0;
  }

  /** Returns for how many more seconds the lease is certainly held. */
  heldFor(): number {
    return this.signal.aborted || this.stopping.signal.aborted ? 0 : Math.max(0, this.until - now());
  }

  /** Ends the lease, so that others can have it at once. */
  async release(): Promise<void> {
    const isHeld = !this.lost;
    this.stopping.abort();
    this.onEnd();
    const { name, owner, token } = this;
    // If this fails, the others wait until the lease ends.
    if (isHeld) await this.nodes.call('releaseLease', { name, owner, token }, ANSWER * 1000).catch(() => {});
  }

  /** @internal Waits until this client holds the lease. */
  async acquire(): Promise<void> {
    const end = now() + (this.options.wait ?? Infinity);
    const backoff = new Backoff(2000, this.stopping.signal);
    while (!this.stopping.signal.aborted) {
      const isLast = now() >= end;
      try {
        if (await this.tryAcquire(Math.max(0, Math.min(WAIT_MAX, end - now())))) return;
        if (isLast) throw new WaxwingError('lease_busy', `another client holds the lease '${this.name}'`);
      } catch (error) {
        const { code } = error as WaxwingError;
        const isPassing = [
          'no_node',
          'timeout',
          'no_quorum',
          'control_unknown',
          'draining',
          'rules_unknown',
          'token_key_pending',
          'not_held',
        ].includes(code);
        if (isLast || !isPassing) throw error;
        await backoff.pause();
      }
    }
    throw new WaxwingError('closed', 'the client is closed');
  }

  private async tryAcquire(wait: number): Promise<boolean> {
    const { name, owner, ttl } = this;
    const sent = now();
    const request = {
      name,
      owner,
      note: wellFormed(this.options.note ?? ''),
      ttl: toDuration(ttl),
      wait: toDuration(wait),
    };
    const { granted, token } = await this.nodes.call('acquireLease', request, (wait + ANSWER) * 1000);
    if (!granted) return false;
    [this.token, this.until] = [token, sent + ttl * (1 - DRIFT)];
    if (now() - sent > ttl / 3) await this.renew(); // after a wait, the answer does not show when the TTL began
    void this.watch();
    void this.keep();
    return true;
  }

  /** Begins another try at the next node whenever an answer is late. Uses the first answer. */
  private async renew(): Promise<void> {
    const { name, owner, token, ttl } = this;
    const result = deferred<void>();
    let [running, isOver] = [0, false];
    const attempt = async (skipped: number) => {
      const sent = now();
      running += 1;
      try {
        await this.nodes.call('renewLease', { name, owner, token }, Math.min(ttl, RENEWAL_MAX) * 1000, skipped);
        if (!isOver) this.until = sent + ttl * (1 - DRIFT);
        result.resolve();
      } catch (error) {
        running -= 1;
        if (running > 0 && (error as WaxwingError).code !== 'not_held') return;
        result.reject(error as Error);
      }
      isOver = true;
    };
    for (let skipped = 0; skipped < RENEWAL_TRIES && !isOver && !this.stopping.signal.aborted; skipped += 1) {
      void attempt(skipped);
      await waitAtMost(result.promise, Math.max(0.25, Math.min(ANSWER, ttl / 6)));
    }
    isOver = true;
    result.reject(new WaxwingError('timeout', 'no answer in time'));
    await result.promise;
  }

  /** Renews the lease after each third of its TTL. */
  private async keep(): Promise<void> {
    for (let due = this.until - (this.ttl * 2) / 3; !this.lost;) {
      if (now() < due) {
        await this.pause(Math.min(CHECK, due - now()));
        continue;
      }
      try {
        await this.renew();
        due = this.until - (this.ttl * 2) / 3;
      } catch (error) {
        if ((error as WaxwingError).code === 'not_held') this.lose();
        due = now() + Math.min(1, this.ttl / 12);
      }
    }
  }

  /** Notices the end of the lease, also while a renewal has no answer. */
  private async watch(): Promise<void> {
    while (!this.lost) await this.pause(Math.min(CHECK, this.heldFor()) + 0.001);
    if (!this.stopping.signal.aborted) this.lose();
  }

  private lose(): void {
    this.loss.abort();
    this.onEnd();
  }

  private async pause(seconds: number): Promise<void> {
    await sleep(seconds * 1000, undefined, { signal: this.stopping.signal }).catch(() => {});
  }
}
