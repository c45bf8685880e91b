// The channel of a topic, which all its rooms share.
//
// A join requests what all holders need together. If a later holder needs more, the channel joins
// again, and the node replaces the first join. For a later holder with `since`, the channel goes back
// in history. The `floor` of the others keeps them from receiving a message twice.
import { bytesOf, reasonOf } from '../input.js';
import { isRemoval, refused, WaxwingError, type HandlerResponse, type Refusal } from './errors.js';
import type { Frames } from './frames.js';
import { Holder } from './holder.js';
import { JoinRequest, type JoinOptions, type Wishes } from './join.js';
import { Message, type Details, type Gap } from './message.js';
import { ANSWER_MS, CONNECTION_MS, Outbox, type Repeatable, type Reply } from './outbox.js';
import { People, type Entries, type PeopleChange, type Person } from './people.js';
import type { Channel, Socket } from './phoenix.js';
import { covers, lowered, Position, raised } from './position.js';
import type { AppStorage } from './storage.js';
import type { Tokens } from './tokens.js';

/** What a channel uses of its client. */
export interface ChannelContext {
  socket: Socket;
  frames: Frames;
  tokens: Tokens;
  storage: AppStorage;
  /** Returns an idempotency key for an event. */
  newKey(): string;
  /** Why there is no connection, once that is known. */
  problem(): WaxwingError | undefined;
  report(error: WaxwingError): void;
  onLeft(): void;
}

interface JoinReply extends HandlerResponse {
  /** Where the messages begin. Missing if the topic has no history. */
  position?: string;
  recovered?: boolean;
  reason?: string;
  /** Why the user is not online, or does not see others. */
  presence?: Refusal;
  /** The node's `limits.frame` and time, and the events that the page may repeat. */
  waxwing?: { frame_max?: number; time?: number; repeat?: Repeatable };
}

interface SharedWishes extends Wishes {
  /** The new holders that begin with this join. */
  starters: Holder[];
  /** Whether `since` is theirs, and not the position of the channel. */
  isOfStarters: boolean;
}

/** So many refused joins have the pauses of phoenix.js. Later pauses double, up to a limit. */
const QUICK_JOINS = 3;
const PAUSE_MS_MAX = 60_000;
/** These refusals end by themselves, so only a second one in a row is reported. */
const TEMPORARY = [
  'token_expired',
  'busy',
  'draining',
  'rules_unknown',
  'token_key_pending',
  'superseded',
  'memory_short',
  'node_full',
];
/** The next join may succeed with another token. */
const OF_TOKEN = ['token_expired', 'unauthenticated', 'forbidden', 'removed'];
/** The next join would not succeed with the same metadata. */
const OF_METADATA = ['metadata_too_large', 'invalid'];
/** Each value includes the earlier ones. */
const WATCHES = ['none', 'count', 'list'] as const;

export class SharedChannel {
  readonly outbox: Outbox;
  /** The holder that has set its presence last is the last one. */
  private holders: Holder[] = [];
  private state: 'joining' | 'joined' | 'left' = 'joining';
  private readonly roster = new People<object>((people, change) => this.show(people, people.length, change));
  private readonly stopRenewals: () => void;
  private readonly channel: Channel;
  private request: JoinRequest<SharedWishes>;
  /** The position for the next join. */
  private position: string | undefined;
  /** Whether the next join is for the new holders. */
  private admits = true;
  /** What a holder receives that begins between two joins. */
  private reply: JoinReply = {};
  private online: { people: Person<object>[]; count: number } | undefined;
  private error: WaxwingError | undefined;
  /** The last metadata that the node has received since the channel was lost. */
  private sentPresence: object | undefined;
  /** Those of the binary message that comes next. */
  private details: Details | undefined;
  private wasJoined = false;
  private refusals: string[] = [];
  /** The refusal of a removed user, while the channel tries a new token. */
  private removal: Refusal | undefined;
  /** A token from before this channel may lack a new right, so its refusal is withheld for one try. */
  private olderToken: string | undefined;
  private withheld: Refusal | undefined;

