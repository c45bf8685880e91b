// One live part. It stands between its channel and LiveView: it expands deltas, keeps the seal, and
// turns each failure into another join.
//
// Invariant: LiveView sees no timeout and no refusal. It would reload the page, leave a button
// disabled, or give up a part that is not the main one.
import { expand, type Delta } from './delta.js';
import { LOCK } from './drafts.js';
import { setAway } from './notices.js';
import { afterDiff, automatic, emit, ERROR_EVENT, privateOf, quiet } from './page.js';
import type { Effect, Payload } from './page.js';
import type { Renewal, TokenHolder } from './renewal.js';
import { report, reportFailure, type Failure } from './report.js';

/** The members of a push of phoenix.js that a part uses. Most are missing in its types. */
interface Push {
  readonly ref: string;
  readonly event: string;
  payload(): Payload;
  receive(status: string, callback: (response: never) => void): Push;
  trigger(status: string, response: object): void;
  cancelTimeout(): void;
}

/** The same for a channel. */
export interface PartChannel {
  readonly state: 'closed' | 'errored' | 'joined' | 'joining' | 'leaving';
  /** The script adds this. */
  part?: Part;
  readonly socket: { isConnected(): boolean };
  readonly rejoinTimer: { reset(): void };
  /** Pushes that are sent after the next join. */
  readonly pushBuffer: Push[];
  /** Receives every event before the listeners, and returns the payload for them. */
  onMessage: (event: string | null, payload: never, ref?: string) => unknown;
  push: (event: string, payload: object, timeout?: number) => Push;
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

interface Reply {
  status: string;
  response?: Failure & { rendered?: Diff; diff?: Diff; redirect?: object };
}

/** What LiveView wants to send in a join. */
interface Join {
  session?: string;
  url?: string;
  redirect?: string;
}

/** Users are promised a result or an error within 15 s, and a node answers within 14 s. */
const ANSWER_MS = 14_700;
/** A reply that no listener of phoenix.js receives. */
const IGNORED: Reply = { status: 'ignored' };
const NEEDS_TOKEN = ['token_expired', 'removed', 'revoked'];
/** Refusals that the state can't have caused. */
const NOT_FOR_STATE = ['unauthenticated', 'live_off'];

/** Failures of an event that a restart of the backend can cause. */
const BACKEND_AWAY = ['handler_down', 'handler_no_answer', 'busy'];

const TABLE_CONTENT = /^(?:\s|<!--(?:(?!-->)[^])*-->)*<(tr|td|th|tbody|thead|tfoot)[\s>]/i;

const decoder = new TextDecoder('utf-8', { ignoreBOM: true });

export class Part implements TokenHolder {
  readonly channel: PartChannel;
  isStateRefused = false;
  private html: Uint8Array = new Uint8Array();
  private seal: string | undefined;
  /** Whether the last change of a form has not reached the state. */
  private hasFormFailed = false;
  /** The token that the node has received last. */
  private sentToken = '';
  /** A new token that no node has accepted yet. */
  private untriedToken: string | undefined;
  /** Whether LiveView has created this part for a link to another page. */
  private isLink = false;
  /** Events and addresses without a reply. */
  private readonly waiting = new Set<Push>();
  /** The reasons of failed joins since the last good one. Each is reported once. */
  private readonly reported = new Set<string>();

  constructor(
    readonly id: string,
    public token: string,
    join: () => Join,
    open: (payload: () => object) => PartChannel,
    private readonly renewal: Renewal,
  ) {
    const channel = (this.channel = open(() => this.joinPayload(join())));
    const push = channel.push.bind(channel);
    channel.part = this;
    channel.push = (event, payload) => {
      if (this.root) emit('push', this.root, payload);
      return this.observe(push(event, payload, ANSWER_MS));
    };
    channel.onMessage = (event, payload, ref) => {
      if (channel.state === 'leaving' || channel.state === 'closed') return payload;
      if (event === 'diff') return channel.state === 'joined' ? this.complete(payload) : {};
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
    return document.getElementById(this.id);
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
    this.channel
      .push('access_token', { access_token: this.token })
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
    this.isLink = Boolean(join.redirect);
    const { token: session, seal } = this;
    // After a new query from the backend, LiveView's `url` can be relative.
    const url = join.url && location.href;
    const version = window.liveSocket?.version();
    return { ...join, url, session, seal, delta: 1, pieces: 1, version };
  }

  private observe(push: Push): Push {
    if (push.event === 'access_token') return push;
    this.waiting.add(push);
    return push.receive('ok', () => this.waiting.delete(push));
  }

  private onReply(reply: Reply, ref?: string): Reply {
    const { status, response = {} } = reply;
    if (this.channel.state === 'joining' && ref === this.channel.joinRef()) {
      // LiveView would throw, because the part's element has just left the page.
      if (!this.root) return IGNORED;
      if (status === 'ok') return this.onJoined(reply);
      // LiveView loads the address, so that its view checks the user.
      return response.redirect || this.isLink ? reply : this.onRefused(response);
    }
    const push = [...this.waiting].find((it) => it.ref === ref);
    if (push && status !== 'ok') return { status: 'ok', response: this.failure(push, response) };
    if (push && quiet.has(push.payload())) {
      const refusal = response.diff?.e?.find(([name]) => name === ERROR_EVENT);
      if (refusal) return { status, response: refusal[1] };
    }
    if (push?.payload().meta?._target && response.diff) this.onFormChanged(response.diff);
    const { seal } = this;
    if (response.diff) this.complete(response.diff);
    if (push && this.root) emit('answer', this.root, push.payload(), response, seal !== this.seal);
    return reply;
  }

  /** A join waits for the backend, and LiveView then sends its forms again. */
  private onFormChanged({ e: events = [] }: Diff): void {
    const hasFailed = events.some(
      ([name, failure]) => name === ERROR_EVENT && BACKEND_AWAY.includes(failure.reason ?? ''),
    );
    // A join would end the later events. A later change also has all values.
    const byUser = [...this.waiting].filter((push) => !automatic.has(push.payload()));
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
    // LiveView would show these outdated copies after the next event of their elements.
    for (const it of this.root?.querySelectorAll(`[${LOCK}]`) ?? []) delete privateOf(it)[LOCK];
    afterDiff(rendered, () => this.root && emit('joined', this.root));
    setAway(this, false);
    this.reported.clear();
    this.isStateRefused = false;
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
    this.isStateRefused = this.seal !== undefined && !NOT_FOR_STATE.includes(failure.reason ?? '');
    this.renewal.soon();
    this.joinAgain();
    return IGNORED;
  }

  private onTimeout(event: string | null): Reply {
    // A push of an earlier join has ended with that join.
    const refs = [this.channel.joinRef(), ...[...this.waiting].map(({ ref }) => ref)];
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
    for (const push of [...this.waiting]) {
      if (push.event === 'live_patch') {
        // An address does no harm twice, and LiveView shows no change until it has the reply.
        push.cancelTimeout();
        if (!this.channel.pushBuffer.includes(push)) this.channel.pushBuffer.push(push);
      } else {
        push.trigger('ok', this.failure(push, { reason: 'connection_lost' }));
      }
    }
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
  private failure(push: Push, { reason, message }: Failure): Failure & { diff?: Diff } {
    if (quiet.has(push.payload())) return { reason, message };
    const { event } = push.payload();
    return { diff: this.complete({ e: [[ERROR_EVENT, { reason, message, event }]] }) };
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
