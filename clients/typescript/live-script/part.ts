// One live part. It stands between its channel and LiveView: it expands deltas, keeps the seal,
// gives each action one outcome, and turns each failure into another join.
//
// Invariant: LiveView sees no timeout and no refusal. It would reload the page, leave a button
// disabled, or give up a part that is not the main one.
import { expand, type Delta } from './delta.js';
import { leavingMs } from './leaving.js';
import { setAway } from './notices.js';
import { afterDiff, automatic, emit, ERROR_EVENT, FLASH_EVENT, quiet, urgent } from './page.js';
import type { Effect, Payload } from './page.js';
import type { Renewal, TokenHolder } from './renewal.js';
import { report, reportFailure, type Failure } from './report.js';
import { Action, ANSWER_MS, Queue } from './waiting.js';

/** The members of a push of phoenix.js that a part uses. Most are missing in its types. */
interface Push {
  readonly ref: string;
  receive(status: string, callback: (response: never) => void): Push;
  cancelTimeout(): void;
  reset(): void;
}

/** The same for a channel. */
export interface PartChannel {
  readonly state: 'closed' | 'errored' | 'joined' | 'joining' | 'leaving';
  /** The script adds this. */
  part?: Part;
  readonly socket: { isConnected(): boolean };
  readonly rejoinTimer: { reset(): void };
  /** Receives every event before the listeners, and returns the payload for them. */
  onMessage: (event: string | null, payload: never, ref?: string) => unknown;
  push: (event: string, payload: object, timeout?: number) => Push | Action;
  leave: () => object;
  canPush(): boolean;
  trigger(event: string, payload: object): void;
  joinRef(): string;
  rejoin(): void;
  onClose(callback: () => void): void;
}

interface Diff {
  0?: string;
  delta?: Delta;
  seal?: string;
  /** The title. */
  t?: string;
  e?: Effect[];
}

type Response = Failure & { rendered?: Diff; diff?: Diff; redirect?: object };

interface Reply {
  status: string;
  response?: Response;
}

/** What LiveView wants to send in a join. */
interface Join {
  session?: string;
}

/** A reply that no listener of phoenix.js receives. */
const IGNORED: Reply = { status: 'ignored' };
const LOST = { reason: 'connection_lost' };
const NEEDS_TOKEN = ['token_expired', 'removed', 'revoked'];
/** Refusals that the state can't have caused. */
const NOT_FOR_STATE = ['unauthenticated', 'live_off'];

/** Failures of an event that a restart of the backend can cause. */
const BACKEND_AWAY = ['handler_down', 'handler_no_answer', 'busy'];

const TABLE_CONTENT = /^(?:\s|<!--(?:(?!-->)[^])*-->)*<(tr|td|th|tbody|thead|tfoot)[\s>]/i;

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

export class Part implements TokenHolder {
  readonly id: string;
  readonly channel: PartChannel;
  isStateRefused = false;
  isNotFound = false;
  private html: Uint8Array = new Uint8Array();
  private seal: string | undefined;
  /** Whether the last change of a form has not reached the state. */
  private hasFormFailed = false;
  /** The token that the node has received last. */
  private sentToken = '';
  /** A new token that no node has accepted yet. */
  private untriedToken: string | undefined;
  /** The path of the last join. A node accepts addresses only with it. */
  private path = '';
  private hasLeft = false;
  private readonly push: (event: string, payload: object, timeout: number) => Push;
  /** Events and addresses without a reply. */
  private readonly sent = new Map<Push, Action>();
  private readonly queue = new Queue({
    send: (action) => this.send(action),
    drop: (action, failure) => this.drop(action, failure),
  });
  /** The reasons of failed joins since the last good one. Each is reported once. */
  private readonly reported = new Set<string>();

  constructor(
    private readonly element: HTMLElement,
    public token: string,
    join: () => Join,
    open: (payload: () => object) => PartChannel,
    private readonly renewal: Renewal,
  ) {
    this.id = element.id;
    const channel = (this.channel = open(() => this.joinPayload(join())));
    const leave = channel.leave.bind(channel);
    this.push = channel.push.bind(channel) as Part['push'];
    channel.part = this;
    channel.push = (event, payload) => this.begin(event, payload);
    channel.leave = () => this.leave(leave);
    channel.onMessage = (event, payload, ref) => {
      if (channel.state === 'leaving' || channel.state === 'closed') return payload;
      if (event === 'diff') return channel.state === 'joined' && !this.hasLeft ? this.complete(payload) : {};
      if (event === 'phx_reply') return this.onReply(payload, ref);
      if (event === 'phx_error') this.onError(payload ?? {});
      const isTimeout = event?.startsWith('chan_reply_') && (payload as Reply).status === 'timeout';
      return isTimeout ? this.onTimeout(event) : payload;
    };
    channel.onClose(() => {
      renewal.remove(this);
      setAway(this, false);
    });
    renewal.add(this);
    setAway(this, true);
  }

  get root(): HTMLElement | null {
    return this.hasLeft ? null : this.element;
  }

