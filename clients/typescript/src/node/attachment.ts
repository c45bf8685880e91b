import type { ClientHttp2Stream } from 'node:http2';
import { WaxwingError } from '../errors.js';
import { FRAME_MAX, frameTooLarge, reasonOf } from '../input.js';
import { Liveness } from './liveness.js';
import type { Losses } from './losses.js';
import type { Pool } from './pool.js';
import { methods } from './proto.js';
import type { Event, GoAway, Hello, Reply, Request, ServerFrame, Welcome } from './proto.js';
import { callError, CLIENT, late, nodeError, FLUSH, Traffic, type Connection } from './rpc.js';
import type { Settings } from './settings.js';
import { deferred, waitAtMost, type Deferred } from './time.js';
import { encode, PREFIX, type DeepPartial } from './wire.js';

/** Only small messages share a frame. */
const SMALL = 16 << 10;
const BATCH = 64;
/** Limit of the events that an attachment keeps, and the size of a message without its payload. */
const KEPT_MAX = 64 << 20;
const OVERHEAD = 500;
/** One request with a reply follows this many that request none, or the first after these milliseconds. */
const CONFIRM_EVERY = 256;
const CONFIRM_DELAY = 500;
/** Bytes that wait for the connection. Above this, `tell` waits. */
const QUEUED_MAX = 1 << 20;
/** Minimum milliseconds between two searches for requests that are past their deadline. */
const EXPIRY_STEP = 50;
/** Requests an empty frame, because a proxy may pass the headers of a response only with data. */
const EARLY_FRAME = { 'x-waxwing-early-frame': '1' };
/** Milliseconds until the client sends an empty frame, because a proxy may pass a request only with data. */
const FLUSH_PROXY = 500;

type Body = Omit<DeepPartial<Request>, 'id'>;

/** The node has not carried out the request. Another attachment must receive it. */
export class Unsent extends Error {}

export function tooLate(isRepeatable: boolean): WaxwingError {
  const text = 'the node has not answered in time';
  if (isRepeatable) return new WaxwingError('timeout', text);
  return new WaxwingError('outcome_unknown', `${text}; the message may or may not have been published`);
}

const payloadOf = ({ publish, call, respond }: Body) => (publish ?? call ?? respond)?.payload;

interface Pending {
  /** Whether another attachment may receive the request if there is no answer. */
  isRepeatable: boolean;
  /** The number of earlier messages that request no reply. */
  oneWay: number;
  /** By `performance.now()`. */
  deadline: number;
  answer: Promise<Reply>;
  resolve: (reply: Reply) => void;
  reject: (error: Error) => void;
}

/** The requests that wait for the answer to a ping. */
interface Hold {
  frames: Buffer[];
  /** The calls that would repeat their requests on another attachment, in their order. */
  callers: Set<{ reject: (error: Error) => void; release?: () => void }>;
}

/**
 * One stream of a session. It keeps the events of the node until `listen`. Answers do not wait
 * for that.
 */
export class Attachment {
  /** Ids of the requests that restore subscriptions. */
  readonly restored = new Set<number>();
  /** Nothing was missed before the restored subscriptions. */
  isComplete = false;
  /** Why the stream has ended. Absent: it has not, or the node has ended it in order. */
  error?: WaxwingError;
  hasEnded = false;
  hasSentBye = false;
  /** The request to move, if there is one. */
  goAway?: GoAway;
  /** A GOAWAY of HTTP/2 has begun the move. */
  isClosedByProxy = false;
  /** The session's namespace. Absent until the headers of the response report it. */
  namespace?: string;
  /** Receives the failures of `tell`. */
  losses?: Losses;

  readonly connection: Connection;
  private stream?: ClientHttp2Stream;
  private traffic?: Traffic;
  private drained?: Deferred<void>;
  private liveness?: Liveness;
  private hold?: Hold;
  private isWelcome = false;
  private ids = 0;
  /** Messages that request no reply, and how many of them the node certainly has. */
  private oneWay = 0;
  private confirmed = 0;
  private confirmTimer?: NodeJS.Timeout;
  /** The node ignores messages, because another node has the session. */
  private isIgnored = false;
  /** The node's `limits.frame`. A larger frame would end the stream. */
  private frameMax = FRAME_MAX;
  private readonly unsent: DeepPartial<Request>[] = [];
  private readonly pending = new Map<number, Pending>();
  /** One timer serves all deadlines. It ends at `nextExpiry`. */
  private expiryTimer?: NodeJS.Timeout;
  private nextExpiry = Infinity;
  private kept: Event[] = [];
  private keptBytes = 0;
  private readonly fill = deferred<void>();
  private listener?: (event: Event) => void;
  private readonly welcome = deferred<Welcome>();
  private readonly ended = deferred<void>();

