import { checkPlain, findApp, isPublic, NODE_NAME, SET_APP, type App, type AppOptions } from '../app.js';
import { batchRow, checkId, type Batch, type BatchOptions, type NewJob } from '../batches.js';
import { callNamespace, jobNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import { bytesOf, checkNames, wellFormed, wellFormedHeaders } from '../input.js';
import { jobRow, toStorable, type JobCall, type JobOptions, type StoredJob } from '../jobs.js';
import { accessHeaders, findKey, opensAllTenants } from '../key.js';
import { decode, encode, Message, textOf } from '../model.js';
import type { Data, Json, Person, Presence, Published } from '../model.js';
import type { Send } from '../node/pinned.js';
import { onceKey } from '../once.js';
import { checkOptions, checkSameNamespace, clientArguments } from '../options.js';
import { removal, type RemoveOptions } from '../removal.js';
import { runtime } from '../runtime.js';
import { shuffledForProcess } from '../shuffle.js';
import { eventRow, type HttpSendOptions, type SentEvent } from '../state.js';
import { untilUnblocked } from '../stateful/own-topic.js';
import { Requests, type Outcome } from './requests.js';
import { checkTokenOptions, token, type TokenOptions } from './token.js';

export interface HttpOptions extends AppOptions {
  /** Key or token. Default: `WAXWING_KEY`, or the content of `keyFile`. */
  key?: string;
  /** Default: `WAXWING_KEY_FILE`. */
  keyFile?: string;
  /** For calls that name no namespace. */
  namespace?: string;
  /** Seconds that a request may take. Default: 4. */
  timeout?: number;
  /** Replaces the global `fetch`. */
  fetch?: typeof globalThis.fetch;
}

export interface TenantOptions {
  /** The tenant of this call. */
  namespace?: string;
}

export interface HttpPublishOptions extends TenantOptions {
  event?: string;
  headers?: Record<string, string>;
  /** What the node confirms, `node` by default. */
  confirm?: 'none' | 'node' | 'cluster';
  /**
   * Subscribers receive one message for a topic and key within 5 minutes. The client repeats the
   * publish until its `timeout`.
   */
  once?: string;
}

/** A message for `publishMany`. */
export interface NewMessage {
  topic: string;
  data: Data;
  event?: string;
  headers?: Record<string, string>;
  /** A key, as in `publish`. The client repeats the request if all messages have one. */
  once?: string;
}

/** A part of the messages that the nodes keep, the oldest first. */
export interface History {
  messages: Message[];
  /** Where the next part begins: pass it as `since`. */
  position: string;
  more: boolean;
  /** Whether no message is missing. Otherwise, `reason` has the cause. */
  recovered: boolean;
  reason: string;
}

/** @internal A node, with the options for `request` of Node.js. */
export interface Endpoint {
  url: string;
  headers: Record<string, string>;
  ca?: string;
  servername?: string;
}

const FIRST_FETCH = globalThis.fetch;
const HISTORY_SECONDS = 10; // a node waits up to 8 s for the messages of others
const REMOVE_SECONDS = 15; // and up to 10 s for a removal
const SEND_SECONDS = 15; // and up to 9 s for the answer to a stored event
const CONNECT_SECONDS_MAX = 60;
/** No setting allows more. A node does not read much larger requests to their end, so its answer can be lost. */
const BYTES_MAX = { payload: 6 << 20, metadata: 64 << 10 };
/** Keys that a header can hold: ASCII without spaces and double quotes. */
const PLAIN_KEY = /^[!#-~]+$/;
/** Events that a header can hold. */
const PLAIN_EVENT = /^(?! )\P{Cc}{0,1024}(?<! )$/u;

/**
 * Creates a client for the HTTP API. With the variable `WAXWING_APP`, it needs no argument. Addresses,
 * or the variable `WAXWING_URL`, replace those of the app. The default is the first node of `waxwing dev`.
 *
 *     const waxwing = http();
 */
export function http(...args: [...addresses: string[], options: HttpOptions] | string[]): Http {
  return new Http(...clientArguments('http', args));
}

/** A client for the HTTP API. Each call takes a tenant as the option `namespace`. */
export class Http {
  private readonly requests: Requests;
  private readonly namespace?: string;
  /** Any other key than the app's has its own namespace. */
  private readonly opensAllTenants: boolean;
  /** `console.log` does not show this field, which has secrets. */
  readonly #app?: App;
  readonly #endpoints: Endpoint[];

  /** @internal */
  constructor(addresses: string[], options: HttpOptions, plain?: Send) {
    const variable = runtime.variable('WAXWING_URL');
    const given = (addresses.length > 0 || !variable ? addresses : variable.split(',')).map(checkUrl);
    const currentKey = findKey(options, (text) => console.warn(`waxwing: ${text}`));
    const key = currentKey();
    const app = findApp(options.app, given.length > 0 || key !== '');
    const ofApp = app?.http.map((address) => `http${app.ca || isPublic(app) ? 's' : ''}://${address}`);
    const urls = given.length > 0 ? given : shuffledForProcess(ofApp ?? ['http://127.0.0.1:7402']);
    const { fetch: own, timeout = 4 } = options;
    const isPinned = (url: string) => Boolean(app?.ca) && url.startsWith('https:');
    if (app && !key) given.filter((url) => !isPinned(url)).forEach((url) => checkPlain(app, url, app.http));
    // A key and an address of one's own also work where the authority can't be checked.
    const mustPin = !key || given.length === 0;
    if (own && mustPin && urls.some(isPinned)) {
      const hint = 'leave it out, or pass an address and a key';
      throw new WaxwingError('invalid', "the option fetch can't check the authority of WAXWING_APP", hint);
    }
    const connectSeconds = Math.min(timeout, CONNECT_SECONDS_MAX) / (urls.length + 1);
    const pins = app?.ca && (mustPin || (!own && runtime.canPin));
    const pinned = pins ? runtime.pinnedFetch(app.ca, NODE_NAME, connectSeconds) : undefined;
    const direct = app && given.length === 0 && !own ? runtime.plainFetch?.(connectSeconds) : undefined;
    // A test or a framework may have replaced the global `fetch` to see the requests.
    const unpinned = () => plain ?? (fetch === FIRST_FETCH ? direct : undefined);
    // Some platforms refuse `fetch` as the method of another object.
    const send: Send = (url, init) =>
      ((isPinned(url) && pinned) || (url.startsWith('http:') && unpinned()) || own || fetch)(url, init);
    const { namespace } = options;
    const access = () => accessHeaders(currentKey() || app?.key, namespace);
    this.requests = new Requests(urls, access, timeout, send, (named) => this.tenantOf(named));
    this.#endpoints = urls.map((url) => ({
      url,
      headers: { ...access(), 'content-type': 'application/json' },
      ...(isPinned(url) && { ca: app?.ca, servername: NODE_NAME }),
    }));
    this.namespace = options.namespace?.trim() || undefined;
    this.opensAllTenants = opensAllTenants(key, app);
    this.#app = app;
  }

  /** The address that pages connect to. It also serves `/v1/waxwing.js`. */
  get pagesUrl(): string {
    return this.pagesUrls[0]!;
  }

  /** All addresses for pages, if `WAXWING_APP` has several. */
  get pagesUrls(): string[] {
    if (this.#app) return [...this.#app.pages];
    throw new WaxwingError('invalid', 'WAXWING_APP is not set, and has the address for pages', SET_APP);
  }

  /** Returns a signed token for a user, as the function `token` does. */
  token(options: TokenOptions): string {
    checkTokenOptions(options);
    const isOwn = options.secret !== undefined || options.issuer !== undefined;
    const issuer = isOwn ? {} : { secret: this.#app?.tokenSecret ?? '', issuer: this.#app?.name };
    return token({ ...options, ...issuer, namespace: this.tenantOf(options.namespace) });
  }

  /**
   * Publishes text, bytes, or anything that JSON can hold. If certainly no node has accepted the
   * message, the client tries again for 2 seconds. Without `once`, it never sends a message twice.
   * After an error with the code `outcome_unknown`, the message may or may not have been published.
   */
  async publish(
    topic: string,
    data: Data,
    options: HttpPublishOptions = {},
  ): Promise<Published> {
    checkOptions('publish(topic, data, options)', options, ['event', 'headers', 'confirm', 'once', 'namespace']);
    const { event = '', headers, confirm = 'node', namespace } = options;
    const header = PLAIN_EVENT.test(event) ? runtime.toHeader(String(event)) : undefined;
    const once = onceKey(options.once);
    // This request has the topic, the event and the key in its body, which can hold any text.
    if (headers || header === undefined || isDots(topic) || (once && !PLAIN_KEY.test(once))) {
      const [published] = await this.publishMany([{ topic, data, event, headers, once }], { confirm, namespace });
      if (published instanceof WaxwingError) throw published;
      return published!;
    }
    return this.requests.json<Published>(`${pathOf(topic)}/publish?confirm=${confirm}`, 'id', {
      method: 'POST',
      namespace,
      headers: { ...(event && { 'waxwing-event': header }), ...(once && { 'idempotency-key': once }) },
      isKeyed: once !== undefined,
      body: checkSize('payload', encode(data)),
      isRepeatable: false,
    });
  }

  /**
   * Publishes up to 1,000 messages in one request. The result of a message is an error if only this
   * message has failed.
   */
  async publishMany(
    messages: readonly NewMessage[],
    options: Pick<HttpPublishOptions, 'confirm' | 'namespace'> = {},
  ): Promise<(Published | WaxwingError)[]> {
    checkOptions('publishMany(messages, options)', options, ['confirm', 'namespace']);
    const { confirm = 'node', namespace } = options;
    for (const message of messages) checkMessage(message, this.tenantOf(namespace));
    const rows = messages.map(toRow);
    const valid = rows.filter((row) => !(row instanceof WaxwingError));
    const { results } = await this.requests.json<{ results: (Published & { error?: WaxwingError })[] }>(
      `/v1/publish?confirm=${confirm}`,
      'results',
      {
        method: 'POST',
        namespace,
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(valid),
        isKeyed: valid.length > 0 && valid.every((row) => 'once' in row && row.once),
        isRepeatable: false,
      },
    );
    return rows.map((row) => {
      if (row instanceof WaxwingError) return row;
      const { error, ...published } = results.shift()!;
      return error ? new WaxwingError(error.code, error.message, error.hint || undefined) : published;
    });
  }

  /**
   * Enqueues a job, and returns its id. The nodes need a database. After an error with the code
   * `outcome_unknown` or `database_down`, the job may exist. The option `once` makes a repeat safe.
   */
  async enqueue(queue: string, kind: string, payload?: Json, { namespace, ...options }: JobOptions = {}): Promise<number> {
    checkNames(queue);
    const path = `/v1/queues/${encodeURIComponent(queue)}/jobs`;
    return this.store(path, 'id', jobRow(kind, payload, options), namespace);
  }

  /** Enqueues up to 1,000 jobs as a batch, and returns its id. Errors are those of `enqueue`. */
  async enqueueBatch(jobs: readonly NewJob[], options: BatchOptions = {}): Promise<number> {
    return this.store('/v1/batches', 'id', batchRow(jobs, options), options.namespace);
  }

  /** Adds up to 1,000 jobs to a batch that has not ended, for example from one of its jobs. */
  async addToBatch(id: number | string, jobs: readonly NewJob[], options: TenantOptions = {}): Promise<void> {
    const { namespace } = checkOptions('addToBatch(id, jobs, options)', options, ['namespace']);
    await this.store(`/v1/batches/${checkId(id)}/jobs`, undefined, batchRow(jobs), namespace);
  }

  /** Returns a job with its record. A cancelled or expired job is an error with the code `not_found`. */
  async job(id: number | string, options: TenantOptions = {}): Promise<StoredJob> {
    const { namespace } = checkOptions('job(id, options)', options, ['namespace']);
    return this.requests.json(`/v1/jobs/${checkId(id)}`, 'status', { namespace: this.tenantOfJobs(namespace) });
  }

  /**
   * Deletes a job, and returns it. The signal of a running job aborts, and its result is ignored. A job
   * that is done is an error with the code `conflict`, and an unknown job one with `not_found`.
   */
  async cancelJob(id: number | string, options: TenantOptions = {}): Promise<StoredJob> {
    const { namespace } = checkOptions('cancelJob(id, options)', options, ['namespace']);
    const request = { method: 'DELETE', namespace: this.tenantOfJobs(namespace) };
    return this.requests.json(`/v1/jobs/${checkId(id)}`, 'status', request);
  }

  /** Returns the counts of a batch. */
  async batch(id: number | string, options: TenantOptions = {}): Promise<Batch> {
    const { namespace } = checkOptions('batch(id, options)', options, ['namespace']);
    return this.requests.json(`/v1/batches/${checkId(id)}`, 'total', { namespace: this.tenantOfJobs(namespace) });
  }

  private tenantOf(namespace?: string): string | undefined {
    return namespace ?? this.namespace ?? (this.opensAllTenants ? callNamespace() : undefined);
  }

  /** With any key, a job keeps its own namespace in calls about jobs. */
  private tenantOfJobs(namespace?: string): string | undefined {
    return this.tenantOf(namespace) ?? jobNamespace();
  }

  private async store(path: string, member: 'id' | undefined, row: { once?: string }, namespace?: string) {
    const request = {
      method: 'POST',
      namespace: this.tenantOfJobs(namespace),
      headers: { 'content-type': 'application/json' },
      body: checkSize('payload', toStorable(row)),
      isRepeatable: false,
      // The node may have lost its database after the commit.
      doubtfulCode: row.once ? undefined : 'database_down',
    };
    try {
      return (await this.requests.json<{ id: number }>(path, member, request)).id;
    } catch (error) {
      if (!(error instanceof WaxwingError) || error.code !== 'outcome_unknown') throw error;
      throw new WaxwingError(error.code, 'the job may or may not be enqueued', 'pass once, and repeat the call');
    }
  }

  /** @internal */
  async progress({ id, attempt, namespace }: JobCall, json: string): Promise<void> {
    await this.requests.json(`/v1/jobs/${checkId(id)}/progress`, undefined, {
      method: 'POST',
      namespace,
      headers: { 'content-type': 'application/json' },
      body: `{"attempt":${attempt},"progress":${json}}`,
    });
  }

  /** @internal */
  work<Reply>(body: string, seconds: number, signal: AbortSignal): Promise<Outcome<Reply>> {
    return this.requests.once('/v1/work', 'jobs', { body, signal }, seconds);
  }

  /** @internal */
  endpoints(): Endpoint[] {
    return this.#endpoints;
  }

  /** @internal */
  get nodeCount(): number {
    return this.requests.addresses.length;
  }

  /**
   * Sends an event to a topic with state, and returns the handler's answer. A refusal is a result
   * with the status `error`. After an error with the code `outcome_unknown` or `database_down`, the
   * event may count. The option `once` makes a repeat safe.
   */
  async send(
    topic: string,
    event: string,
    payload?: Json,
    { namespace, wait = true, user, once, ...others }: HttpSendOptions = {},
  ): Promise<SentEvent> {
    const path = `${pathOf(topic)}/events${wait ? '' : '?wait=false'}`;
    const request = {
      method: 'POST',
      namespace,
      headers: { 'content-type': 'application/json' },
      body: checkSize('payload', toStorable(eventRow(event, payload, { user, once }, others))),
      isRepeatable: false,
      doubtfulCode: once ? undefined : 'database_down',
      patience: wait ? SEND_SECONDS : 0,
    };
    if (wait) await untilUnblocked(this.tenantOf(namespace), topic);
    try {
      return await this.requests.json<SentEvent>(path, 'status', request);
    } catch (error) {
      if (!(error instanceof WaxwingError) || error.code !== 'outcome_unknown') throw error;
      const text = 'the event may or may not be stored';
      throw new WaxwingError(error.code, text, 'pass once, and repeat the call');
    }
  }

  /** Returns the state of a topic. A topic without a stored state has `null` and the version 0. */
  async state<State = Json>(
    topic: string,
    options: TenantOptions = {},
  ): Promise<{ state: State | null; version: number }> {
    const { namespace } = checkOptions('state(topic, options)', options, ['namespace']);
    return this.requests.json(`${pathOf(topic)}/state`, 'version', { namespace });
  }

  /** Deletes the state of a topic, with its timers and its waiting events. */
  async deleteState(topic: string, options: TenantOptions = {}): Promise<void> {
    const { namespace } = checkOptions('deleteState(topic, options)', options, ['namespace']);
    await this.requests.json(`${pathOf(topic)}/state`, undefined, { method: 'DELETE', namespace });
  }

  /** Returns who is present in a topic. */
  async who(topic: string, options: TenantOptions = {}): Promise<Person[]> {
    const { namespace } = checkOptions('who(topic, options)', options, ['namespace']);
    const people = new Map<string, Person>();
    for (let page = ''; ;) {
      const answer = await this.requests.json<PresencePage>(`${pathOf(topic)}/presence${page}`, 'keys', { namespace });
      for (const { key, metas } of answer.keys) {
        const person = people.get(key) ?? { key, presences: [] };
        person.presences.push(...metas.map(toPresence));
        people.set(key, person);
      }
      if (!answer.next_page) return [...people.values()];
      page = `?page=${encodeURIComponent(answer.next_page)}`;
    }
  }

  /** Returns how many people are present in a topic. */
  async count(topic: string, options: TenantOptions = {}): Promise<number> {
    const { namespace } = checkOptions('count(topic, options)', options, ['namespace']);
    const path = `${pathOf(topic)}/presence/count`;
    return (await this.requests.json<{ keys: number }>(path, 'keys', { namespace })).keys;
  }

  /** Lists `key` as present for `ttl` seconds, 30 by default. Call it again before they end. */
  async present(
    topic: string,
    key: string,
    meta?: Data,
    options: { id?: string; ttl?: number; namespace?: string } = {},
  ): Promise<void> {
    checkOptions('present(topic, key, meta, options)', options, ['id', 'ttl', 'namespace']);
    const { id = '1', ttl = 30, namespace } = options;
    const path = `${pathOf(topic, key, id)}?ttl=${Math.round(ttl * 1000)}ms`;
    await this.requests.json(path, undefined, { method: 'PUT', namespace, body: checkSize('metadata', encode(meta)) });
  }

  /** Ends a presence at once. */
  async absent(
    topic: string,
    key: string,
    options: { id?: string; namespace?: string } = {},
  ): Promise<void> {
    checkOptions('absent(topic, key, options)', options, ['id', 'namespace']);
    const { id = '1', namespace } = options;
    await this.requests.json(pathOf(topic, key, id), undefined, { method: 'DELETE', namespace });
  }

  /**
   * Removes a user from a topic, or from all topics, and refuses the user's earlier tokens. Returns the
   * nodes that have not confirmed it. Call it again if there are any.
   */
  async remove(user: string, topic?: string, options: RemoveOptions & TenantOptions = {}): Promise<string[]> {
    checkOptions('remove(user, topic, options)', options, ['refuseFor', 'namespace']);
    const { seconds, ...names } = removal(user, topic, options);
    const answer = await this.requests.json<{ unconfirmed: string[] }>('/v1/remove', 'unconfirmed', {
      method: 'POST',
      namespace: options.namespace,
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ ...names, refuse_for: seconds === undefined ? undefined : `${seconds}s` }),
      patience: REMOVE_SECONDS,
    });
    return answer.unconfirmed;
  }

  /**
   * Returns messages that the nodes keep. `since` is a position, a time, an age such as `5m`, or a
   * number of messages.
   */
  async history(
    topic: string,
    options: { since?: string | number; limit?: number; namespace?: string } = {},
  ): Promise<History> {
    checkOptions('history(topic, options)', options, ['since', 'limit', 'namespace']);
    const { since = '', limit = 100, namespace } = options;
    const query = new URLSearchParams({ since: String(since), limit: String(limit) }).toString();
    const answer = await this.requests.json<HistoryAnswer>(`${pathOf(topic)}/history?${query}`, 'messages', {
      namespace,
      patience: HISTORY_SECONDS,
    });
    const { position, more, recovered, reason = '' } = answer;
    return {
      messages: answer.messages.map((row) => toMessage(topic, row)),
      position,
      more,
      recovered,
      reason,
    };
  }
}

