// Invariant: a member drops no message, and sends a bye only while its loop can receive the rest.
// A drain stops taking messages, and sends the bye when the application has handled the last one.
import { WaxwingError } from '../errors.js';
import { brief } from '../input.js';
import type { Gap, Message } from '../model.js';
import type { Attachment } from './attachment.js';
import { callers } from './callers.js';
import { endable, onAbort, type Loop } from './ending.js';
import type { Event } from './proto.js';
import { EventQueue } from './queue.js';
import { toMessage } from './router.js';
import { isTemporary, streamError, type Streams } from './streams.js';
import { Backoff, deferred, waitAtMost, within } from './time.js';

interface Membership {
  group: string;
  topics: string[];
  patterns: string[];
  prefetch: number;
  signal?: AbortSignal;
}

interface Delivery {
  event: Message | Gap;
  credit?: Credit;
  /** By `performance.now()`. */
  arrived?: number;
}

/** The members with a loop. */
const looping = new Set<Member>();

/** Longest delay before the client returns a handled message's credit, in milliseconds. */
const CREDIT_DELAY = 50;

/** Returns credit to a stream when the application has consumed as much as the node has left, or soon. */
class Credit {
  private consumed = 0;
  private isDue = false;
  private timer?: NodeJS.Timeout;

  constructor(
    private readonly stream: Attachment,
    private left: number,
  ) {}

  receive(messages: number): void {
    this.left -= messages;
    this.renew();
  }

  consume(): void {
    this.consumed += 1;
    this.renew();
  }

  private renew(): void {
    if (this.isDue || this.consumed === 0) return;
    this.isDue = this.consumed >= this.left;
    if (this.isDue) setImmediate(() => this.repay());
    else this.timer ??= setTimeout(() => this.repay(), CREDIT_DELAY).unref();
  }

  private repay(): void {
    clearTimeout(this.timer);
    if (this.consumed > 0) this.stream.send({ credit: this.consumed });
    [this.left, this.consumed, this.isDue, this.timer] = [this.left + this.consumed, 0, false, undefined];
  }
}

/**
 * A share of the messages of a group, for a `for await` loop. End it with `drain`. Leaving the loop
 * early drops the unread messages, and the other members receive a gap.
 */
export class Member implements AsyncIterable<Message | Gap> {
  /** Resolves when the member has joined its group. */
  readonly ready: Promise<void>;
  private readonly joined = deferred<void>();
  private readonly queue = new EventQueue<Delivery>({ isLimited: false });
  private readonly open = new Set<Attachment>();
  private readonly leaving = new AbortController();
  private readonly events = endable(this.read(), (isReturn) => (isReturn ? this.leaveLoop() : this.abandon()));
  private readonly ended: Promise<void>;
  /** The stream that has joined last. */
  private current?: Attachment;
  private draining?: Promise<void>;
  private hasAll = false;
  /** The loop has a message, and has not requested the next one. */
  private isBusy = false;
  /** The function with the loop, and whether it has called `drain`. */
  private reader?: string;
  private isDrainedByLoop = false;
  private taken = 0;
  private isCancelled = false;
  private isAwaited = false;

  /** @internal */
  constructor(
    private readonly membership: Membership,
    private readonly streams: Streams,
    onEnd: () => void,
  ) {
    this.ready = this.joined.promise;
    const forget = onAbort(membership.signal, () => this.abandon());
    this.ended = this.run().finally(forget).finally(onEnd);
  }

  [Symbol.asyncIterator](): Loop<Message | Gap> {
    [this.reader] = callers();
    if (!looping.has(this)) {
      const forget = () => looping.delete(this);
      looping.add(this);
      this.ended.then(forget, forget);
    }
    return this.events;
  }

  /** Leaves the group without a loss. Let the loop run: it receives the last messages, and ends. */
  async drain(): Promise<void> {
    this.isDrainedByLoop ||= this.isCalledByLoop();
    await (this.draining ??= this.stopTaking());
  }

  /** Leaves the group. The other members receive a gap unless a loop receives all messages. */
  async close(): Promise<void> {
    if (this.draining || (this.isAwaited && this.queue.isEmpty)) {
      await (this.draining ??= this.stopTaking());
      if (this.isDrainedByLoop && this.isCalledByLoop()) this.isBusy = false;
      else await this.waitForLoop();
    }
    this.leaving.abort();
    if (!this.isHandled) this.open.forEach((stream) => stream.close());
    await this.finish();
  }

  /** @internal Sends the bye. Call this when the application has handled all messages. */
  async finish(): Promise<void> {
    this.open.forEach((stream) => void this.bye(stream));
    await this.ended;
  }

  /** @internal Ends the streams without a bye, so that the nodes report a gap. */
  cancel(): void {
    if (this.isCancelled) return;
    if (this.leaving.signal.aborted && !this.queue.isEmpty) this.warn('a member has left unread messages');
    this.isCancelled = true;
    this.leaving.abort();
    this.open.forEach((stream) => stream.close());
    this.queue.close();
  }

  /** @internal */
  async next(): Promise<Delivery | undefined> {
    if (this.isCancelled) return undefined;
    this.isAwaited = true;
    try {
      return (await this.queue.next()) as Delivery | undefined;
    } finally {
      this.isAwaited = false;
    }
  }

  /** @internal */
  warn(text: string): void {
    this.streams.settings.warn(`group ${this.membership.group}: ${text}`);
  }

