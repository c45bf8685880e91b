// Reports the failures of messages that request no reply: to the log, a callback and `flush`.
// Invariant: each failure reaches the flushes that are running, and the next one unless they cover
// all earlier publishes.
import { inNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import { reasonOf } from '../input.js';
import type { Settings } from './settings.js';
import { deferred, within, type Deferred } from './time.js';

/** Milliseconds between two warnings about refusals with the same code. */
const REFUSAL_INTERVAL = 10_000;
const UNANSWERED = ['no_node', 'timeout', 'outcome_unknown', 'closed'];

interface Flush {
  /** The number of the last earlier publish, and how many earlier ones have not returned. */
  last: number;
  running: number;
  returned: Deferred<void>;
  failure?: WaxwingError;
}

/** A refusal must not hide a loss. */
const worse = (first: WaxwingError | undefined, later: WaxwingError) =>
  first && later.code !== 'outcome_unknown' ? first : later;

/** The losses of a client's publishes, or of its replies. */
export class Losses {
  /** By code: the time of the last warning, and the number of later refusals. */
  private readonly refusals = new Map<string, { warned: number; skipped: number }>();
  private readonly flushes = new Set<Flush>();
  private failure?: WaxwingError;
  private last = 0;
  private lastAtFailure = 0;
  private running = 0;

  constructor(
    private readonly settings: Settings,
    private readonly closing: AbortSignal,
    private readonly refusalText: string,
  ) {}

  /** Reports the end of a connection. */
  unconfirmed(count: number): void {
    const { warn, onUnconfirmed, namespace } = this.settings;
    const text = this.closing.aborted
      ? `closed with up to ${count} messages that have not reached a node`
      : `a connection ended with up to ${count} messages that may not have reached a node`;
    warn(text);
    Promise.resolve()
      .then(() => inNamespace(namespace, () => onUnconfirmed?.(count)))
      .catch((error: unknown) => warn(`onUnconfirmed has failed: ${reasonOf(error)}`));
    this.fail(new WaxwingError('outcome_unknown', text));
  }

  refused(error: WaxwingError): void {
    this.fail(error);
    const earlier = this.refusals.get(error.code);
    if (earlier && performance.now() < earlier.warned + REFUSAL_INTERVAL) {
      earlier.skipped += 1;
      return;
    }
    this.refusals.set(error.code, { warned: performance.now(), skipped: 0 });
    const more = earlier?.skipped ? ` (${earlier.skipped} more refusals since the last warning)` : '';
    this.settings.warn(`${this.refusalText}: ${error.message}${more}`);
  }

  /** Counts a running publish, which may still wait for a connection. */
  beginPublish(): number {
    this.running += 1;
    return (this.last += 1);
  }

  endPublish(number: number, error: unknown): void {
    this.running -= 1;
    for (const flush of this.flushes) {
      if (number > flush.last) continue;
      if (error instanceof WaxwingError && UNANSWERED.includes(error.code)) flush.failure = worse(flush.failure, error);
      flush.running -= 1;
      if (flush.running === 0) flush.returned.resolve();
    }
  }

  /** Waits for the running publishes, and then for `confirm`. */
  async flush(confirm: () => Promise<unknown>, late: () => Error): Promise<void> {
    const flush: Flush = { last: this.last, running: this.running, returned: deferred(), failure: this.failure };
    if (flush.running === 0) flush.returned.resolve();
    this.flushes.add(flush);
    try {
      await within(this.settings.timeout, flush.returned.promise.then(confirm), late);
    } catch (error) {
      if (!flush.failure) throw error;
    } finally {
      this.flushes.delete(flush);
    }
    if (flush.last >= this.lastAtFailure) this.failure = undefined;
    if (flush.failure) throw flush.failure;
  }

  private fail(error: WaxwingError): void {
    this.failure = worse(this.failure, error);
    this.lastAtFailure = this.last;
    for (const flush of this.flushes) flush.failure = worse(flush.failure, error);
  }
}