  get isLive(): boolean {
    return this.channel.state === 'joined' && this.sentToken === this.token;
  }

  setToken(token: string): void {
    this.token = this.untriedToken = token;
    this.root?.setAttribute('data-phx-session', token);
    const { channel } = this;
    if (channel.state === 'joined') this.sendToken();
    if (channel.state === 'errored' && channel.socket.isConnected()) {
      // A second join during this one would make the channel leave.
      channel.rejoinTimer.reset();
      channel.rejoin();
    }
  }

  private sendToken(): void {
    this.sentToken = this.token;
    this.push('access_token', { access_token: this.token }, ANSWER_MS)
      .receive('ok', () => this.onAccepted())
      // A join accepts more than this event, and reports its own refusal.
      .receive('error', () => this.joinAgain());
  }

  private onAccepted(): void {
    this.untriedToken = undefined;
    this.renewal.onAccepted();
  }

  private joinPayload(join: Join): object {
    this.sentToken = this.token;
    this.path = location.pathname;
    const { token: session, seal } = this;
    const version = window.liveSocket?.version();
    return { ...join, url: location.href, session, seal, delta: 1, pieces: 1, version };
  }

  private begin(event: string, payload: Payload): Action {
    const action = new Action(event, payload, this.element);
    emit('push', this.element, payload);
    const mayPass = urgent.has(payload) || (automatic.has(payload) && !action.isAddress);
    if (mayPass && this.channel.canPush()) this.send(action);
    else this.queue.add(action);
    return action;
  }

  private send(action: Action): void {
    const { event, payload } = action;
    const url = payload.url && location.origin + this.path + new URL(payload.url).search;
    const more = event === 'event' ? { query: location.search.slice(1) } : { url };
    const push = this.push(event, { ...payload, ...more }, action.left(ANSWER_MS));
    const { seal } = this;
    this.sent.set(push, action);
    push.receive('ok', (response: Response) => {
      this.sent.delete(push);
      this.end(action, response, seal !== this.seal);
    });
  }

  private drop(action: Action, failure?: Failure): void {
    // This rejects the promise of `pushEvent`.
    if (failure && action.payload.type === 'hook') action.trigger('error', failure);
    this.end(action, failure ? this.failure(action, failure) : {});
  }

  private end(action: Action, response: Response, hasNewState = false): void {
    const effects = response.diff?.e ?? [];
    const failure = response.reason ? response : effects.find(([name]) => name === ERROR_EVENT)?.[1];
    emit('ended', this.element, action.payload, failure);
    this.queue.onEnded(action, failure ? 'failed' : hasNewState ? 'new state' : 'same state');
    action.trigger('ok', response);
    if (!this.hasLeft || !action.isAwaited) return;
    // LiveView ignores the answers of a part that has left.
    for (const [name, detail] of effects) {
      if ([ERROR_EVENT, FLASH_EVENT].includes(name)) dispatchEvent(new CustomEvent(`phx:${name}`, { detail }));
    }
    queueMicrotask(() => this.channel.state === 'closed' || this.isAwaited || this.channel.leave());
  }

  private get isAwaited(): boolean {
    return [...this.sent.values()].some((it) => it.isAwaited);
  }

  /** The channel stays for the answers that the user waits for, unless a successor needs its topic. */
  private leave(leave: () => object): object {
    const mayStay = !this.hasLeft && this.isAwaited;
    this.hasLeft = true;
    this.queue.clear();
    if (mayStay) {
      const left = { receive: (status: string, callback: () => void) => (status === 'ok' && callback(), left) };
      return left;
    }
    this.loseSent();
    return leave();
  }

  private loseSent(): void {
    for (const [push, action] of [...this.sent]) {
      this.sent.delete(push);
      push.cancelTimeout();
      push.reset();
      if (action.isAddress && !this.hasLeft) this.queue.putBack(action);
      else this.end(action, this.failure(action, LOST));
    }
  }

  private onReply(reply: Reply, ref?: string): Reply {
    const { status, response = {} } = reply;
    if (this.channel.state === 'joining' && ref === this.channel.joinRef()) {
      // LiveView would throw, because the part's element has just left the page.
      if (!this.root || !document.getElementById(this.id)) return IGNORED;
      if (status === 'ok') return this.onJoined(reply);
      if (!response.redirect) return this.onRefused(response);
      if (leavingMs() === 0) return reply;
      this.joinAgain();
      return IGNORED;
    }
    const action = [...this.sent].find(([push]) => push.ref === ref)?.[1];
    if (action && status !== 'ok') return { status: 'ok', response: this.failure(action, response) };
    if (action && quiet.has(action.payload)) {
      const refusal = response.diff?.e?.find(([name]) => name === ERROR_EVENT);
      if (refusal) return { status, response: refusal[1] };
    }
    if (action?.isChange && response.diff && !this.hasLeft) this.onFormChanged(response.diff);
    const { seal } = this;
    if (response.diff) this.complete(response.diff);
    if (action && this.root) emit('answer', this.root, action.payload, response, seal !== this.seal);
    return reply;
  }