  constructor(
    readonly address: string,
    private readonly settings: Settings,
    private readonly pool: Pool,
    isRepeat = false,
  ) {
    this.connection = pool.acquire(address, isRepeat);
  }

  /** Resolves when the stream has ended. */
  get end(): Promise<void> {
    return this.ended.promise;
  }

  /** Resolves when the attachment must not keep more events. */
  get full(): Promise<void> {
    return this.fill.promise;
  }

  /** At most this many messages that request no reply have not reached the node. */
  get unconfirmed(): number {
    return this.oneWay - this.confirmed;
  }

  /** Whether messages may be on their way to the node. */
  get isSending(): boolean {
    return this.unconfirmed > 0 || [...this.pending.values()].some(({ isRepeatable }) => !isRepeatable);
  }

  /** Opens the stream. A running node starts its response before the hello. */
  async connect(): Promise<void> {
    await this.connection.open();
    if (this.hasEnded) throw new Unsent();
    const receive = ({ events }: ServerFrame) => events.forEach((event) => this.receive(event));
    const end = (error?: Error) => {
      if (!error && !this.hasEnded && this.hasSentBye && !this.isIgnored) this.confirmed = this.oneWay;
      this.close(error && callError(error));
    };
    this.stream = this.connection.stream(methods.open, receive, end, EARLY_FRAME);
    this.stream.on('drain', () => {
      this.drained?.resolve();
      this.drained = undefined;
    });
    this.traffic = new Traffic(this.connection.lastStream);
    this.connection.watchers.set(this.traffic, () => {
      // A proxy that allows one call for each connection would cause endless moves.
      if (!this.isWelcome || this.goAway) return;
      this.isClosedByProxy = true;
      this.receive({ goAway: { reason: '', grace: null, endpoints: [] } });
    });
    const started = deferred<void>();
    this.stream.on('response', (headers) => {
      this.frameMax = Number(headers['waxwing-frame-max']) || FRAME_MAX;
      this.namespace = headers['waxwing-namespace']?.toString();
      if (Number(headers[':status']) === 200 && !('grpc-status' in headers)) started.resolve();
    });
    const timer = setTimeout(() => this.stream?.write(Buffer.alloc(PREFIX)), FLUSH_PROXY);
    await Promise.race([started.promise, this.welcome.promise]).finally(() => clearTimeout(timer));
  }

  async hello(hello: DeepPartial<Hello>): Promise<Welcome> {
    if (this.hasEnded) return this.welcome.promise;
    const [{ connection }, traffic] = [this, this.traffic!];
    traffic.takeBytes(false); // the early frame is no answer to the hello
    this.liveness = new Liveness({
      hasHeard: () => traffic.takeBytes(this.isWelcome && connection.nodes.size === 1),
      ping: () => {
        traffic.notePing(connection.lastStream);
        if (!this.hasSentBye) void this.ping();
      },
      thaw: () => this.holdRequests(),
      end: () => this.close(late()),
    });
    this.send({ id: 1, hello: { ...hello, client: CLIENT, name: this.settings.name, canMove: true } });
    return this.welcome.promise;
  }

  /** Holds later requests until the node has answered a ping. Another attachment can then take them. */
  private holdRequests(): void {
    if (this.hold || this.hasSentBye) return;
    const answer = this.ping();
    const { frames, callers }: Hold = (this.hold = { frames: [], callers: new Set() });
    void answer.then(() => {
      this.hold = undefined;
      if (this.hasEnded) return;
      frames.forEach((frame) => this.stream?.write(frame));
      if (this.hasSentBye) this.stream?.end();
      callers.forEach(({ release }) => release?.());
    });
  }

  /**
   * Sends a request and returns its answer. Throws `Unsent` if the next attachment must receive the
   * request, and the error `outcome_unknown` if the node may have carried it out. After
   * `deadline`, a value of `performance.now()`, it throws the error of `tooLate`.
   */
  ask(body: Body, isRepeatable = true, deadline = Infinity): Promise<Reply> {
    if (this.hasEnded) return Promise.reject(new Unsent());
    this.liveness?.noticeThaw();
    this.ids += 2;
    const { promise: answer, resolve, reject } = Promise.withResolvers<Reply>();
    this.pending.set(this.ids, { isRepeatable, oneWay: this.oneWay, deadline, answer, resolve, reject });
    this.hold?.callers.add({ reject });
    if (deadline < this.nextExpiry) this.setExpiry(deadline);
    this.send({ id: this.ids, ...body });
    return answer;
  }

  private setExpiry(at: number): void {
    clearTimeout(this.expiryTimer);
    this.nextExpiry = at;
    if (at < Infinity) this.expiryTimer = setTimeout(() => this.expire(), Math.max(0, at - performance.now()));
  }