  constructor(
    readonly topic: string,
    private readonly context: ChannelContext,
  ) {
    const newRequest = (): JoinRequest<SharedWishes> => {
      const isWanted = (): boolean => request === this.request && this.channel.state === 'joining';
      const request = new JoinRequest(context.tokens, (user) => this.wishes(user), isWanted);
      return request;
    };
    this.request = newRequest();
    this.olderToken = context.tokens.text;
    this.stopRenewals = context.tokens.renewals.add((token) => context.frames.hasSent(token) || this.renew(token));
    const channel = (this.channel = context.socket.channel(topic, () => (this.request = newRequest())));
    this.outbox = new Outbox(topic, { ...context, channel, unanswered: (event, wasSent) => this.unanswered(event, wasSent) });
    channel.onMessage = (event, payload, ref, joinRef) => {
      if (event === 'phx_reply') this.outbox.receive(ref as string, joinRef, payload as Reply);
      // Whatever arrives between two joins arrives again after the second one.
      if (channel.state === 'joined') this.receive(event, payload, ref ?? undefined);
      else if (event === 'phx_reply' && ref === channel.joinRef()) this.learn(payload as Reply);
      return payload;
    };
    // The answer to an event also counts after the channel has joined again.
    const isMember = channel.isMember.bind(channel);
    channel.isMember = (name, event, payload, joinRef) => isMember(name, event, payload, event === 'phx_reply' ? null : joinRef);
    const usualPause = channel.rejoinTimer.timerCalc.bind(channel.rejoinTimer);
    channel.rejoinTimer.timerCalc = (attempt) => this.longPause() ?? usualPause(attempt);
    channel.onError((error) => {
      if (error?.reason === 'token_expired') context.tokens.refuse(this.request.token);
      if (error?.source === 'transport') this.outbox.disconnected();
      this.lost();
    });
    channel.onClose(() => {
      if (this.withheld) this.fail(refused(topic, this.withheld));
      this.end();
    });
    channel
      .join()
      .receive('ok', (reply) => this.joined(reply))
      .receive('error', (refusal) => this.refused(refusal))
      .receive('timeout', () => this.notJoined());
  }

  hold(options: JoinOptions<object>): Holder {
    const storage = options.store ? this.context.storage : undefined;
    const holder = new Holder(options, new Position(this.topic, storage, (error) => this.storageFailed(error)));
    this.holders = [...this.holders, holder];
    // The application adds its listeners first.
    void Promise.resolve().then(() => this.admit());
    return holder;
  }

  release(holder: Holder): void {
    if (!this.holders.includes(holder)) return;
    if (this.holders.length === 1) return this.leave();
    this.holders = this.holders.filter((other) => other !== holder);
    holder.changeTo('left');
    this.updatePresence();
  }

  /** Ends the channel for all holders. */
  leave(): void {
    if (this.state === 'left') return;
    this.withheld = undefined;
    // The end of the channel comes before a join that a listener of `left` begins.
    this.channel.leave();
    this.end();
  }

  /** Rejects the waiting events, and drops the metadata. Returns whether there was metadata. */
  forgetUser(): boolean {
    const wasListed = this.listedHolder !== undefined;
    this.outbox.clear();
    this.channel.pushBuffer.splice(0).forEach((push) => push.trigger('timeout', {}));
    this.holders.forEach((holder) => (holder.presence = holder.listed = undefined));
    return wasListed;
  }

  /** Ends the channel of a removed user who has got no new token, or one that is refused, too. */
  endIfRemoved(): void {
    if (!this.removal) return;
    this.fail(refused(this.topic, { ...this.removal, reason: 'removed' }));
    this.leave();
  }

  async setPresence(holder: Holder, presence: object | undefined): Promise<void> {
    if (holder.state === 'left') return;
    holder.presence = presence;
    if (presence === undefined) holder.listed = undefined;
    this.holders = [...this.holders.filter((other) => other !== holder), holder];
    // Otherwise, `joined` compares it with that of the join.
    if (this.state === 'joined') await this.pushPresence();
  }

  /** Sends a presence or a token. The next join carries both, so they need no repeat. */
  private push(event: string, payload: object): Promise<HandlerResponse> {
    const body = bytesOf(payload)?.slice().buffer ?? payload;
    return new Promise((resolve, reject) => {
      const push = this.channel.push(event, body, this.state === 'joined' ? ANSWER_MS : CONNECTION_MS);
      push
        .receive('ok', resolve)
        .receive('error', (refusal) => reject(refused(this.topic, refusal)))
        .receive('timeout', () => reject(this.unanswered(event, push.sent)));
    });
  }

