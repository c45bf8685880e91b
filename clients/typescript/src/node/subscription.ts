import type { WaxwingError } from '../errors.js';
import type { Gap, Message } from '../model.js';
import { endable, onAbort } from './ending.js';
import { positionBefore, Positions } from './positions.js';
import { EventQueue, type Overflow } from './queue.js';
import { waitAtMost } from './time.js';

/** A number, an age or `latest`. Positions are longer, and times have colons. */
const RELATIVE = /^[^:]{1,25}$/;

/** A part of the messages that the nodes keep of a topic. */
export interface HistoryPage {
  messages: Message[];
  /** The position after them. */
  position: string;
  more: boolean;
  /** Why messages may be missing. Empty: none are. */
  lost: string;
}

/** What a subscription needs from its client. */
export interface Source {
  /** Seconds that a call may take. */
  readonly timeout: number;
  /** Subscribes. Resolves when the node has answered. */
  confirm(subscription: Subscription<unknown>): Promise<void>;
  release(subscription: Subscription<unknown>): void;
  readHistory(topic: string, since: string, signal: AbortSignal): Promise<HistoryPage>;
}

type Events<Event> = AsyncGenerator<Event | Gap, void, undefined>;

/**
 * The messages of topics and patterns, for a `for await` loop. They continue after a reconnect, also
 * those that were missed if the topic has history. The subscription ends when the loop ends.
 */
export class Subscription<Event = Message> implements AsyncIterable<Event | Gap> {
  /** Resolves when the node has accepted the subscription. Later messages arrive. */
  readonly ready: Promise<void>;
  /** @internal Unlike `ready`, it does not wait for history. */
  readonly accepted: Promise<void>;
  /** The topics that begin with earlier messages, each with its `since`. */
  private readonly starts: Map<string, string>;
  private readonly firstPages = new Map<string, HistoryPage>();
  private readonly queue = new EventQueue<Event | Gap>();
  private readonly positions = new Positions();
  private readonly events: Events<Event>;
  private readonly cancelling = new AbortController();
  private readonly forgetSignal: () => void;
  /** Whether earlier messages come first. */
  private isBehind: boolean;
  /** The same as the signal of `cancelling`, which is slow to read. */
  private isCancelled = false;

  /** @internal */
  constructor(
    readonly topics: readonly string[],
    readonly patterns: readonly string[],
    since: string,
    private readonly source: Source,
    signal?: AbortSignal,
  ) {
    this.forgetSignal = onAbort(signal, () => this.cancel());
    this.isBehind = since !== '';
    this.starts = new Map(this.isBehind ? topics.map((topic) => [topic, since]) : []);
    this.accepted = source.confirm(this);
    this.ready = this.accepted.then(() => (this.isBehind ? this.readFirstPages() : undefined));
    this.ready.catch((error: WaxwingError) => this.close(error));
    this.events = endable(this.read(), () => this.cancel());
  }

  [Symbol.asyncIterator](): Events<Event> {
    return this.events;
  }

  /**
   * The position after the last message that the loop has received. Pass it as `since` to continue
   * there after a restart. Empty: the topic has no history, or the loop has not begun.
   */
  position(topic: string): string {
    return this.positions.get(topic);
  }

  /** Ends the subscription. The loop still receives the messages that have arrived. */
  close(error?: WaxwingError): void {
    this.source.release(this);
    this.queue.close(error);
    this.forgetSignal();
  }

  /** @internal Ends the subscription and its loop at once. */
  cancel(): void {
    this.isCancelled = true;
    this.cancelling.abort();
    this.close();
  }

  /** @internal */
  push(event: Event, topic?: string, bytes?: number): void {
    this.queue.push(event, topic, bytes);
  }

  /** @internal Takes a loss of messages. Without topics, it concerns all of them. */
  lose(topics: string[], reason: string, missing?: number): void {
    this.queue.push({ type: 'gap', topics, reason, ...(missing === undefined ? {} : { missing }) });
  }

  /** @internal Takes the position of a topic. Events that wait for the reader come before it. */
  mark(topic: string, position: string): void {
    if (!this.isBehind && this.queue.isEmpty) this.positions.set(topic, position);
  }

  /** @internal Reads the topic's latest value from history, unless the subscription has a `since`. */
  beginWithLatest(topic: string): void {
    if (this.starts.has(topic)) return;
    this.starts.set(topic, 'latest');
    this.positions.delete(topic); // the session's position is after the value
    this.isBehind = true;
  }

  private unlessCancelled<Result>(promise: Promise<Result>): Promise<Result | undefined> {
    return new Promise((resolve, reject) => {
      const forget = onAbort(this.cancelling.signal, () => resolve(undefined));
      promise.finally(forget).then(resolve, reject);
    });
  }

  /**
   * Fixes where each topic begins. Later, a number or an age would skip queued messages. After a
   * failure, the loop tries again and reports errors.
   */
  private async readFirstPages(): Promise<void> {
    const waiting = new AbortController();
    const read = async () => {
      for (const [topic, since] of this.starts) {
        const page = await this.source.readHistory(topic, since, waiting.signal);
        if (waiting.signal.aborted) return;
        this.firstPages.set(topic, page);
      }
    };
    await waitAtMost(this.unlessCancelled(read()), this.source.timeout);
    waiting.abort();
  }

  private async *read(): Events<Event> {
    try {
      await this.unlessCancelled(this.ready);
      if (this.isBehind) {
        for (const [topic, since] of this.starts) yield* this.readHistory(topic, since);
        this.isBehind = false;
      }
      while (!this.isCancelled) {
        while (!this.queue.isReady) await this.queue.news();
        const event = this.queue.take();
        if (event === undefined) return;
        const { type, topic, id } = event as Message | (Overflow & { topic: string; id: string });
        if (type === 'overflow') yield* this.recover(event as Overflow);
        // The history may have had some of the messages that waited in the queue.
        else if (type !== 'message' || this.positions.receive(topic, id)) yield event as Event | Gap;
      }
    } finally {
      this.close();
    }
  }

  /** Yields lost messages of topics with history, and a gap for the others. */
  private async *recover({ missing }: Overflow): Events<Event> {
    this.isBehind = true;
    for (const [topic, count] of missing) {
      const position = this.positions.get(topic);
      if (position) yield* this.readHistory(topic, position);
      else yield { type: 'gap', topics: topic ? [topic] : [], reason: 'slow_subscriber', missing: count };
    }
    this.isBehind = false;
  }

  private async *readHistory(topic: string, since: string): Events<Event> {
    const { signal } = this.cancelling;
    for (let from = since; ;) {
      const first = this.firstPages.get(topic);
      this.firstPages.delete(topic);
      const page = first ?? (await this.unlessCancelled(this.source.readHistory(topic, from, signal)));
      if (!page || signal.aborted) return;
      const { messages, position, more } = page;
      const lost = page.lost || (!first && RELATIVE.test(from) ? 'no_answer' : '');
      if (lost) yield { type: 'gap', topics: [topic], reason: lost };
      const ids = messages.map(({ id }) => id);
      if (ids.length > 0) this.positions.set(topic, positionBefore(ids, position));
      for (const message of messages) {
        if (signal.aborted) return;
        if (this.positions.receive(topic, message.id)) yield message as Event;
      }
      this.positions.set(topic, position);
      if (!more) return;
      from = position;
    }
  }
}