  /** Fails the requests that are past their deadline. Their replies still confirm earlier messages. */
  private expire(): void {
    const now = performance.now();
    let earliest = Infinity;
    for (const pending of this.pending.values()) {
      if (pending.deadline > now) earliest = Math.min(earliest, pending.deadline);
      else {
        pending.deadline = Infinity;
        pending.reject(tooLate(pending.isRepeatable));
      }
    }
    this.setExpiry(Math.max(earliest, now + EXPIRY_STEP));
  }

  /** Asks a group. The reply may never arrive, so the attachment forgets the call after its time. */
  call(call: Body['call'], milliseconds: number): Promise<Reply> {
    const timeoutMs = milliseconds < 2 ** 31 ? Math.max(1, Math.ceil(milliseconds)) : 0;
    const answer = this.ask({ call: { ...call, timeoutMs } }, false);
    const id = this.ids;
    const timer = setTimeout(() => {
      const hint = 'the request may have been handled; check the service, or raise timeout';
      this.pending.get(id)?.reject(new WaxwingError('timeout', 'no reply in time', hint));
      this.pending.delete(id);
    }, Math.max(0, milliseconds));
    return answer.finally(() => clearTimeout(timer));
  }

  /**
   * Queues a request that is answered only if it fails. Then waits while the connection is busy, but
   * not beyond `deadline`, a value of `performance.now()`. An async function would fail later than
   * `ask`, so repeated publishes would change their order.
   */
  tell(body: Body, deadline: number): Promise<void> | undefined {
    if (this.hasEnded || this.hasSentBye) throw new Unsent();
    const bytes = (payloadOf(body)?.length ?? 0) + (body.respond ? OVERHEAD : 0);
    if (bytes > this.frameMax) throw frameTooLarge('payload_too_large', bytes, this.frameMax);
    this.liveness?.noticeThaw();
    this.send({ id: 0, ...body });
    this.oneWay += 1;
    if (this.oneWay % CONFIRM_EVERY === 0) void this.ping();
    else this.confirmTimer ??= setTimeout(() => void this.ping(), CONFIRM_DELAY).unref();
    if (this.hold) return this.awaitRelease(this.hold, deadline);
    if (!this.stream || this.stream.writableLength <= QUEUED_MAX) return undefined;
    return waitAtMost((this.drained ??= deferred()).promise, Math.max(0, deadline - performance.now()) / 1000);
  }