  /** The holders that receive messages. */
  private get admitted(): Holder[] {
    return this.holders.filter(({ isNew }) => !isNew);
  }

  /** The holder whose metadata others see. */
  private get listedHolder(): Holder | undefined {
    return this.holders.filter(({ presence }) => presence !== undefined).at(-1);
  }

  private async wishes(user: string): Promise<SharedWishes> {
    const { holders } = this;
    const waiting = this.admits ? holders.filter(({ isNew }) => isNew) : [];
    // A join has one `since`, so holders that continue at different positions begin one after another.
    const resumesAt = waiting.find((holder) => holder.resumesAt)?.resumesAt;
    const starters = waiting.filter((holder) => holder.resumesAt === resumesAt);
    await Promise.all(holders.map(({ position }) => position.load(user)));
    const sinceOf = (some: Holder[]) => some.find(({ since }) => since !== undefined)?.since;
    return {
      starters,
      isOfStarters: sinceOf(starters) !== undefined,
      since: sinceOf(starters) ?? this.position ?? sinceOf(holders),
      presence: this.listedHolder?.presence,
      watch: WATCHES[Math.max(...holders.map(({ options }) => rankOf(options.watch)))],
      self: holders.some(({ options }) => options.self) || undefined,
    };
  }

  /** Lets the new holders begin: at once, or with another join. */
  private admit(): void {
    const { error, online, reply } = this;
    const waiting = this.holders.filter(({ isNew }) => isNew);
    if (error) waiting.forEach((holder) => holder.fail(error));
    if (this.channel.state !== 'joined') return;
    const { watch, self } = this.request.sent!;
    const needsJoin = ({ options, since }: Holder) =>
      (reply.position !== undefined && (since !== undefined || options.store)) ||
      (options.self && !self) ||
      rankOf(options.watch) > rankOf(watch);
    if (waiting.some(needsJoin)) {
      this.admits = true;
      return this.joinAgain();
    }
    this.updatePresence();
    for (const holder of waiting) {
      this.enter(holder, holder.since === undefined ? undefined : 'no_history', this.position);
      if (online) holder.show(online.people, online.count, { joined: [], left: [] });
    }
  }

  private joinAgain(): void {
    this.channel.state = 'errored';
    this.channel.rejoin();
  }

  /** `gap` is the reason why the holder may miss messages. */
  private enter(holder: Holder, gap: string | undefined, position?: string): void {
    if (holder.state === 'left') return;
    if (holder.isNew && holder.wasAway && !holder.resumesAt) gap ??= 'reconnected';
    holder.isNew = false;
    holder.response = this.reply;
    holder.changeTo('joined');
    holder.position.advance(position, gap ? holder.gaps.call({ topic: this.topic, reason: gap, missing: undefined }) : Promise.resolve(true));
  }

  private joined(reply: JoinReply): void {
    if (this.state === 'left') return;
    const { position, recovered, reason } = reply;
    const { starters, isOfStarters, since } = this.request.sent!;
    const { admitted, position: before } = this;
    const goesBack = isOfStarters && position !== undefined && before !== undefined;
    [this.state, this.reply, this.wasJoined, this.admits] = ['joined', reply, true, false];
    [this.refusals, this.error, this.removal] = [[], undefined, undefined];
    this.olderToken = this.withheld = undefined;
    this.position = position ?? before;
    // Before the listeners, which can send newer events.
    this.outbox.joined(this.request.token);
    if (goesBack) {
      admitted.forEach((holder) => (holder.floor = raised(holder.floor ?? before, before)));
      starters.forEach((holder) => (holder.floor = position));
    } else {
      admitted.forEach((holder) => this.enter(holder, recovered ? undefined : (reason ?? 'reconnected'), position));
    }
    const gap = since === undefined || recovered ? undefined : (reason ?? 'no_history');
    starters.forEach((holder) => this.enter(holder, holder.position.isLost ? 'storage' : gap, position));
    if (goesBack) admitted.forEach((holder) => this.enter(holder, undefined));
    // A listener can have left.
    if (this.channel.state !== 'joined') return;
    this.continuePresence(reply.presence);
    const { text } = this.context.tokens;
    if (text !== undefined && text !== this.request.token) this.renew(text);
    if (!goesBack || covers(before, position)) return this.admit();
    // The earlier holders need messages that come before those of the new ones.
    this.position = lowered(before, position);
    this.joinAgain();
  }

