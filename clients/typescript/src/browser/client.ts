import { brief } from '../input.js';
import { optionsError } from '../options.js';
import { socketAddresses, type Address } from './address.js';
import { SharedChannel } from './channel.js';
import { checkText, WaxwingError } from './errors.js';
import { Failover, pauseBefore } from './failover.js';
import { Frames } from './frames.js';
import type { JoinOptions } from './join.js';
import { LineWatch, NO_HEARTBEAT, WATCHES_LINE } from './line.js';
import { Listeners } from './listeners.js';
import { Outage } from './outage.js';
import { Socket } from './phoenix.js';
import { platform } from './platform.js';
import { Room, type AnyEvents } from './room.js';
import { keepDigits } from './serializer.js';
import type { TokenSource } from './source.js';
import { memoryStorage, pageStorage, randomText, storedTab, type AppStorage } from './storage.js';
import { onWake, within } from './time.js';
import { Tokens } from './tokens.js';

/** The options of `connect`. */
export interface ConnectOptions {
  /**
   * Gets a token from your backend. The client calls it before the first join, before the token
   * expires, and after a node has refused the token. A call that fails, or takes 10 s, is repeated.
   */
  token?: TokenSource;
  /**
   * A secret of at least 16 characters that identifies the page after a reload, so that others see
   * neither a leave nor a join. Default: a random one in `sessionStorage`, or else in `storage`.
   */
  tab?: string;
  /** Keeps the positions of rooms with `store`. Default: `sessionStorage`. */
  storage?: AppStorage;
  /** `false` saves about 60 bytes for each message, which then has no id, time and sender. */
  details?: boolean;
  /** Uses long polling if a WebSocket does not connect within this time. */
  longPollFallbackMs?: number;
  /** Replaces the global `WebSocket`, for example by that of the package `ws`. */
  transport?: unknown;
}

/** How long `close` waits until the node has ended the user's presences. */
const CLOSE_MS = 1000;
/** How long a node has to show that the connection has survived the sleep of the device. */
const WAKE_MS = 5000;
const CONNECT_OPTIONS = ['token', 'tab', 'storage', 'details', 'longPollFallbackMs', 'transport'];
const JOIN_OPTIONS = ['presence', 'since', 'store', 'watch', 'self'];

/** Creates a client. It connects when it joins the first room, so a server can call this while it renders. */
export function connect(address: Address, options?: ConnectOptions): Client;
/** Creates a client for the node from which the page has imported `/v1/waxwing.js`. */
export function connect(options?: ConnectOptions): Client;
export function connect(first?: Address | ConnectOptions, options?: ConnectOptions): Client {
  const isOptions = options === undefined && Object.prototype.toString.call(first) === '[object Object]';
  return isOptions ? new Client(undefined, first as ConnectOptions) : new Client(first as Address, options ?? {});
}

/** A connection to the cluster, which all rooms share. */
export class Client {
  private readonly socket: Socket;
  private readonly line: LineWatch;
  private readonly frames: Frames;
  private readonly tokens: Tokens;
  private readonly storage: AppStorage;
  private readonly outage: Outage;
  private readonly failover: Failover;
  private readonly errors = new Listeners<[WaxwingError]>();
  private readonly channels = new Map<string, SharedChannel>();
  private readonly resets = new Listeners<[]>();
  private readonly hasFixedToken: boolean;
  private tab: string | undefined;
  private connections = 0;
  /** The two parts of an idempotency key. */
  private keyPrefix: string | undefined;
  private keys = 0;
  private stopWaking: (() => void) | undefined;
  private state: 'new' | 'open' | 'closed' = 'new';

  constructor(address: Address | undefined, options: ConnectOptions) {
    const addresses = socketAddresses(address);
    warnOfOptions('connect(address, options)', options, CONNECT_OPTIONS);
    const session = pageStorage();
    this.tab = options.tab;
    this.storage = options.storage ?? session ?? memoryStorage();
    this.hasFixedToken = typeof options.token === 'string';
    this.tokens = new Tokens(
      options.token,
      (error) => this.tokenFailed(error),
      () => this.channels.size > 0,
      (keepsRooms) => this.changeUser(keepsRooms),
    );
    this.outage = new Outage(addresses, (error) => this.report(error));
    this.socket = new Socket(addresses[0]!, {
      ...NO_HEARTBEAT,
      params: () => ({ tab: this.tab, ...WATCHES_LINE, ...(options.details === false ? {} : { waxwing_details: 1 }) }),
      sessionStorage: session ?? memoryStorage(),
      // Others see who is online, also if the window is in the background.
      reconnectWhenHidden: true,
      reconnectAfterMs: (attempt) => pauseBefore(attempt, addresses.length),
      transport: options.transport,
      longPollFallbackMs: options.longPollFallbackMs,
    });
    keepDigits(this.socket);
    this.failover = new Failover(addresses, this.socket, options.longPollFallbackMs);
    this.line = new LineWatch(this.socket);
    this.frames = new Frames(this.socket);
    this.observe(this.socket);
  }

  /** The address of the connection, or of the last attempt, such as `wss://live.example.com/socket`. */
  get address(): string {
    return this.failover.address;
  }

