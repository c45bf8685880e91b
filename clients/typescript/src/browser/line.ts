// Notices a dead connection. It replaces the heartbeat of phoenix.js, which needs a minute for that,
// and which also ends a slow connection whose answer waits behind other frames.
//
// Invariant: only silence after a heartbeat ends a connection. A late timer never does.
import type { Socket } from './phoenix.js';
import { platform } from './platform.js';
import { ticks } from './time.js';

/** The option of phoenix.js and the parameter for the node that a `LineWatch` needs. */
export const NO_HEARTBEAT = { heartbeatIntervalMs: 2 ** 31 - 1 };
export const WATCHES_LINE = { waxwing_line: 1 };

/** After this time without a frame, the page sends a heartbeat. Any frame answers it. */
const QUIET_MS = 10_000;
const ANSWER_MS = 7000;
/** A page that only receives sends a heartbeat so often, because the node's pings can be late. */
const BUSY_MS = 30_000;
/** After a timer that is so late, frames may wait for the page. They get this time once more. */
const LATE_MS = 1000;
/** A frame of this size gets the time that it needs at 64 kbit/s, up to a limit. */
const LARGE_BYTES = 128 << 10;
const BYTES_PER_MS = 8;
const LARGE_MS_MAX = 60_000;

const arrivalOf = (bytes: number) => ticks() + Math.min(bytes / BYTES_PER_MS, LARGE_MS_MAX);

export class LineWatch {
  /** When the last frame has arrived, and when the page has sent the last heartbeat. */
  private heard = 0;
  private lastHeartbeat = 0;
  /** Present from a heartbeat in a quiet time until the next frame. */
  private pending: { until: number; wasLate: boolean } | undefined;
  /** Until when a large frame of the node, or one of the page, explains a silence. */
  private download = 0;
  private upload = 0;
  private timer: unknown;

  constructor(private readonly socket: Socket) {
    socket.onOpen(() => {
      this.lastHeartbeat = ticks();
      this.upload = 0;
      this.hear(0);
      this.check(false);
    });
    socket.onMessage(({ topic, event, payload }) => {
      const isNotice = event === 'phx_large' && topic === 'phoenix';
      this.hear(isNotice ? arrivalOf((payload as { bytes: number }).bytes) : 0);
    });
    const encode = socket.encode.bind(socket);
    socket.encode = (message, send) => encode(message, (frame) => {
      const bytes = typeof frame === 'string' ? frame.length : frame.byteLength;
      if (bytes >= LARGE_BYTES) this.upload = Math.max(this.upload, arrivalOf(bytes));
      send(frame);
    });
  }

  stop(): void {
    platform.clearTimeout(this.timer);
  }

  private hear(download: number): void {
    this.heard = ticks();
    this.pending = undefined;
    this.download = download;
  }

  private check(isLate: boolean): void {
    const { socket, upload } = this;
    this.stop();
    if (!socket.isConnected()) return;
    const now = ticks();
    const isQuiet = !this.pending && now - this.heard >= QUIET_MS;
    if (isQuiet) this.pending = { until: now + ANSWER_MS, wasLate: false };
    if (isQuiet || now - this.lastHeartbeat >= BUSY_MS) {
      this.lastHeartbeat = now;
      socket.ping(() => this.upload === upload && (this.upload = 0));
    }
    const { pending } = this;
    let due = pending ? Math.max(pending.until, this.download, upload) : this.heard + QUIET_MS;
    if (pending && now >= due) {
      if (!isLate || pending.wasLate) return this.reconnect();
      pending.wasLate = true;
      due = pending.until = now + LATE_MS;
    }
    due = Math.min(due, now + QUIET_MS, this.lastHeartbeat + BUSY_MS);
    this.timer = platform.setTimeout(() => this.check(ticks() - due > LATE_MS), Math.ceil(due - now));
  }

  private reconnect(): void {
    const { socket } = this;
    // The end of a dead connection takes seconds, so the channels learn of it first.
    socket.triggerChanError();
    socket.disconnect(() => socket.connect());
  }
}
