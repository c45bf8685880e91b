// The stream that the requests and responses of a client share. Invariant: none is sent twice.
import { WaxwingError } from '../errors.js';
import { Unsent, type Attachment } from './attachment.js';
import { Losses } from './losses.js';
import type { CallRequest, CallResponse } from './proto.js';
import { BYE } from './session.js';
import { isTemporary, streamError, type Streams } from './streams.js';
import { Backoff, waitAtMost, within } from './time.js';

export class Requests {
  private current?: Attachment;
  private opening?: Promise<void>;
  private readonly open = new Set<Attachment>();
  private readonly closing = new AbortController();
  private readonly losses: Losses;

  constructor(private readonly streams: Streams) {
    this.losses = new Losses(streams.settings, this.closing.signal, 'a reply was not sent');
  }

  async call(call: Partial<CallRequest>, seconds: number): Promise<Buffer> {
    const end = performance.now() + seconds * 1000;
    try {
      return (await this.withStream(end, (stream) => stream.call(call, end - performance.now()))).payload;
    } catch (error) {
      throw streamError(error);
    }
  }

  respond(respond: Partial<CallResponse>): Promise<void> {
    const end = performance.now() + this.streams.settings.timeout * 1000;
    return this.withStream(end, async (stream) => stream.tell({ respond }, end));
  }

  /** Waits until the nodes have read all responses. */
  async flush(): Promise<void> {
    await waitAtMost(Promise.all([...this.open].map((stream) => stream.ping())), this.streams.settings.timeout);
  }

  async close(): Promise<void> {
    this.closing.abort();
    this.current = undefined;
    await Promise.all([...this.open].map((stream) => stream.bye(false, BYE)));
  }

  private async withStream<Result>(end: number, send: (stream: Attachment) => Promise<Result>): Promise<Result> {
    let backoff: Backoff | undefined;
    while (!this.current || this.current.hasEnded) {
      const late = () => new WaxwingError('no_node', 'not connected to any node', 'nothing was sent; try again');
      try {
        await within(Math.max(0, end - performance.now()) / 1000, this.replace(), late);
      } catch (error) {
        if (!isTemporary(error as WaxwingError)) throw error;
        await (backoff ??= new Backoff(250)).pause();
        if (performance.now() >= end) throw late();
      }
    }
    const stream = this.current;
    return send(stream).catch((error: unknown) => {
      if (!(error instanceof Unsent) || !stream.hasEnded || this.closing.signal.aborted) throw error;
      return this.withStream(end, send);
    });
  }

  private replace(): Promise<void> {
    return (this.opening ??= this.streams
      .open(this.closing.signal, this.current)
      .then((stream) => this.use(stream))
      .finally(() => (this.opening = undefined)));
  }

  private use(stream: Attachment): void {
    if (this.closing.signal.aborted) return stream.close();
    this.current = stream;
    this.open.add(stream);
    void stream.end.then(() => this.open.delete(stream));
    stream.losses = this.losses;
    stream.listen(({ goAway }) => {
      if (goAway) void this.move(stream);
    });
  }

  /** The old stream stays in use until another node accepts the client. */
  private async move(old: Attachment): Promise<void> {
    const backoff = new Backoff(1000, this.closing.signal);
    while (this.current === old && !old.hasEnded) await this.replace().catch(() => backoff.pause());
    await old.allAnswered();
    await old.bye(false, BYE);
  }
}