  /** After `deadline`, the message stays queued without its caller. */
  private awaitRelease({ callers }: Hold, deadline: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const caller = {
        reject: (error: Error) => {
          clearTimeout(timer);
          this.oneWay -= 1;
          reject(error);
        },
        release: () => {
          clearTimeout(timer);
          callers.delete(caller);
          resolve();
        },
      };
      const timer = setTimeout(caller.release, Math.max(0, deadline - performance.now()));
      callers.add(caller);
    });
  }

  /** Sends a request without an effect. Its answer shows that the node has the earlier ones. */
  async ping(): Promise<void> {
    clearTimeout(this.confirmTimer);
    this.confirmTimer = undefined;
    await this.ask({ unwatch: { topic: '_waxwing_ping' } }).catch(() => {});
  }

  /** Waits until the node has the earlier messages, or the stream has ended. */
  async confirm(): Promise<void> {
    const earlier = this.oneWay;
    if (this.confirmed < earlier) await this.ping();
    if (this.confirmed < earlier) await this.end;
  }

  /** Asks like `ask`, for a subscription that the session had before. */
  restore(body: Body): Promise<Reply> {
    const answer = this.ask(body);
    this.restored.add(this.ids);
    return answer;
  }

  /** Waits until the node has answered all requests. */
  async allAnswered(): Promise<void> {
    await Promise.allSettled([...this.pending.values()].map(({ answer }) => answer));
  }

  /** Another attachment represents the session, and receives the unanswered requests. */
  supersede(): void {
    for (const [id, { isRepeatable, reject }] of this.pending) {
      if (!isRepeatable) continue;
      this.pending.delete(id);
      reject(new Unsent());
    }
  }

  /** Passes the kept events to `listener`, and then each new one. */
  listen(listener: (event: Event) => void): void {
    this.listener = listener;
    this.kept.splice(0).forEach(listener);
  }

  /**
   * Ends the attachment, and the session too unless `keepSession` is set. This takes longer than
   * `milliseconds` only while messages are on their way to the node.
   */
  async bye(keepSession: boolean, milliseconds: number): Promise<void> {
    if (this.hasEnded || this.hasSentBye) return this.end;
    this.send({ bye: { keepSession } });
    this.hasSentBye = true;
    if (!this.hold) this.stream?.end(); // otherwise, haproxy reports an error when the node ends the stream
    const timer = setTimeout(() => this.close(late()), Math.max(milliseconds, this.isSending ? FLUSH : 0));
    await this.end;
    clearTimeout(timer);
  }

  close(error?: WaxwingError): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.error = error;
    this.liveness?.stop();
    this.setExpiry(Infinity);
    clearTimeout(this.confirmTimer);
    this.hold?.callers.forEach(({ reject }) => reject(new Unsent()));
    if (this.unconfirmed > 0) this.losses?.unconfirmed(this.unconfirmed);
    this.drained?.resolve();
    this.welcome.reject(error ?? new WaxwingError('no_node', 'the node has ended the stream'));
    this.supersede();
    for (const { reject } of this.pending.values()) {
      const text = 'the connection broke before the answer; the message may or may not have been published';
      reject(new WaxwingError('outcome_unknown', text));
    }
    this.pending.clear();
    this.stream?.destroy();
    if (this.traffic) this.connection.watchers.delete(this.traffic);
    if (error) this.connection.isRetired = true;
    this.pool.release(this.connection);
    this.ended.resolve();
  }

  private receive(event: Event): void {
    if (event.welcome) {
      this.isWelcome = true;
      if (this.connection.nodes.add(event.welcome.node).size > 1) this.connection.isRetired = true;
      return this.welcome.resolve(event.welcome);
    }
    if (event.goAway) {
      this.goAway = event.goAway;
      this.connection.isRetired = true;
    }
    if (event.reply && !this.answer(event.reply)) return;
    if (this.listener) return this.listener(event);
    this.kept.push(event);
    this.keptBytes +=
      event.batch?.messages.reduce((bytes, { payload }) => bytes + payload.length + OVERHEAD, 0) ?? 0;
    if (this.keptBytes > KEPT_MAX) this.fill.resolve();
  }

  /** Returns whether the listener needs the reply, too: it has the positions of later messages. */
  private answer(reply: Reply): boolean {
    if (reply.id === 0 && reply.error?.code === 'superseded') this.isIgnored = true;
    else if (reply.id === 0 && reply.error) this.losses?.refused(nodeError(reply.error));
    if (reply.id === 1 && reply.error) this.close(nodeError(reply.error));
    const pending = this.pending.get(reply.id);
    this.pending.delete(reply.id);
    if (!this.isIgnored) this.confirmed = Math.max(this.confirmed, pending?.oneWay ?? 0);
    if (reply.error?.code === 'superseded') pending?.reject(new Unsent());
    else if (reply.error) pending?.reject(nodeError(reply.error));
    else pending?.resolve(reply);
    return reply.topics.length > 0;
  }

  /** Small messages share a frame if they are published at the same moment, or during a write. */
  send(request: DeepPartial<Request>): void {
    const isSmall = (payloadOf(request)?.length ?? Infinity) <= SMALL;
    const later = this.stream?.writableLength ? setImmediate : queueMicrotask;
    if (isSmall && this.unsent.push(request) === 1) later(() => this.flush());
    if (!isSmall || this.unsent.length === BATCH) this.flush();
    if (!isSmall) this.write([request]);
  }

  private flush(): void {
    if (this.unsent.length > 0) this.write(this.unsent.splice(0));
  }

  /** Sends requests in frames that the node accepts. A request that fits into none fails alone. */
  private write(requests: DeepPartial<Request>[]): void {
    if (this.hasEnded || this.hasSentBye) return;
    const frame = this.encode(requests);
    if (!(frame instanceof WaxwingError)) {
      if (this.hold) this.hold.frames.push(frame);
      else this.stream?.write(frame);
    } else if (requests.length > 1) requests.forEach((request) => this.write([request]));
    else this.refuse(requests[0]?.id ?? 0, frame);
  }

  private encode(requests: DeepPartial<Request>[]): Buffer | WaxwingError {
    try {
      const frame = encode(methods.open, { requests });
      const size = frame.length - PREFIX;
      if (size <= this.frameMax) return frame;
      const [request = {}] = requests;
      const { track, update } = request;
      const isLarge = (part: Buffer | undefined) => 2 * (part?.length ?? 0) > size;
      const part = isLarge(payloadOf(request)) ? 'payload' : isLarge((track ?? update)?.meta) ? 'metadata' : 'frame';
      return frameTooLarge(`${part}_too_large`, size, this.frameMax);
    } catch (error) {
      return new WaxwingError('invalid', `the request can't be sent: ${reasonOf(error)}`);
    }
  }

  /** Fails a request in the same way as a refusal of the node. */
  private refuse(id: number, error: WaxwingError): void {
    if (id === 0) this.losses?.refused(error);
    if (id === 1) this.close(error);
    this.pending.get(id)?.reject(error);
    this.pending.delete(id);
  }
}
