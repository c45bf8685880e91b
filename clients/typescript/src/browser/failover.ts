// Chooses the address for each attempt to connect, and limits its time.
import type { Socket } from './phoenix.js';
import { platform } from './platform.js';

/** Pauses between rounds in which all addresses fail, as in phoenix.js. The last one repeats. */
const PAUSES_MS = [10, 50, 100, 150, 200, 250, 500, 1000, 2000, 5000];
/** How long an address may be silent. On a slow network all are, so each round doubles the time. */
const SILENCE_MS = 3000;
const SILENCE_MS_MAX = 24_000;

/** The pause before an attempt, counted from 1. A round takes equally long with any number of addresses. */
export function pauseBefore(attempt: number, addresses: number): number {
  return (PAUSES_MS[Math.ceil(attempt / addresses) - 1] ?? PAUSES_MS.at(-1)!) / addresses;
}

export class Failover {
  private attempts = 0;
  /** Attempts since the last connection that have had no answer. */
  private silences = 0;
  private timer: unknown;
  private readonly transport: unknown;

  constructor(
    private readonly addresses: readonly string[],
    private readonly socket: Socket,
    private readonly longPollFallbackMs = 0,
  ) {
    this.transport = socket.transport;
  }

  get address(): string {
    return this.addresses[Math.max(this.attempts - 1, 0) % this.addresses.length]!;
  }

  /** Call this before each attempt. */
  next(): void {
    const { addresses, socket } = this;
    if (addresses.length > 1) {
      this.attempts += 1;
      socket.endPoint = `${this.address}/websocket`;
      // A node that is down is no reason for long polling with the next one.
      socket.transport = this.transport;
    }
    const ms = Math.min(SILENCE_MS * 2 ** Math.floor(this.silences / addresses.length), SILENCE_MS_MAX);
    platform.clearTimeout(this.timer);
    this.timer = platform.setTimeout(() => {
      // The attempt has failed by itself, and the pause before the next one is longer than this time.
      if (addresses.length === 1 && socket.connectionState() !== 'connecting') return;
      this.silences += 1;
      socket.disconnect(() => socket.connect());
    }, ms + this.longPollFallbackMs);
  }

  /** The client is connected, or closed. */
  end(): void {
    this.silences = 0;
    platform.clearTimeout(this.timer);
  }
}