interface PresencePage {
  keys: { key: string; metas: MetaRow[] }[];
  next_page?: string;
}

interface MetaRow {
  id: string;
  ref: string;
  node: string;
  since: string;
  meta: unknown;
  meta_base64?: string;
}

interface MessageRow {
  id: string;
  time: string;
  event?: string;
  headers?: Record<string, string>;
  payload?: string;
  payload_base64?: string;
}

interface HistoryAnswer extends Omit<History, 'messages' | 'reason'> {
  messages: MessageRow[];
  reason?: string;
}

function toPresence({ id, ref, node, since, meta, meta_base64 }: MetaRow): Presence {
  const data = meta_base64 === undefined ? meta : decode(runtime.fromBase64(meta_base64));
  return { id, meta: data, node, since: new Date(since), ref };
}

function toMessage(
  topic: string,
  { id, time, event = '', headers = {}, payload, payload_base64 = '' }: MessageRow,
): Message {
  const data = payload === undefined ? runtime.fromBase64(payload_base64) : encode(payload);
  return new Message(topic, data, event, headers, id, new Date(time));
}

/** A message may have further members, as one from `history` does. */
function checkMessage(message: NewMessage & TenantOptions, namespace?: string): void {
  const hint = 'write publishMany([{ topic, data }], { namespace })';
  if (Array.isArray(message)) throw new WaxwingError('invalid', 'a message is a list', hint);
  checkSameNamespace(message.namespace, namespace, hint);
}

