// Keeps frames from the node that would end the connection of all rooms. The page refuses them
// itself, with the reply that a node gives to an invalid request. Also keeps a connection from
// sending its token with each join.
import { frameTooLarge, reasonOf } from '../input.js';
import { Batches } from './batches.js';
import { JoinRequest } from './join.js';
import type { Outgoing, Socket } from './phoenix.js';

/** A node reads no larger frame before it has accepted a token. */
const JOIN_MAX = 64 << 10;
/** With long polling, a line break and a heartbeat can follow a frame. */
const POLL_OVERHEAD = 100;

export class Frames {
  /** The node's `limits.frame`, if the reply to a join has it. Otherwise its largest value. */
  max = 64 << 20;
  private readonly batches: Batches;
  /** The last token that the page has sent, with its connection. */
  private lastToken: { text: string; connection: unknown } | undefined;

  /** Replaces the encoder of the socket. It also waits for the payload of a join. */
  constructor(private readonly socket: Socket) {
    const encode = socket.encode.bind(socket);
    this.batches = new Batches(socket, () => this.joinMax);
    const check: Socket['encode'] = (message, send) => {
      let frame: string | ArrayBuffer = '';
      try {
        encode(message, (encoded) => (frame = encoded));
      } catch (error) {
        return this.refuse(message, 'invalid', `the event can't be sent: ${reasonOf(error).split('\n')[0]}`);
      }
      const isJoin = message.event === 'phx_join';
      const max = isJoin ? this.joinMax : this.max;
      const bytes = this.sizeOf(frame);
      if (bytes <= max) {
        if (!this.isPolling || (message.event === 'heartbeat' && message.topic === 'phoenix')) return send(frame);
        // `send` drops an event if the page has left the room meanwhile.
        return this.batches.add(bytes, () => (isJoin ? send(frame) : socket.conn?.send(frame)));
      }
      const part = isJoin ? 'frame' : message.event === 'track' ? 'metadata' : 'payload';
      const { code, message: text } = frameTooLarge(`${part}_too_large`, bytes, max);
      this.refuse(message, code, text);
    };
    socket.encode = (message, send) => {
      const { payload: join } = message;
      if (!(join instanceof JoinRequest)) return check(message, send);
      const connection = socket.conn;
      void join.complete(this.joinMax).then((complete) => {
        const { token } = join;
        // With long polling, a join can still be dropped while it waits for its request.
        const isKnown = token !== undefined && !this.isPolling && this.hasSent(token);
        check({ ...message, payload: isKnown ? { ...complete, access_token: true } : complete }, (frame) => {
          if (connection === socket.conn && join.isWanted()) this.noteToken(token);
          send(frame);
        });
      });
    };
  }

  /** Whether this is the last token that the connection has carried. It applies to all rooms. */
  hasSent(token: string): boolean {
    return this.lastToken?.text === token && this.lastToken.connection === this.socket.conn;
  }

  /** After `undefined`, the next join has the token again. */
  noteToken(text: string | undefined): void {
    this.lastToken = text === undefined ? undefined : { text, connection: this.socket.conn };
  }

  /** Calls the function after the socket has all earlier frames. */
  afterQueued(then: () => void): void {
    if (this.isPolling) this.batches.add(0, then);
    else then();
  }

  private get isPolling(): boolean {
    return this.socket.transport === this.socket.getLongPollTransport();
  }

  private get joinMax(): number {
    return Math.min(JOIN_MAX, this.max);
  }

  /** The bytes that the node receives. Long polling sends binary frames as base64. */
  private sizeOf(frame: string | ArrayBuffer): number {
    if (!this.isPolling) return typeof frame === 'string' ? utf8Length(frame) : frame.byteLength;
    return POLL_OVERHEAD + (typeof frame === 'string' ? utf8Length(frame) : 4 * Math.ceil(frame.byteLength / 3));
  }

  private refuse({ join_ref: joinRef, ref, topic, event }: Outgoing, reason: string, message: string): void {
    const receive = (name: string, payload: object) =>
      this.socket.onConnMessage({ data: JSON.stringify([joinRef, ref, topic, name, payload]) });
    // phoenix.js expects no reply while it sends.
    void Promise.resolve().then(() => {
      receive('phx_reply', { status: 'error', response: { reason, message } });
      if (event === 'phx_join') receive('phx_close', {});
    });
  }
}

function utf8Length(text: string): number {
  let bytes = text.length;
  for (let at = 0; at < text.length; at += 1) {
    const unit = text.charCodeAt(at);
    // Each half of a character with four bytes counts two.
    if (unit >= 0x80) bytes += unit < 0x800 || (unit & 0xf800) === 0xd800 ? 1 : 2;
  }
  return bytes;
}
