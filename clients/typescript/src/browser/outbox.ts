// The events that a page has sent to one topic, until each has its answer.
//
// An event that the node announces as repeatable has an idempotency key as its `ref`. It stays in the
// queue until its answer, and each join sends the queue again. Any other event is sent once.
//
// Invariant: events leave in the order of the page. An event that may have arrived never fails with
// another code than `outcome_unknown`.
import { bytesOf } from '../input.js';
import { parseJson } from '../json.js';
import { claimsOf, type Claims } from './claims.js';
import { refused, WaxwingError, type HandlerResponse, type Refusal } from './errors.js';
import type { Channel, Socket } from './phoenix.js';
import { platform } from './platform.js';
import { stringify } from './serializer.js';
import { ticks } from './time.js';

/** The repeatable events, as the reply to a join names them. */
export interface Repeatable {
  only?: string[];
  except?: string[];
}

/** The payload of `phx_reply`. */
export interface Reply {
  status: string;
  response: HandlerResponse;
}

/** What an outbox uses of its channel. */
interface OutboxContext {
  socket: Socket;
  channel: Channel;
  newKey(): string;
  /** The error of an event that gets no answer. */
  unanswered(event: string, wasSent: boolean): WaxwingError;
}

interface Send {
  readonly event: string;
  readonly body: unknown;
  resolve(response: HandlerResponse): void;
  reject(error: WaxwingError): void;
  /** When the event has entered the queue. `ticks` can stop during sleep, and `device` can go back. */
  queued?: { device: number; ticks: number };
  /** Present once the event was sent. */
  ref?: string;
  /** The join of the last try, until the channel is lost. */
  joinRef?: string;
  isRepeat?: boolean;
  timer?: unknown;
}

/** How long the answer to an event may take, and how long an event waits for a connection. */
export const ANSWER_MS = 10_000;
export const CONNECTION_MS = 5000;
/** Replaces both for a repeatable event. Nodes remember a key for 5 minutes. */
const REPEAT_MS = 240_000;
const QUEUE_MAX = 1000;
/** The end of the channel follows these refusals. */
const OF_CHANNEL = ['channel_lost', 'draining', 'superseded', 'token_expired'];

export class Outbox {
  /** The events that the next join sends: those that wait for it, and those with a key. */
  private readonly queue = new Set<Send>();
  private readonly sent = new Map<string, Send>();
  /** What the last join has announced, and the claims of its token. */
  private repeatable: Repeatable | undefined;
  private sender: Claims | undefined;
  /** Whether an event in the queue waits for the next join. Later ones must not overtake it. */
  private isStalled = false;

  constructor(
    private readonly topic: string,
    private readonly context: OutboxContext,
  ) {}

  send(event: string, payload: object): Promise<HandlerResponse> {
    return new Promise((resolve, reject) => {
      const { socket, channel } = this.context;
      const bytes = bytesOf(payload)?.slice().buffer;
      const [isJoined, repeats] = [channel.state === 'joined' && socket.isConnected(), this.repeats(event)];
      if (isJoined && !repeats) return this.transmit({ event, body: bytes ?? payload, resolve, reject });
      if (this.queue.size >= QUEUE_MAX) {
        const text = `${this.topic}: the event ${event} was not sent, because ${QUEUE_MAX} earlier ones have no answer yet`;
        throw new WaxwingError('too_many_pending', text, 'await earlier calls of send() first', this.topic);
      }
      const send = { event, body: bytes ?? copyOf(payload), resolve, reject, queued: { device: Date.now(), ticks: ticks() } };
      this.queue.add(send);
      if (isJoined && !this.isStalled) this.transmit(send);
      else this.limit(send, repeats ? REPEAT_MS : CONNECTION_MS);
    });
  }

  /** Takes what the reply to a join announces. */
  announce(repeatable: Repeatable | undefined): void {
    this.repeatable = repeatable;
  }