  /** `refusal` is that in the reply to the join. */
  private continuePresence(refusal: Refusal | undefined): void {
    const { presence } = this.request.sent!;
    const holder = this.holders.find((one) => one.presence === presence);
    if (holder && !OF_METADATA.includes(refusal?.reason ?? '')) holder.listed = presence;
    if (refusal && (presence !== undefined || this.holders.some(({ lists }) => !lists.isEmpty))) {
      this.context.report(refused(this.topic, refusal));
    }
    this.sentPresence = presence ?? this.sentPresence;
    this.updatePresence();
  }

  private updatePresence(): void {
    if (this.state !== 'joined' || this.sentPresence === this.listedHolder?.presence) return;
    this.pushPresence().catch((error: WaxwingError) => this.state !== 'left' && this.context.report(error));
  }

  private async pushPresence(): Promise<void> {
    const holder = this.listedHolder;
    const [before, presence] = [this.sentPresence, holder?.presence];
    this.sentPresence = presence;
    try {
      await (presence === undefined ? this.push('untrack', {}) : this.push('track', presence));
      if (holder?.presence !== undefined) holder.listed = presence;
    } catch (error) {
      if (this.sentPresence === presence) this.sentPresence = before;
      if (holder && holder.presence === presence && OF_METADATA.includes((error as WaxwingError).code)) {
        holder.presence = holder.listed;
      }
      throw error;
    }
  }

  private unanswered(event: string, wasSent: boolean): WaxwingError {
    const { topic } = this;
    if (wasSent) {
      const text = `${topic}: no answer to the event ${event}`;
      return new WaxwingError('outcome_unknown', text, 'it may or may not have been sent', topic);
    }
    const text = `${topic}: the event ${event} was not sent, because the page is not in the room`;
    const hint = (this.context.problem() ?? this.error)?.message ?? 'send it again when `state` is joined';
    return new WaxwingError('not_joined', text, hint, topic);
  }

  /** Sends a new token before the node ends the connection of the old one. It applies to all channels. */
  private renew(token: string): void {
    const { context } = this;
    if (this.channel.state !== 'joined') return;
    context.frames.noteToken(token);
    this.push('access_token', { access_token: token }).then(
      () => context.tokens.acceptRenewal(),
      (error: WaxwingError) => {
        context.frames.noteToken(undefined);
        if (!context.tokens.refuseRenewal(token) || this.state === 'left') return;
        context.report(error.response ? refused(this.topic, error.response, token) : error);
      },
    );
  }

  /** Reads the reply to a join before the events that have waited for it are sent. */
  private learn({ status, response }: Reply): void {
    const reply = response as JoinReply | undefined;
    const { frame_max: frameMax, time, repeat } = reply?.waxwing ?? {};
    if (status === 'ok') this.outbox.announce(repeat);
    if (typeof frameMax !== 'number' || typeof time !== 'number') return;
    delete reply?.waxwing;
    this.context.frames.max = frameMax;
    this.context.tokens.setTime(time);
  }

  private receive(event: string, payload: unknown, ref: string | Details | undefined): void {
    const details = Array.isArray(ref) ? ref : payload instanceof ArrayBuffer ? this.details : undefined;
    const position = (typeof ref === 'string' ? ref : details?.[3]) ?? undefined;
    this.details = event === 'phx_details' ? details : undefined;
    if (/^(phx_|chan_reply_)/.test(event)) return;
    if (event === 'presence_state') this.roster.replace(payload as Entries);
    else if (event === 'presence_diff') this.roster.update(payload as object);
    else if (event === 'presence_count') {
      this.show([], (payload as { keys: number }).keys, { joined: [], left: [] });
    } else if (event === 'gap') {
      const { reason, missing } = payload as Gap;
      this.deliver(undefined, undefined, ({ gaps }) => gaps.call({ topic: this.topic, reason, missing }));
    } else if (event === 'mark' && position && !details && Object.keys(payload as object).length === 0) {
      this.deliver(position, position, () => Promise.resolve(true));
    } else {
      const message = new Message(this.topic, event, payload, details);
      this.deliver(position, message.id || position, ({ messages }) => messages.call(message));
    }
  }

