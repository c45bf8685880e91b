// The connection for one namespace of a page: a socket of phoenix.js whose channels are parts.
import { Socket, type Channel, type SocketConnectOption } from 'phoenix';
import { pauseBefore } from '../src/browser/failover.js';
import { LineWatch, NO_HEARTBEAT, WATCHES_LINE } from '../src/browser/line.js';
import type { Socket as WatchedSocket } from '../src/browser/phoenix.js';
import { keepDigits } from '../src/browser/serializer.js';
import { Part, type PartChannel } from './part.js';
import { renewalOf } from './renewal.js';
import { report } from './report.js';

/** How long a WebSocket may be silent before the page tries long polling. */
const FALLBACK_MS = 2500;
/** Pauses between the joins of a part. The last one repeats. */
const REJOIN_MS = [500, 1000, 2000, 5000];
/** A node answers a join within 9 s, but its HTML can need longer on a slow line. */
const JOIN_MS = 30_000;
/** A connection without parts stays for this time, because the next page may have some. */
const IDLE_MS = 5000;
/** Shorter outages, such as the restart of a node, are repaired in silence. */
const PATIENCE_MS = 5000;

/** Spreads the attempts of many pages. */
const spread = (ms: number) => ms * (0.5 + Math.random() / 2);

export class PageSocket extends Socket {
  /** The secret that identifies the page after a reload. */
  tab = '';
  declare private transport: unknown;
  private readonly firstTransport: unknown;
  private readonly parts = new Set<Part>();
  /** From `connect` until `disconnect`. */
  private isWanted = false;
  private idleTimer: number | undefined;
  /** Attempts to connect since the last frame. phoenix.js restarts its count at each fallback. */
  private attempts = 0;
  private outageTimer: number | undefined;

  constructor(
    private readonly address: string,
    options?: Partial<SocketConnectOption>,
  ) {
    super(address, {
      ...NO_HEARTBEAT,
      timeout: JOIN_MS,
      longPollFallbackMs: FALLBACK_MS,
      // Others see who is online, also if the window is in the background.
      reconnectWhenHidden: true,
      reconnectAfterMs: () => spread(pauseBefore(this.attempts + 1, 1)),
      rejoinAfterMs: (attempt: number) => spread(REJOIN_MS[attempt - 1] ?? REJOIN_MS.at(-1)!),
      ...options,
      params: () => ({ tab: this.tab, ...WATCHES_LINE }),
      // phoenix.js would remember long polling, also if the node was only away.
      sessionStorage: { getItem: () => null, setItem() {} },
    } as Partial<SocketConnectOption>);
    this.firstTransport = this.transport;
    keepDigits(this as unknown as WatchedSocket);
    new LineWatch(this as unknown as WatchedSocket);
    this.onMessage(() => {
      this.attempts = 0;
    });
    this.onOpen(() => {
      clearTimeout(this.outageTimer);
      this.outageTimer = undefined;
    });
  }

  /** Each attempt begins with a WebSocket, because long polling is slower and needs one node. */
  override connect(): void {
    this.isWanted = true;
    if (this.isConnected()) return;
    this.attempts += 1;
    this.transport = this.firstTransport;
    this.outageTimer ??= setTimeout(() => this.reportOutage(), PATIENCE_MS);
    super.connect();
  }

  override disconnect(callback?: () => void, code?: number, reason?: string): void {
    this.isWanted = false;
    super.disconnect(callback, code, reason);
  }

  /** Connects if there are parts, unless phoenix.js already tries to. */
  connectParts(): void {
    if (this.parts.size > 0 && !this.isWanted) this.connect();
  }

  /** Returns the channel of a new part. */
  part(root: HTMLElement, token: string, params: object): Channel {
    const open = (payload: () => object) => this.channel(`lv:${root.id}`, payload) as unknown as PartChannel;
    const part = new Part(root, token, params as () => object, open, renewalOf(root));
    this.parts.add(part);
    clearTimeout(this.idleTimer);
    part.channel.onClose(() => {
      this.parts.delete(part);
      if (this.parts.size === 0) this.idleTimer = setTimeout(() => this.rest(), IDLE_MS);
    });
    return part.channel as unknown as Channel;
  }

  private rest(): void {
    clearTimeout(this.outageTimer);
    this.outageTimer = undefined;
    this.disconnect();
  }

  private reportOutage(): void {
    const origin = `that \`origins\` in waxwing.app.toml allows ${location.origin}`;
    report(`no connection to ${this.address}, still trying; check that nodes run, and ${origin}`);
  }
}
