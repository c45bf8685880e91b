// The parts of phoenix.js that this package uses. Its own types are a separate package, which
// applications would have to install.
import * as phoenix from 'phoenix';
import type { Details } from './message.js';

export interface Push {
  /** Whether the push has left this device, or waits for the join. */
  readonly sent: boolean;
  receive(status: 'ok' | 'error' | 'timeout', callback: (response: never) => void): Push;
  /** Restarts the time limit. */
  startTimeout(): void;
  trigger(status: 'timeout', response: object): void;
}

export interface Channel {
  state: 'closed' | 'errored' | 'joined' | 'joining' | 'leaving';
  /** The events that wait for the join. */
  readonly pushBuffer: Push[];
  /** Receives every event before the callbacks of `on`, and returns the payload. */
  onMessage: (event: string, payload: unknown, ref?: string | Details | null, joinRef?: string) => unknown;
  /** Whether an event is for this channel, and not for an earlier join. */
  isMember: (topic: string, event: string, payload: unknown, joinRef?: string | null) => boolean;
  /** `timerCalc` returns the pause before an attempt to join again, counted from 1. */
  readonly rejoinTimer: { timerCalc(attempt: number): number; scheduleTimeout(): void };
  join(): Push;
  /** The `ref` of the last join. */
  joinRef(): string;
  /** Sends the join again. The channel must have the state `errored`. */
  rejoin(): void;
  leave(): Push;
  push(event: string, payload: object, timeout: number): Push;
  /** `source` is `transport` if the socket has closed. */
  onError(callback: (reason: { reason?: string; source?: string } | undefined) => void): void;
  onClose(callback: () => void): void;
}

/** An event to the node. Events of the node have the same members. */
export interface Outgoing {
  join_ref: string | null;
  ref: string | null;
  topic: string;
  event: string;
  payload: unknown;
}

export interface Socket {
  /** `send` gets the encoded event, at once or later. */
  encode(message: Outgoing, send: (encoded: string | ArrayBuffer) => void): void;
  decode(frame: string | ArrayBuffer, receive: (message: Outgoing) => void): void;
  /** Handles a frame of the node. */
  onConnMessage(message: { data: string }): void;
  /** The class of connections, and the current one. */
  transport: unknown;
  readonly conn: { send(frame: string | ArrayBuffer): void } | null;
  /** The address for the next connection. */
  endPoint: string;
  getLongPollTransport(): unknown;
  channel(topic: string, payload: () => object): Channel;
  makeRef(): string;
  push(message: Outgoing, channel: Channel): void;
  /** Makes all channels join again. */
  triggerChanError(): void;
  connect(): void;
  disconnect(onEnd?: () => void): void;
  /** Returns `false` without a connection. The answer comes after those to all earlier events. */
  ping(onAnswer: () => unknown): boolean;
  isConnected(): boolean;
  connectionState(): string;
  onOpen(callback: () => void): void;
  onClose(callback: () => void): void;
  onMessage(callback: (message: Outgoing) => void): void;
}

export interface SocketOptions {
  params: () => object;
  sessionStorage: object;
  heartbeatIntervalMs: number;
  reconnectWhenHidden: boolean;
  reconnectAfterMs: (attempt: number) => number;
  transport?: unknown;
  longPollFallbackMs?: number;
}

export const Socket = phoenix.Socket as unknown as new (address: string, options: SocketOptions) => Socket;
