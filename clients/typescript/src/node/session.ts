import { callNamespace, inNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import { reasonOf } from '../input.js';
import { invitesRepeat, ONCE_SECONDS } from '../once.js';
import { shuffled } from '../shuffle.js';
import { tooLate, Unsent, type Attachment } from './attachment.js';
import { explain } from './diagnose.js';
import { Duplicates } from './duplicates.js';
import { Interest, type Kind } from './interest.js';
import { Losses } from './losses.js';
import { Pool } from './pool.js';
import { Presences } from './presences.js';
import type { Batch, Event, Mark, PresenceEvent, Reply } from './proto.js';
import { isHelloLate, Round } from './round.js';
import { FLUSH, type Connection } from './rpc.js';
import { addTo } from './router.js';
import type { ConnectionEvent, Settings } from './settings.js';
import { Backoff, toDuration, waitAtMost } from './time.js';

/** Time limits in milliseconds. */
const FENCE = 1500; // for the old node's answers, before the client greets the new one
const SENDING_FENCE = 30_000; // the same if messages are on their way; a drain's default grace
const OVERLAP = 9000; // the old attachment continues to receive for 10 s
export const BYE = 2000;
const SILENCE = 5000; // an interruption is reported after this time

export interface SessionListener {
  /** Whether there is a subscription to the topic itself, not only to a pattern. */
  wants(topic: string): boolean;
  /** Messages that the session has not had before. */
  messages(batch: Batch): void;
  gap(topics: readonly string[], reason: string, missing?: number): void;
  /** The position of a quiet topic. */
  mark(mark: Mark): void;
  presence(event: PresenceEvent): void;
  /** After a reconnect, the node no longer accepts a subscription. */
  refused(kind: Kind, name: string, error: WaxwingError): void;
}

/**
 * Session with a cluster. It reconnects when a connection breaks, and moves to another node when its
 * node sends a GoAway. It then subscribes, tracks and watches again.
 */
export class Session {
  readonly interest = new Interest();
  readonly presences = new Presences();
  readonly losses: Losses;
  readonly pool: Pool;
  /** The attachment that receives requests. */
  private current?: Attachment;
  /** The attachment with the last welcome. Its kept snapshots would undo presence events of others. */
  private newest?: Attachment;
  /** `newest` has not ended. */
  private isAttached = false;
  private readonly waiting = new Set<(attachment?: Attachment) => void>();
  private readonly duplicates = new Duplicates();
  private token: Buffer = Buffer.alloc(0);
  private epoch = 0;
  /** The only tenant that may use the client. Absent: any may, or no node has reported it. */
  private tenant?: string;
  private endpoints: string[] = [];
  private round?: Round;
  /** A proxy has closed a connection. Proxies limit the calls of a connection, so reads then use a separate one. */
  private hasProxy = false;
  private attaching?: Promise<unknown>;
  private readonly open = new Set<Attachment>();
  private readonly closing = new AbortController();

  constructor(
    private readonly settings: Settings,
    private readonly listener: SessionListener,
  ) {
    this.losses = new Losses(settings, this.closing.signal, 'a message was not published');
    this.pool = new Pool(settings, () => this.endpoints);
  }

  /** Connects for the first time. */
  async connect(): Promise<void> {
    const first = await this.tryAll(undefined);
    if (!first) throw await explain(this.round!.failures, this.settings);
    void this.run(first);
  }

  get isClosed(): boolean {
    return this.closing.signal.aborted;
  }

  get isConnected(): boolean {
    return this.isAttached && !this.isClosed;
  }

  /**
   * Refuses a call of the application that would use another namespace than its tenant's, unless the
   * call has `named` that of the session. Background work must not call this, because it keeps the
   * tenant that opened the client.
   */
  checkTenant(named?: string): void {
    const tenant = this.tenant && callNamespace();
    if (!tenant || tenant === this.tenant || named === this.tenant) return;
    const text = `this code runs for the tenant '${tenant}', but the client is in '${this.tenant}'`;
    throw new WaxwingError('invalid', text, `use a client from connect({ namespace: '${tenant}' }), or http()`);
  }

  /** Returns pauses that end early when the client is closed. */
  newBackoff(longest = 5000): Backoff {
    return new Backoff(longest, this.closing.signal);
  }

  /** The addresses of all known nodes. The node of the session comes first. */
  addresses(): string[] {
    const here = this.current ? [this.current.address] : [];
    return [...new Set([...here, ...this.endpoints, ...this.settings.addresses])];
  }

  /** Returns the connection of the session if it leads to this address. */
  connection(address: string): Connection | undefined {
    return this.current?.address === address && !this.hasProxy ? this.current.connection : undefined;
  }

  /**
   * Sends a request and returns the answer. If the connection breaks, the next node receives the
   * request again, but only if `isRepeatable` is set. Fails with `not_owner` if `isCurrent` is
   * false before the request is sent.
   */
  async ask(
    body: Parameters<Attachment['ask']>[0],
    {
      isRepeatable = true,
      isCurrent = (): boolean => true,
      end = performance.now() + this.settings.timeout * 1000,
    } = {},
  ): Promise<Reply> {
    for (;;) {
      const attachment = await this.attached(end);
      if (!isCurrent()) throw new WaxwingError('not_owner', 'a later request has replaced this one');
      try {
        return await attachment.ask(body, isRepeatable, end);
      } catch (error) {
        if (!(error instanceof Unsent)) throw error;
        if (this.current === attachment) this.use(undefined);
      }
    }
  }

  /** Repeats a publish with a key until a node confirms or refuses it, or the time is over. */
  async askWithKey(body: Parameters<Attachment['ask']>[0]): Promise<Reply> {
    const end = performance.now() + Math.min(this.settings.timeout, ONCE_SECONDS) * 1000;
    const backoff = this.newBackoff(250);
    let unknown: WaxwingError | undefined;
    for (;;) {
      try {
        return await this.ask(body, { isRepeatable: false, end });
      } catch (error) {
        if (!(error instanceof WaxwingError)) throw error;
        if (error.code === 'outcome_unknown') unknown = error;
        if (!invitesRepeat(error)) throw unknown ?? error;
        await backoff.pause();
        if (performance.now() >= end) throw unknown ?? error;
      }
    }
  }

  /** Sends a request without waiting for an answer. If it fails, the client warns about it. */
  async tell(body: Parameters<Attachment['ask']>[0]): Promise<void> {
    const end = performance.now() + this.settings.timeout * 1000;
    for (;;) {
      const attachment = await this.attached(end);
      try {
        return await attachment.tell(body, end);
      } catch (error) {
        if (!(error instanceof Unsent)) throw error;
        if (this.current === attachment) this.use(undefined);
      }
    }
  }

  /** Sends a request to the present node, if there is one. Ignores its answer. */
  tellNode(body: Parameters<Attachment['ask']>[0]): void {
    this.current?.ask(body).catch(() => {});
  }

  async flush(): Promise<void> {
    if (this.isClosed) throw new WaxwingError('closed', 'the client is closed');
    const confirm = () => Promise.all([...this.open].map((attachment) => attachment.confirm()));
    await this.losses.flush(confirm, () => tooLate(true));
  }

  async close(): Promise<void> {
    if (this.isClosed) return;
    this.closing.abort();
    await this.attaching; // only the newest attachment can end the session
    const last = this.current;
    this.use(undefined);
    this.waiting.forEach((wake) => wake());
    await last?.bye(false, BYE);
    this.open.forEach((attachment) => attachment.close());
  }

  private use(attachment: Attachment | undefined): void {
    this.current = attachment;
    if (attachment) this.waiting.forEach((wake) => wake(attachment));
  }

  private attached(end: number): Promise<Attachment> {
    if (this.isClosed) return Promise.reject(new WaxwingError('closed', 'the client is closed'));
    if (this.current) return Promise.resolve(this.current);
    return new Promise((resolve, reject) => {
      const wake = (attachment?: Attachment) => {
        clearTimeout(timer);
        this.waiting.delete(wake);
        if (attachment) resolve(attachment);
        else if (this.isClosed) reject(new WaxwingError('closed', 'the client is closed'));
        else
          reject(
            new WaxwingError(
              'no_node',
              'not connected to any node',
              'the client continues to try; see its warnings',
            ),
          );
      };
      const timer = setTimeout(wake, end - performance.now());
      this.waiting.add(wake);
    });
  }

  private async run(first: Attachment): Promise<void> {
    for (let attachment: Attachment | undefined = first; attachment;) {
      attachment = (await this.deliver(attachment)) ?? (await this.reconnect());
    }
  }

  private async reconnect(): Promise<Attachment | undefined> {
    let attachment: Attachment | undefined;
    let isReported = false;
    const report = async () => {
      const { message } = await explain(this.round!.failures, this.settings);
      if (attachment || this.isClosed) return;
      isReported = true;
      this.settings.warn(`no connection for ${SILENCE / 1000} s; the client continues to try: ${message}`);
    };
    const timer = setTimeout(() => void report(), SILENCE);
    const backoff = this.newBackoff();
    while (!attachment && !this.isClosed) {
      attachment = await this.tryAll(undefined);
      if (!attachment) await backoff.pause();
    }
    clearTimeout(timer);
    if (isReported && attachment) this.settings.warn(`connected again, to ${attachment.address}`);
    return attachment;
  }

  /** Attaches to the first node that accepts the client. `old` receives events meanwhile. */
  private async tryAll(old: Attachment | undefined): Promise<Attachment | undefined> {
    // Random, so that the clients of a failed node spread over the others.
    this.round = new Round([...shuffled(this.endpoints), ...this.settings.addresses], this.settings, this.pool, old);
    const attaching = this.attach(this.round, old);
    this.attaching = attaching;
    return attaching;
  }

  private async attach(round: Round, old: Attachment | undefined): Promise<Attachment | undefined> {
    let restoring: { restored: Promise<void> } | undefined;
    const useOld = () => {
      if (old && !old.hasEnded) this.use(old);
    };
    const next = await round.run(this.closing.signal, async (next) => {
      try {
        restoring = await this.greet(next, old);
      } catch (error) {
        if (!isHelloLate(error)) useOld();
        throw error;
      }
    });
    if (!next) return void useOld();
    if (old && !old.hasEnded) await waitAtMost(Promise.race([restoring?.restored, next.full]), OVERLAP / 1000);
    if (!next.hasEnded) return next;
    round.failures.set(next.address, next.error ?? new WaxwingError('no_node', 'the node has ended the stream'));
    if (this.current === next) this.use(undefined);
    return undefined;
  }

  /** Opens or resumes the session, and begins to restore it. */
  private async greet(next: Attachment, old: Attachment | undefined): Promise<{ restored: Promise<void> }> {
    next.losses = this.losses;
    this.open.add(next);
    void next.end.then(() => this.open.delete(next));
    if (old && !old.hasEnded && this.current === old) {
      // The old node may refuse requests after the new welcome, so its answers come first.
      this.use(undefined);
      void old.ping();
      await waitAtMost(old.allAnswered(), (old.isSending ? SENDING_FENCE : FENCE) / 1000);
    }
    const overlap = old !== undefined && !old.hasEnded;
    const linger = this.settings.linger === undefined ? null : toDuration(this.settings.linger);
    next.isComplete = overlap || this.token.length === 0;
    const welcome = await next.hello({ resumeToken: this.token, epoch: this.epoch, overlap, linger });
    this.setNewest(next, welcome.node);
    if (this.settings.checksTenant) this.tenant = next.namespace ?? this.tenant;
    old?.supersede();
    [this.token, this.epoch, this.endpoints] = [welcome.resumeToken, welcome.epoch, welcome.endpoints];
    const restored = this.restore(next, welcome.resumed);
    this.use(next);
    return { restored };
  }

  private setNewest(next: Attachment, node: string): void {
    if (this.newest) this.reportConnection({ type: this.isAttached ? 'moved' : 'reconnected', node });
    [this.newest, this.isAttached] = [next, true];
    void next.end.then(() => {
      if (this.newest !== next) return;
      this.isAttached = false;
      const error = next.error ?? new WaxwingError('no_node', 'the node has ended the stream');
      this.reportConnection({ type: 'disconnected', node, error });
    });
  }

  /** The listener runs later, so that it can neither interrupt the session nor see half of a change. */
  private reportConnection(event: ConnectionEvent): void {
    const { namespace, onConnection, warn } = this.settings;
    if (!onConnection || this.isClosed) return;
    Promise.resolve()
      .then(() => inNamespace(namespace, () => onConnection(event)))
      .catch((error: unknown) => warn(`onConnection has failed: ${reasonOf(error)}`));
  }

  private async restore(next: Attachment, isResumed: boolean): Promise<void> {
    const { listener, settings } = this;
    await Promise.all([
      this.interest.restore(next, (kind, name, error) => listener.refused(kind, name, error)),
      this.presences.restore(next, isResumed, (topic, error) =>
        settings.warn(`presence in ${topic}: ${error.message}`),
      ),
    ]);
  }

  /**
   * Reports events until the stream ends. Returns the attachment that replaces this one. The new one
   * keeps its events until then, so the messages stay in order.
   */
  private async deliver(attachment: Attachment): Promise<Attachment | undefined> {
    let moving: Promise<Attachment | undefined> | undefined;
    attachment.listen((event) => {
      if (!event.goAway) this.receive(attachment, event);
      else if (!moving && !this.isClosed) {
        const { reason, endpoints } = event.goAway;
        // A drain lists all other nodes, and a rebalance only its target.
        if (reason !== 'rebalance' && endpoints.length > 0) this.endpoints = endpoints;
        this.hasProxy ||= attachment.isClosedByProxy;
        moving = this.move(attachment);
      }
    });
    await attachment.end;
    const next = await moving;
    if (next && attachment.error) next.isComplete = false; // the old node may have had more messages to send
    if (this.current === attachment) this.use(undefined);
    return next;
  }

  private async move(old: Attachment): Promise<Attachment | undefined> {
    const backoff = this.newBackoff(1000);
    while (!old.hasEnded && !this.isClosed) {
      const next = await this.tryAll(old);
      if (next) {
        await old.bye(true, FLUSH);
        return next;
      }
      await backoff.pause();
    }
    return undefined;
  }

  private receive(attachment: Attachment, { batch, reply, mark, gap, presence, endpoints }: Event): void {
    const { interest, listener } = this;
    if (batch) {
      const { topic, origin } = batch;
      const messages = batch.messages.filter(({ id }) => this.duplicates.isNew(topic, origin, id));
      if (messages.length === 0) return;
      interest.positions.receive(topic, messages.at(-1)!.id);
      listener.messages({ topic, origin, messages });
    } else if (reply) this.receivePositions(attachment, reply);
    else if (mark) {
      if (!listener.wants(mark.topic)) return;
      interest.positions.set(mark.topic, mark.position);
      listener.mark(mark);
    } else if (gap) {
      // After a reconnect, the replies list the topics that may have missed messages.
      if (gap.reason !== 'RECONNECTED') listener.gap(gap.topics, gap.reason.toLowerCase(), gap.missing);
    } else if (presence && attachment === this.newest) listener.presence(presence);
    else if (endpoints) this.endpoints = endpoints.addresses;
  }

  private receivePositions(attachment: Attachment, { id, topics }: Reply): void {
    const isRestored = attachment.restored.has(id);
    const accepted = topics.filter(({ error }) => !error);
    for (const { topic, position } of accepted) {
      if (!this.listener.wants(topic)) continue;
      // A new subscription may begin with the newest message, which the session may have had before.
      if (!isRestored && !this.interest.topics.has(topic)) this.duplicates.forget(topic);
      // For a topic that the session has already, only restored subscriptions get a position.
      if (position || isRestored) this.interest.positions.set(topic, position);
      if (position) this.listener.mark({ topic, position });
    }
    if (!isRestored || attachment.isComplete) return;
    const missed = new Map<string, string[]>();
    for (const { topic, recovered, reason } of accepted) {
      // Without history, the node gives no reason.
      const why = reason || 'reconnected';
      if (!recovered) addTo(missed, why, topic);
    }
    missed.forEach((names, why) => this.listener.gap(names, why));
  }
}