  /** Sends the queue after a join with this token. */
  joined(token: string | undefined): void {
    const sender = claimsOf(token ?? '');
    const before = this.sender ?? sender;
    const isSame = before.sub === sender.sub && before.iss === sender.iss && before.namespace === sender.namespace;
    [this.sender, this.isStalled] = [sender, false];
    for (const send of this.queue) {
      // A guest who logs in is the same person, but has other keys.
      const maySend = send.ref ? isSame && this.repeats(send.event) : isSame || !before.sub;
      if (maySend && ageOf(send) < REPEAT_MS) this.transmit(send);
      else this.giveUp(send);
    }
  }

  receive(ref: string, joinRef: string | undefined, { status, response }: Reply): void {
    const send = this.sent.get(ref);
    if (!send) return;
    if (status === 'ok') return this.remove(send).resolve(response);
    const refusal = response as Refusal;
    if (this.queue.has(send)) {
      // The answer to the next try decides.
      if (joinRef !== send.joinRef) return;
      if (OF_CHANNEL.includes(refusal.reason ?? '')) return void (this.isStalled = true);
    }
    const error = refused(this.topic, refusal);
    const hint = `the first try may have arrived, and a node has refused the repeat: ${refusal.message ?? error.code}`;
    const text = `${this.topic}: no answer to the event ${send.event}`;
    this.remove(send).reject(send.isRepeat ? new WaxwingError('outcome_unknown', text, hint, this.topic) : error);
  }

  /** The channel is lost. Its socket can still carry answers. */
  lost(): void {
    this.queue.forEach((send) => (send.joinRef = undefined));
  }

  /** The socket has closed, so an event without a key gets no answer. */
  disconnected(): void {
    this.sent.forEach((send) => this.queue.has(send) || this.giveUp(send));
  }

  /** Gives the events that wait for a connection their full time again. */
  extendWait(): void {
    this.queue.forEach((send) => send.ref || this.repeats(send.event) || this.limit(send, CONNECTION_MS));
  }

  /** Rejects all events, because the page has left or has another user. */
  clear(): void {
    this.sender = undefined;
    this.sent.forEach((send) => this.giveUp(send));
    this.queue.forEach((send) => this.giveUp(send));
  }

  private repeats(event: string): boolean {
    const { only, except } = this.repeatable ?? {};
    return only?.includes(event) ?? (except !== undefined && !except.includes(event));
  }

  private transmit(send: Send): void {
    const { socket, channel } = this.context;
    const repeats = this.repeats(send.event);
    send.isRepeat = send.ref !== undefined;
    send.ref ??= repeats ? this.context.newKey() : socket.makeRef();
    send.joinRef = channel.joinRef();
    this.sent.set(send.ref, send);
    if (!repeats) this.queue.delete(send);
    this.limit(send, repeats ? REPEAT_MS - ageOf(send) : ANSWER_MS);
    socket.push({ topic: this.topic, event: send.event, payload: send.body || {}, ref: send.ref, join_ref: send.joinRef }, channel);
  }

  private limit(send: Send, ms: number): void {
    platform.clearTimeout(send.timer);
    send.timer = platform.setTimeout(() => this.giveUp(send), ms);
  }

  private giveUp(send: Send): void {
    this.remove(send).reject(this.context.unanswered(send.event, send.ref !== undefined));
  }

  private remove(send: Send): Send {
    platform.clearTimeout(send.timer);
    this.queue.delete(send);
    if (send.ref) this.sent.delete(send.ref);
    return send;
  }
}

function ageOf({ queued }: Send): number {
  return queued ? Math.max(Date.now() - queued.device, ticks() - queued.ticks) : 0;
}

/** The application can change its object while the event waits. `Frames` refuses one that is no JSON. */
function copyOf(payload: object): unknown {
  try {
    return parseJson(stringify(payload));
  } catch {
    return payload;
  }
}