/** Returns a message as the request has it, or why it can't be sent. */
function toRow({ topic, data, event, headers, once }: NewMessage): object | WaxwingError {
  try {
    checkNames(topic);
    const bytes = bytesOf(data);
    const payload = bytes
      ? { payload_base64: runtime.toBase64(checkSize('payload', bytes)) }
      : { payload: wellFormed(checkSize('payload', textOf(data))) };
    return {
      topic: String(topic ?? ''),
      event: event ? wellFormed(event) : undefined,
      headers: headers && wellFormedHeaders(headers),
      once: onceKey(once),
      ...payload,
    };
  } catch (error) {
    if (error instanceof WaxwingError) return error;
    throw error;
  }
}

function checkSize<Body extends { length: number }>(limit: keyof typeof BYTES_MAX, body: Body): Body {
  if (body.length <= BYTES_MAX[limit]) return body;
  const text = `the ${limit} has more than ${BYTES_MAX[limit]} bytes, which no node accepts`;
  throw new WaxwingError(`${limit}_too_large`, text, `send less; the limit is limits.${limit}`);
}

/** Whether `fetch` removes this name from a path, even if it is percent-encoded. */
function isDots(name: string): boolean {
  return name === '.' || name === '..';
}

function pathOf(topic: string, ...presence: string[]): string {
  checkNames(topic, ...presence);
  const dots = [topic, ...presence].find(isDots);
  if (dots) {
    const text = `the path of a request can't hold '${dots}' as a topic, key or id`;
    throw new WaxwingError('invalid', text, `give the name a prefix, such as 'user:${dots}', or use connect()`);
  }
  const path = `/v1/topics/${encodeURIComponent(topic)}`;
  return presence.length > 0 ? `${path}/presence/${presence.map(encodeURIComponent).join('/')}` : path;
}

function checkUrl(address: string): string {
  const url = address.trim().replace(/\/+$/, '');
  if (/^https?:\/\/[^/]/.test(url)) return url;
  throw new WaxwingError('invalid', `'${address}' is no address of a node`, 'write http://127.0.0.1:7402');
}
