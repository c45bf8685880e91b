// Tries addresses until a node accepts the client. Each address has one first try, and the round is
// over when all of these have failed. Until then, the client repeats the addresses, because a proxy
// may lead the next try to another node.
// Invariant: of the tries that have reached a node, only one at a time sends a hello.
import { WaxwingError } from '../errors.js';
import { shuffled } from '../shuffle.js';
import { Attachment } from './attachment.js';
import { NEXT_ADDRESS } from './dial.js';
import { onAbort } from './ending.js';
import type { Pool } from './pool.js';
import { callError } from './rpc.js';
import type { Settings } from './settings.js';
import { deferred, waitAtMost } from './time.js';

/** In seconds: the time between two repeats, the shortest limit of a try, and the longest of a repeat. */
const NEXT_REPEAT = 2;
const TRY_MIN = 4;
const REPEAT_MAX = 20;
/** Seconds in which a round tries only the target of a rebalance. The old node serves the client meanwhile. */
const HEAD_START = 2;
/** A node may have ended a try while the event loop stood still for this long. */
const STALL = 5;

interface Try {
  stream: Attachment;
  isFirst: boolean;
  start: number;
  result?: 'reached' | Error;
}

/** A move can wait longer for the old node than the new one waits for the hello. */
export const isHelloLate = (error: unknown) => error instanceof WaxwingError && error.code === 'no_hello';

export class Round {
  /** Why each address has failed, or what it still waits for. */
  readonly failures = new Map<string, Error>();
  private readonly answered = new Set<string>();
  private readonly tries = new Set<Try>();
  private readonly limit: number;
  private readonly addresses: readonly string[];
  private untried: string[];
  /** Seconds from the next first try to the one after it. */
  private step: number;
  private repeats = 0;
  /** The seconds in which the event loop has waited for tries. */
  private now = 0;
  private nextAt = 0;
  private news = deferred<void>();

  /**
   * The new stream replaces `old`. The addresses in its GoAway come first. Its own address is the last,
   * because a load balancer there leads to other nodes too.
   */
  constructor(
    known: readonly string[],
    private readonly settings: Settings,
    private readonly pool: Pool,
    old?: Attachment,
  ) {
    const addresses = new Set([...shuffled(old?.goAway?.endpoints ?? []), ...known]);
    if (old && addresses.delete(old.address)) addresses.add(old.address);
    this.addresses = [...addresses];
    this.step = old?.goAway?.reason === 'rebalance' && !old.hasEnded ? HEAD_START : NEXT_ADDRESS;
    this.untried = [...addresses];
    this.limit = Math.max(settings.timeout, TRY_MIN);
  }

  /** Returns the first stream for which `greet` succeeds. */
  async run(signal: AbortSignal, greet: (stream: Attachment) => Promise<unknown>): Promise<Attachment | undefined> {
    const forget = onAbort(signal, () => this.news.resolve());
    try {
      while (!signal.aborted) {
        const ended = [...this.tries].find(({ result }) => result);
        if (ended?.result instanceof Error) this.fail(ended, ended.result);
        else if (ended) {
          try {
            await greet(ended.stream);
            this.tries.delete(ended);
            return ended.stream;
          } catch (error) {
            this.fail(ended, error as Error);
          }
        } else if (this.untried.length === 0 && ![...this.tries].some(({ isFirst }) => isFirst)) break;
        else if (this.now >= this.nextAt) this.start();
        else await this.wait();
      }
      return undefined;
    } finally {
      forget();
      this.tries.forEach(({ stream }) => stream.close());
    }
  }

  private start(): void {
    const first = this.untried.shift();
    const address = first ?? this.addresses[this.repeats++ % this.addresses.length]!;
    const isFirst = first !== undefined;
    const next: Try = { stream: new Attachment(address, this.settings, this.pool, !isFirst), isFirst, start: this.now };
    const end = (result: Try['result']) => {
      next.result ??= result;
      this.news.resolve();
    };
    next.stream.connect().then(() => end('reached'), end);
    this.tries.add(next);
    this.nextAt = this.now + (this.untried.length > 0 ? this.step : NEXT_REPEAT);
    this.step = NEXT_ADDRESS;
  }

  private endOf({ isFirst, start }: Try): number {
    return start + (isFirst ? this.limit : Math.min(this.limit, REPEAT_MAX));
  }

  private async wait(): Promise<void> {
    const until = Math.min(this.nextAt, ...[...this.tries].map((it) => this.endOf(it)));
    const [planned, began] = [until - this.now, performance.now()];
    this.news = deferred();
    await waitAtMost(this.news.promise, planned);
    const took = (performance.now() - began) / 1000;
    this.now = Math.min(this.now + took, until);
    if (took > planned + STALL && this.now < this.limit) this.untried = [...this.addresses];
    for (const it of [...this.tries].filter(({ result }) => !result)) {
      if (this.now >= this.endOf(it)) it.result = it.stream.connection.lateStep();
      else if (this.now >= it.start + 1) this.note(it, it.stream.connection.lateStep());
    }
  }

  private fail(failed: Try, error: Error): void {
    const { address } = failed.stream;
    failed.stream.close(callError(error));
    this.tries.delete(failed);
    if (failed.result !== 'reached') this.note(failed, error);
    else {
      this.failures.set(address, error);
      this.answered.add(address);
    }
    const isFull = callError(error).code === 'too_many_streams'; // the next try opens another connection
    if ((isHelloLate(error) || isFull) && this.now < this.limit) this.untried.unshift(address);
    if (this.untried.length > 0) this.nextAt = this.now;
  }

  private note({ stream: { address }, isFirst }: Try, error: Error): void {
    if (isFirst && !this.answered.has(address)) this.failures.set(address, error);
  }
}