  /**
   * Joins a topic. Add your listeners right after this call, so that they miss no message. Each call
   * returns a room of its own. The page stays in the topic until all of them are left.
   */
  join<Events extends object = AnyEvents, Meta extends object = Record<string, unknown>>(
    topic: string,
    options: JoinOptions<Meta> = {},
  ): Room<Events, Meta> {
    if (this.state === 'closed') {
      throw new WaxwingError('closed', 'this client is closed', 'call connect() again', topic);
    }
    checkText('topic', topic);
    warnOfOptions('join(topic, options)', options, JOIN_OPTIONS);
    if (topic.includes('*') && !this.channels.has(topic)) warnOfPattern(topic);
    if (this.channels.size === 0) this.tokens.forget();
    const channel = this.channels.get(topic) ?? new SharedChannel(topic, {
      socket: this.socket,
      frames: this.frames,
      tokens: this.tokens,
      storage: this.storage,
      newKey: () => `once:${(this.keyPrefix ??= randomText())}:${(this.keys += 1)}`,
      problem: () => this.outage.problem,
      report: (error) => this.report(error),
      onLeft: () => this.channels.delete(topic),
    });
    this.channels.set(topic, channel);
    const room = new Room<Events, Meta>(channel, options);
    if (this.state === 'new') void this.open();
    return room;
  }

  /**
   * Calls the listener with each error that no promise returns: no node answers, or a node refuses
   * a topic. The client continues to try, unless the room has ended. Without a listener, errors go
   * to the console. Returns a function that removes the listener.
   */
  onError(listener: (error: WaxwingError) => unknown): () => void {
    return this.errors.add(listener);
  }

  /** Leaves all rooms and forgets the token, after a logout or a login. The React hooks join again. */
  reset(): void {
    if (this.hasFixedToken) {
      throw new WaxwingError('invalid', 'reset() cannot replace a fixed token', 'pass a function as the option `token` of connect()');
    }
    if (this.state === 'closed') return;
    this.tokens.forget();
    [...this.channels.values()].forEach((channel) => channel.leave());
    void this.resets.call();
  }

  /** Calls the listener after each `reset`. Returns a function that removes the listener. */
  onReset(listener: () => unknown): () => void {
    return this.resets.add(listener);
  }

  /** Leaves all rooms, and ends the connection. */
  async close(): Promise<void> {
    this.state = 'closed';
    this.channels.forEach((channel) => channel.leave());
    this.tokens.stop();
    this.outage.end();
    this.failover.end();
    this.line.stop();
    this.stopWaking?.();
    // After this answer, the node has carried out everything that the page has sent.
    await this.isSilentFor(CLOSE_MS);
    this.socket.disconnect();
  }

  private async open(): Promise<void> {
    this.state = 'open';
    this.stopWaking = onWake(() => void this.wake());
    this.tab ??= await storedTab(pageStorage() ?? this.storage);
    this.socket.connect();
  }

  /** All rooms join again on a new connection, so that none keeps the earlier user's rights. */
  private changeUser(keepsRooms: boolean): void {
    const earlier = keepsRooms ? [] : [...this.channels.values()];
    const listed = earlier.filter((channel) => channel.forgetUser());
    this.socket.triggerChanError();
    this.socket.disconnect(() => this.socket.connect());
    for (const { topic } of listed) {
      const text = `${topic}: the presence has ended, because the token names another user`;
      this.report(new WaxwingError('closed', text, 'call client.reset() after a logout or a login', topic));
    }
  }

  /** A connection can look open long after it has ended, and the timers of `line` have slept. */
  private async wake(): Promise<void> {
    this.tokens.wake();
    const { connections } = this;
    if ((await this.isSilentFor(WAKE_MS)) && connections === this.connections && this.socket.isConnected()) {
      this.socket.disconnect(() => this.socket.connect());
    }
  }

  /** Whether there is a connection on which the node does not answer in this time. */
  private isSilentFor(ms: number): Promise<boolean> {
    const answer = new Promise<void>((resolve) => {
      this.frames.afterQueued(() => {
        if (!this.socket.ping(resolve)) resolve();
      });
    });
    return within(ms, answer).then(() => false, () => true);
  }

  /** Observes each attempt to connect. */
  private observe(socket: Socket): void {
    const connect = socket.connect.bind(socket);
    // phoenix.js does not report this to a channel that it has lost before, as in a drain.
    const disconnected = () => this.channels.forEach(({ outbox }) => outbox.disconnected());
    socket.onClose(() => socket.isConnected() || disconnected());
    socket.connect = () => {
      if (this.state !== 'open' || socket.isConnected()) return;
      disconnected();
      this.failover.next();
      this.outage.attempt();
      try {
        connect();
      } catch {
        // A page with https can't open a WebSocket without TLS. The outage is reported.
      }
    };
    socket.onOpen(() => {
      this.connections += 1;
      this.outage.end();
      this.failover.end();
    });
  }

  private tokenFailed(error: WaxwingError): void {
    this.channels.forEach((channel) => channel.endIfRemoved());
    if (this.channels.size > 0) this.report(error);
  }

  private report(error: WaxwingError): void {
    if (this.state === 'closed') return;
    if (this.errors.isEmpty) platform.console.warn(`waxwing: ${error.message}`);
    else void this.errors.call(error);
  }
}

/** A topic may have this character, so the join continues. */
function warnOfPattern(topic: string): void {
  const text = `${brief(topic)}: pages have no patterns, so this room receives only the topic with this exact name`;
  platform.console.warn(`waxwing: ${text}; join each topic by its name`);
}

/** Nodes serve this client, so after their upgrade an exception would stop unchanged pages. */
function warnOfOptions(call: string, options: object, known: readonly string[]): void {
  const error = optionsError(call, options, known);
  if (error) platform.console.warn(`waxwing: ${error.message}`);
}