  private async *read(): Loop<Message | Gap> {
    for (let delivery; (delivery = await this.next());) {
      this.isBusy = delivery.credit !== undefined;
      this.taken += 1;
      yield delivery.event;
      this.isBusy = false;
      delivery.credit?.consume();
    }
    await this.finish();
  }

  private get isHandled(): boolean {
    return this.hasAll && this.queue.isEmpty && !this.isBusy;
  }

  private isCalledByLoop(): boolean {
    // A stack trace can't tell two calls of one function apart.
    const hasTwin = [...looping].some((it) => it !== this && it.isBusy && it.reader === this.reader);
    return this.isBusy && !hasTwin && callers().some((caller) => caller === this.reader);
  }

  /** The time limit counts only while the loop takes no message. */
  private async waitForLoop(): Promise<void> {
    for (let before; !this.isHandled && this.open.size > 0 && before !== this.taken;) {
      before = this.taken;
      await waitAtMost(this.ended, this.streams.settings.timeout);
    }
    if (!this.isHandled && this.open.size > 0) this.warn('the loop has not ended after drain()');
  }

  /** A loop that ends after its own `drain` has handled its current message. */
  private async leaveLoop(): Promise<void> {
    if (!this.isDrainedByLoop || !this.isBusy) return this.abandon();
    this.isBusy = false;
    await this.draining;
    // An exception looks like a `break`. An uncaught one must end the process before the bye.
    setImmediate(() => this.abandon());
  }

  /** The application reads no further. */
  private abandon(): void {
    if (this.isHandled) void this.finish();
    else this.cancel();
  }

  /** A stream whose node does not answer gets its bye at once. */
  private async stopTaking(): Promise<void> {
    this.leaving.abort();
    const stop = async (stream: Attachment) => {
      if (stream !== this.current) return this.bye(stream);
      const reply = within(this.streams.settings.timeout, stream.ask({ stopTaking: {} }), () => new Error());
      await reply.catch(() => this.bye(stream));
    };
    await Promise.all([...this.open].map(stop));
    this.hasAll = true;
    this.queue.close();
  }

  private async run(): Promise<void> {
    let failure: WaxwingError | undefined;
    try {
      for (let old: Attachment | undefined; ;) {
        const { stream, moves } = await this.joinAny(old);
        this.current = stream;
        this.joined.resolve();
        if (old) void this.bye(old);
        await Promise.race([stream.end, moves]);
        if (this.draining) await stream.end;
        old = stream;
      }
    } catch (error) {
      if (!this.leaving.signal.aborted) failure = streamError(error);
    }
    this.joined.reject(failure ?? new WaxwingError('closed', 'the member has left its group'));
    await Promise.all([...this.open].map((stream) => this.bye(stream)));
    this.queue.close(failure);
  }

  /** The first join has a time limit. A later one fails only if the key has lost its rights. */
  private async joinAny(old: Attachment | undefined): ReturnType<Member['join']> {
    const { signal } = this.leaving;
    const backoff = new Backoff(2000, signal);
    const end = performance.now() + this.streams.settings.timeout * 1000;
    for (let isReported = false; ; await backoff.pause()) {
      try {
        return await this.join(await this.streams.open(signal, old));
      } catch (error) {
        const failure = streamError(error);
        if (signal.aborted || ['forbidden', 'unauthenticated'].includes(failure.code)) throw failure;
        if (isReported || (isTemporary(failure) && performance.now() < end)) continue;
        if (!old) throw failure;
        isReported = true;
        this.warn(`the member continues to try to join: ${failure.message}`);
      }
    }
  }

  private async join(stream: Attachment): Promise<{ stream: Attachment; moves: Promise<void> }> {
    const { group, topics, patterns, prefetch } = this.membership;
    const [credit, moves] = [new Credit(stream, prefetch), deferred<void>()];
    const late = () => new WaxwingError('timeout', 'the node has not answered in time');
    const { timeout } = this.streams.settings;
    this.open.add(stream);
    void stream.end.then(() => this.open.delete(stream));
    stream.listen((event) => (event.goAway ? moves.resolve() : this.receive(event, credit)));
    try {
      this.leaving.signal.throwIfAborted();
      await within(timeout, stream.ask({ joinGroup: group, prefetch }), late);
      stream.send({ credit: prefetch });
      const reply = await within(timeout, stream.ask({ subscribe: { topics, patterns } }), late);
      for (const { topic, error } of reply.topics) {
        if (error) throw new WaxwingError(error.code, `${brief(topic)}: ${error.message}`, error.hint);
      }
    } catch (error) {
      stream.close();
      throw error;
    }
    void stream.end.then(() => {
      const isOrderly = !stream.error && (stream.hasSentBye || this.leaving.signal.aborted);
      if (!isOrderly) this.queue.push({ event: { type: 'gap', topics: [], reason: 'reconnected' } });
    });
    return { stream, moves: moves.promise };
  }

  private receive({ batch, gap }: Event, credit: Credit): void {
    if (batch) {
      credit.receive(batch.messages.length);
      const arrived = performance.now();
      for (const it of batch.messages) this.queue.push({ event: toMessage(batch.topic, it), credit, arrived });
    } else if (gap) {
      const { topics, reason, missing } = gap;
      const count = missing === undefined ? {} : { missing };
      this.queue.push({ event: { type: 'gap', topics, reason: reason.toLowerCase(), ...count } });
    }
  }

  private bye(stream: Attachment): Promise<void> {
    return stream.bye(false, this.streams.settings.timeout * 1000);
  }
}
