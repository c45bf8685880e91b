const LENGTH_MAX = 10_000;
const BYTES_MAX = 64 << 20;

/** Events that the queue had no room for, by topic. An empty topic stands for other events. */
export interface Overflow {
  type: 'overflow';
  missing: Map<string, number>;
}

interface Item<Event> {
  event: Event;
  bytes: number;
}

/**
 * Events that wait for a slow reader. A full queue drops events until the reader has taken all
 * others. An `Overflow` then stands in their place.
 */
export class EventQueue<Event> {
  private items: (Item<Event> | undefined)[] = [];
  private first = 0;
  private bytes = 0;
  private overflow?: Overflow;
  private wake?: () => void;
  private end?: { error?: Error };

  /** A queue needs no limit of its own if credit limits the sender. */
  constructor(private readonly options = { isLimited: true }) {}

  get isEmpty(): boolean {
    return this.length === 0 && !this.overflow;
  }

  push(event: Event, topic = '', bytes = 0): void {
    if (this.end) return;
    const isFull = this.length >= LENGTH_MAX || (this.length > 0 && this.bytes + bytes > BYTES_MAX);
    if (this.overflow || (isFull && this.options.isLimited)) {
      this.overflow ??= { type: 'overflow', missing: new Map() };
      this.overflow.missing.set(topic, (this.overflow.missing.get(topic) ?? 0) + 1);
    } else {
      this.items.push({ event, bytes });
      this.bytes += bytes;
    }
    this.wake?.();
    this.wake = undefined;
  }

  /** Returns the next event, or `undefined` after `close`. Throws the error of `close`. */
  async next(): Promise<Event | Overflow | undefined> {
    while (!this.isReady) await this.news();
    return this.take();
  }

  /** Whether `take` has a result. */
  get isReady(): boolean {
    return !this.isEmpty || this.end !== undefined;
  }

  /** Resolves with the next event or the end. */
  news(): Promise<void> {
    return new Promise((resolve) => (this.wake = resolve));
  }

  /** Like `next`, for a queue that is ready. */
  take(): Event | Overflow | undefined {
    if (this.length > 0) return this.shift();
    const { overflow } = this;
    this.overflow = undefined;
    if (!overflow && this.end?.error) throw this.end.error;
    return overflow;
  }

  /** Ends the queue after the events that it has. */
  close(error?: Error): void {
    this.end ??= { error };
    this.wake?.();
  }

  private get length(): number {
    return this.items.length - this.first;
  }

  private shift(): Event {
    const { event, bytes } = this.items[this.first]!;
    this.items[this.first] = undefined;
    this.first += 1;
    this.bytes -= bytes;
    if (this.length === 0) this.first = this.items.length = 0;
    else if (this.first > 1000 && this.first * 2 > this.items.length) {
      this.items = this.items.slice(this.first);
      this.first = 0;
    }
    return event;
  }
}