  /** The stored position rises only when the listeners of all holders have succeeded. */
  private deliver(position: string | undefined, mark: string | undefined, call: (holder: Holder) => Promise<boolean>): void {
    this.position = position ?? this.position;
    const receivers = this.admitted.filter((holder) => holder.needs(mark));
    // A listener can end another holder.
    const calls = receivers.map((holder) => (holder.state === 'left' ? Promise.resolve(true) : call(holder)));
    const isHandled = Promise.all(calls).then((results) => results.every(Boolean));
    receivers.forEach((holder) => holder.position.advance(position, isHandled));
  }

  private refused(refusal: Refusal): void {
    this.lost();
    const code = refusal.reason ?? '';
    this.withheld = undefined;
    if (OF_TOKEN.includes(code)) this.context.tokens.refuse(this.request.token);
    if (this.removal && !TEMPORARY.includes(code) && OF_TOKEN.includes(code)) return this.endIfRemoved();
    if (isRemoval(refusal)) {
      this.removal = refusal;
      // A new token would bring the user back into the topic at once.
      if (code === 'removed' && this.wasJoined) this.endIfRemoved();
      return;
    }
    if (code === 'forbidden' && this.olderToken && this.olderToken === this.request.token) {
      [this.olderToken, this.withheld] = [undefined, refusal];
      return this.waitForNextToken();
    }
    if (code === 'token_expired' && this.refusals.length === 0) this.waitForNextToken();
    const isReported = TEMPORARY.includes(code) ? this.refusals.length === 1 : !this.refusals.includes(code);
    this.refusals.push(code);
    // phoenix.js has set its timer before this refusal was counted.
    if (this.longPause() !== undefined) this.channel.rejoinTimer.scheduleTimeout();
    if (isReported) this.fail(refused(this.topic, refusal, this.request.token));
  }

  /** Hundreds of rooms can be refused together, so a refusal that lasts makes the joins rare. */
  private longPause(): number | undefined {
    const { refusals } = this;
    const code = refusals.at(-1) ?? '';
    if (refusals.length <= QUICK_JOINS || TEMPORARY.includes(code) || /^(handler_|timeout$)/.test(code)) return undefined;
    return Math.min(10_000 * 2 ** (refusals.length - QUICK_JOINS), PAUSE_MS_MAX) * (0.5 + Math.random() / 2);
  }

  /** A node delays a refusal by up to 4 s, so the waiting events get their full time for the next join. */
  private waitForNextToken(): void {
    this.outbox.extendWait();
    this.channel.pushBuffer.forEach((push) => push.startTimeout());
  }

  private notJoined(): void {
    this.lost();
    // Without a connection or a token, the client reports why.
    if (!this.context.socket.isConnected() || !this.request.sent) return;
    if (this.refusals.includes('timeout')) return;
    this.refusals.push('timeout');
    const text = `${this.topic}: the node has not answered within 10 s`;
    this.fail(new WaxwingError('timeout', text, 'the page tries again', this.topic));
  }

  private fail(error: WaxwingError): void {
    this.error = error;
    this.holders.forEach((holder) => holder.fail(error));
    this.context.report(error);
  }

  private show(people: Person<object>[], count: number, change: PeopleChange<object>): void {
    this.online = { people, count };
    this.admitted.forEach((holder) => holder.show(people, count, change));
  }

  private lost(): void {
    if (this.state === 'left') return;
    [this.state, this.sentPresence] = ['joining', undefined];
    this.outbox.lost();
    this.holders.forEach((holder) => holder.changeTo('joining'));
  }

  private end(): void {
    if (this.state === 'left') return;
    const { holders } = this;
    [this.state, this.holders, this.removal] = ['left', [], undefined];
    this.stopRenewals();
    this.outbox.clear();
    this.context.onLeft();
    holders.forEach((holder) => holder.changeTo('left'));
  }

  private storageFailed(error: unknown): void {
    const text = `${this.topic}: the option \`storage\` of connect() has failed: ${reasonOf(error)}`;
    this.context.report(new WaxwingError('storage', text, 'positions may be lost at a restart', this.topic));
  }
}

/** Nodes take an unknown value for `list`. */
function rankOf(watch: JoinOptions['watch']): number {
  return WATCHES.indexOf(watch === 'none' || watch === 'count' ? watch : 'list');
}
