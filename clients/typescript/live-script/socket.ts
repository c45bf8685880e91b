// The connection of a page: a socket of phoenix.js whose channels are parts.
import { Socket, type Channel, type SocketConnectOption } from 'phoenix';
import { pauseBefore } from '../src/browser/failover.js';
import { Part, type PartChannel } from './part.js';
import { Renewal } from './renewal.js';
import { report } from './report.js';

/** How long a WebSocket may be silent before the page tries long polling. */
const FALLBACK_MS = 2500;
/** Pauses between the joins of a part. The last one repeats. */
const REJOIN_MS = [500, 1000, 2000, 5000];
/** Shorter outages, such as the restart of a node, are repaired in silence. */
const PATIENCE_MS = 5000;

/** Spreads the attempts of many pages. */
const spread = (ms: number) => ms * (0.5 + Math.random() / 2);

export class PageSocket extends Socket {
  /** The secret that identifies the page after a reload. */
  tab = '';
  declare private transport: unknown;
  private readonly firstTransport: unknown;
  private readonly renewal = new Renewal();
  /** Attempts to connect since the last frame. phoenix.js restarts its count at each fallback. */
  private attempts = 0;
  private outageTimer: number | undefined;

  constructor(
    private readonly address: string,
    options?: Partial<SocketConnectOption>,
  ) {
    super(address, {
      longPollFallbackMs: FALLBACK_MS,
      // Others see who is online, also if the window is in the background.
      reconnectWhenHidden: true,
      reconnectAfterMs: () => spread(pauseBefore(this.attempts + 1, 1)),
      rejoinAfterMs: (attempt: number) => spread(REJOIN_MS[attempt - 1] ?? REJOIN_MS.at(-1)!),
      ...options,
      params: () => ({ tab: this.tab }),
      // phoenix.js would remember long polling, also if the node was only away.
      sessionStorage: { getItem: () => null, setItem() {} },
    } as Partial<SocketConnectOption>);
    this.firstTransport = this.transport;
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
    if (this.isConnected()) return;
    this.attempts += 1;
    this.transport = this.firstTransport;
    this.outageTimer ??= setTimeout(() => this.reportOutage(), PATIENCE_MS);
    super.connect();
  }

  override channel(topic: string, params?: object): Channel {
    const id = /^lv:(.+)/.exec(topic)?.[1];
    const token = id && document.getElementById(id)?.dataset.phxSession;
    // LiveView also creates a channel for the body, and never joins it.
    if (!token) return super.channel(topic, params);
    const open = (payload: () => object) => super.channel(topic, payload) as unknown as PartChannel;
    const part = new Part(id, token, params as () => object, open, this.renewal);
    return part.channel as unknown as Channel;
  }

  private reportOutage(): void {
    const origin = `that \`origins\` in waxwing.app.toml allows ${location.origin}`;
    report(`no connection to ${this.address}, still trying; check that nodes run, and ${origin}`);
  }
}