  /** A join waits for the backend, and LiveView then sends its forms again. */
  private onFormChanged({ e: events = [] }: Diff): void {
    const hasFailed = events.some(
      ([name, failure]) => name === ERROR_EVENT && BACKEND_AWAY.includes(failure.reason ?? ''),
    );
    // A join would end the later events. A later change also has all values.
    const byUser = [...this.sent.values()].filter(({ payload }) => !automatic.has(payload));
    if (hasFailed && byUser.length > 1) return;
    // An event that always fails must not cause joins without end.
    if (hasFailed && !this.hasFormFailed) queueMicrotask(() => this.joinAgain());
    this.hasFormFailed = hasFailed;
  }

  private onJoined(reply: Reply): Reply {
    const isFirst = this.html.length === 0;
    this.html = new Uint8Array();
    const rendered = this.complete(reply.response?.rendered ?? {});
    // LiveView would name the page "undefined".
    if (!document.querySelector('title')) rendered.t ??= '';
    if (isFirst) this.checkElement(rendered[0] ?? '');
    afterDiff(rendered, () => {
      if (this.root) emit('joined', this.root);
      this.queue.resume();
    });
    setAway(this, false);
    this.reported.clear();
    this.isStateRefused = this.isNotFound = false;
    // The channel has the state `joined` when this has returned.
    queueMicrotask(() => {
      if (this.sentToken === this.token) this.onAccepted();
      else this.sendToken();
    });
    return reply;
  }

  /** The browser moves a <div> out of a table. */
  private checkElement(html: string): void {
    const tag = TABLE_CONTENT.exec(html)?.[1];
    if (!tag || this.root?.localName !== 'div') return;
    const hint = `set the part's \`element\`, such as "tr", and render only that element's content`;
    report(`${this.id} is a <div>, which can't contain <${tag}>; ${hint}`);
  }

  /** A new token may help. Otherwise the page's address shows whether the part is gone. */
  private onRefused(failure: Failure): Reply {
    this.reportJoin(failure);
    this.isNotFound = failure.reason === 'not_found';
    this.isStateRefused = this.seal !== undefined && !NOT_FOR_STATE.includes(failure.reason ?? '');
    this.renewal.soon();
    this.joinAgain();
    return IGNORED;
  }

  private onTimeout(event: string | null): Reply {
    // A push of an earlier join has ended with that join.
    const refs = [this.channel.joinRef(), ...[...this.sent.keys()].map(({ ref }) => ref)];
    if (refs.some((ref) => event === `chan_reply_${ref}`)) this.joinAgain();
    return IGNORED;
  }

  /** The join has failed or ended. phoenix.js repeats it. */
  private onError(failure: Failure & { source?: string }): void {
    setAway(this, true);
    const needsToken = NEEDS_TOKEN.includes(failure.reason ?? '');
    if (needsToken && this.sentToken === this.token) this.renewal.soon();
    // An old token is no problem if a new one helps.
    const isUsual = needsToken && this.sentToken !== this.untriedToken;
    if (this.channel.state === 'joining' && !failure.source && !isUsual) this.reportJoin(failure);
    this.loseSent();
  }

  private joinAgain(): void {
    const { channel } = this;
    if (channel.state !== 'joined' && channel.state !== 'joining') return;
    channel.trigger('phx_error', { source: 'script' });
  }

  private reportJoin(failure: Failure): void {
    const reason = failure.reason ?? '';
    if (!this.reported.has(reason)) reportFailure(`${this.id} can't join yet`, failure);
    this.reported.add(reason);
  }

  /** The response that a node gives to a failed event. */
  private failure(action: Action, { reason, message }: Failure): Response {
    const { payload } = action;
    if (quiet.has(payload) || (this.hasLeft && !action.isAwaited)) return { reason, message };
    // LiveView would delay an ordinary effect until the next join.
    return { diff: this.complete({ e: [[ERROR_EVENT, { reason, message, event: payload.event }, true]] }) };
  }

  /** Turns a diff of the node into one for LiveView. */
  private complete(diff: Diff): Diff {
    const { delta, seal } = diff;
    delete diff.delta;
    delete diff.seal;
    this.seal = seal ?? this.seal;
    for (const [name, failure] of diff.e ?? []) {
      if (name !== ERROR_EVENT) continue;
      const what = failure.event ? `the event "${failure.event}"` : 'the new address';
      reportFailure(`${what} of ${this.id} has failed`, failure);
      // The backend refuses the token, as after its user has got another name.
      if (failure.reason === 'token_expired') this.renewal.soon();
    }
    if (diff[0] !== undefined) this.html = new TextEncoder().encode(diff[0]);
    if ((delta || 0 in diff) && this.root) emit('html', this.root, diff.e ?? []);
    if (!delta) return diff;
    const html = expand(this.html, delta);
    if (html) {
      diff[0] = decoder.decode((this.html = html));
    } else {
      report(`a change of ${this.id} does not fit its HTML, so the part joins again`);
      // LiveView receives the rest of this diff first.
      queueMicrotask(() => this.joinAgain());
    }
    return diff;
  }
}
