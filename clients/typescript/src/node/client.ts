import { randomUUID } from 'node:crypto';
import { inNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import { brief, checkNames, wellFormed, wellFormedHeaders } from '../input.js';
import { encode, Message, type Data, type Person, type PersonEvent, type Published } from '../model.js';
import { onceKey } from '../once.js';
import { checkOptions, checkSameNamespace } from '../options.js';
import { removal, type RemoveOptions } from '../removal.js';
import { traceHeader } from '../trace.js';
import { Lease, type LeaseOptions } from './lease.js';
import { Member } from './member.js';
import { Nodes } from './nodes.js';
import type { CallRequest } from './proto.js';
import { Requests } from './requests.js';
import { Room } from './room.js';
import { groupByKey } from './roster.js';
import { Router } from './router.js';
import { Service, type Responder } from './service.js';
import { Session } from './session.js';
import {
  readCommandSettings,
  readSettings,
  TIMEOUT_MAX,
  warnOfOtherNodes,
  type ConnectOptions,
  type Settings,
} from './settings.js';
import { Streams } from './streams.js';
import { Subscriber } from './subscriber.js';
import { Subscription } from './subscription.js';
import { toDuration, within } from './time.js';
import { Tracked } from './tracked.js';
import { checkValues } from './values.js';
import { unwatchTopic, watchTopic } from './watch.js';

export interface PublishOptions {
  /** Name of the event, for pages that listen to one event. */
  event?: string;
  headers?: Record<string, string>;
  /**
   * When the result comes. `node`: when the node has the message (default). `cluster`: when all
   * subscribers' nodes have it. `none`: at once, without an id.
   */
  confirm?: 'none' | 'node' | 'cluster';
  /**
   * Subscribers receive one message for a topic and key within 5 minutes. The client repeats the
   * publish until its `timeout`.
   */
  once?: string;
  /** Skips the subscriptions and rooms of this client. Its members of groups can still receive it. */
  excludeSelf?: boolean;
}

export interface SubscribeOptions {
  /** Patterns of further topics, such as `room:*`. */
  patterns?: string[];
  /**
   * Begins with earlier messages, if the topics have history. A position, a time, an age such as
   * `5m`, or a number of messages. Patterns have no earlier messages.
   */
  since?: string | number;
  /** Ends the loop. Pass it if `pipeline` or your own generator reads: both stop only at an event. */
  signal?: AbortSignal;
}

export interface GroupOptions extends Omit<SubscribeOptions, 'since'> {
  /** Each message goes to one member of the group with this name. Needs the right `serve`. */
  group: string;
  /** Messages that the node sends ahead of the loop. A batch can add 127. Default: 256. */
  prefetch?: number;
}

export interface RequestOptions {
  event?: string;
  headers?: Record<string, string>;
  /** Seconds to wait for the reply. Default: 5. */
  timeout?: number;
}

export type Reply = Pick<Message, 'data' | 'text' | 'json'>;

export interface ServeOptions {
  /** Default: `default`. */
  group?: string;
  /** Requests that the service handles at the same time. Default: 64. */
  concurrency?: number;
}

export interface JoinOptions {
  /** Names your device. With the same id, you can return from another process. Default: random. */
  id?: string;
  since?: string | number;
  /** Leaves the room and ends its loop, as in `SubscribeOptions`. */
  signal?: AbortSignal;
}

const CONFIRM = { none: 'CONFIRM_NONE', node: 'CONFIRM_NODE', cluster: 'CONFIRM_CLUSTER' } as const;

const PUBLISH_OPTIONS: (keyof PublishOptions)[] = ['event', 'headers', 'confirm', 'once', 'excludeSelf'];
const NO_OPTIONS = {};

const listOf = (names: string | readonly string[]): string[] => (typeof names === 'string' ? [names] : [...names]);

/** The fields that a publish and a request share. */
function outgoing(topic: string, data: Data | undefined, { event = '', headers }: RequestOptions): Partial<CallRequest> {
  checkNames(topic);
  return {
    topic,
    payload: Buffer.from(encode(data)),
    event: event && wellFormed(event),
    headers: headers ? { ...traceHeader(), ...wellFormedHeaders(headers) } : traceHeader(),
  };
}

/** A connection to a cluster. It moves to another node when its node fails or drains. */
export class Client {
  private readonly router = new Router();
  private readonly session: Session;
  private readonly nodes: Nodes;
  private readonly subscriber: Subscriber;
  private readonly leases = new Set<Lease>();
  private readonly streams: Streams;
  private readonly requests: Requests;
  private readonly members = new Set<Member>();
  private readonly services = new Set<Service>();
  private isClosing = false;

  private constructor(private readonly settings: Settings) {
    this.session = new Session(settings, this.router);
    this.nodes = new Nodes(settings, this.session);
    this.subscriber = new Subscriber(this.session, this.router, this.nodes, settings.timeout);
    this.streams = new Streams(settings, this.session);
    this.requests = new Requests(this.streams);
  }

  /** @internal */
  static async connect(addresses: readonly string[], options: ConnectOptions): Promise<Client> {
    const settings = readSettings(addresses, options);
    try {
      const client = await Client.open(settings);
      if (settings.hasDefaultNode) warnOfOtherNodes(settings);
      return client;
    } catch (error) {
      const ofCommands = settings.hasDefaultNode && readCommandSettings(options);
      if (!ofCommands) throw error;
      return Client.open(ofCommands);
    }
  }

  private static async open(settings: Settings): Promise<Client> {
    const client = new Client(settings);
    await client.session.connect();
    return client;
  }

  /** Whether a node has the client's session. Calls wait while none has. See also `onConnection`. */
  get isConnected(): boolean {
    return this.session.isConnected;
  }

  /**
   * Publishes text, bytes, or anything that JSON can hold. If the error has the code
   * `outcome_unknown`, the message may or may not have been published.
   */
  async publish(
    topic: string,
    data: Data,
    options: PublishOptions = NO_OPTIONS,
  ): Promise<Published> {
    if (options === NO_OPTIONS) this.session.checkTenant();
    else this.check('publish(topic, data, options)', options, PUBLISH_OPTIONS);
    const confirm = options.confirm ?? 'node';
    const once = onceKey(options.once);
    // Spreading the result into the request would double the CPU time of a publish.
    const { payload, event, headers } = outgoing(topic, data, options);
    const publish = {
      topic,
      payload,
      event,
      headers,
      excludeSelf: options.excludeSelf,
      confirm: CONFIRM[once && confirm === 'none' ? 'node' : confirm] ?? CONFIRM.node,
      once,
    };
    const number = this.session.losses.beginPublish();
    let failure: unknown;
    try {
      if (confirm === 'none' && !once) {
        await this.session.tell({ publish });
        return { id: '', members: 0, subscriptions: 0, unknown: 0, copies: 0, stored: false, repeated: false };
      }
      const reply = once
        ? await this.session.askWithKey({ publish })
        : await this.session.ask({ publish }, { isRepeatable: false });
      const { id, members, subscriptions, unknown, copies, stored, repeated } = reply.publish!;
      return { id, members, subscriptions, unknown, copies, stored, repeated };
    } catch (error) {
      failure = error;
      throw error;
    } finally {
      this.session.losses.endPublish(number, failure);
    }
  }

  /**
   * Waits until a node has all earlier publishes, also those with `confirm: 'none'`. It fails with
   * `outcome_unknown` if a connection has ended with unconfirmed publishes since the previous flush,
   * and with the node's error if a node has refused one.
   */
  flush(): Promise<void> {
    return this.session.flush();
  }

  /** Shares the messages of topics with the other members of a group. Each arrives at most once. */
  subscribe(topics: string | readonly string[], options: GroupOptions): Member;
  /** Receives the messages of one or more topics, in a `for await` loop. */
  subscribe(topics: string | readonly string[], options?: SubscribeOptions): Subscription;
  /** @internal */
  subscribe(
    topics: string | readonly string[],
    options: SubscribeOptions & Partial<GroupOptions> = {},
  ): Subscription | Member {
    this.check('subscribe([topic, ...], options)', options, ['patterns', 'since', 'signal', 'group', 'prefetch']);
    const { group, prefetch, since } = options;
    if (group && since !== undefined) throw new WaxwingError('invalid', 'a group has no history', 'remove since');
    if (group) return this.newMember(topics, { ...options, group });
    if (prefetch) throw new WaxwingError('invalid', 'prefetch needs a group', 'pass group, or remove prefetch');
    return this.newSubscription(topics, options);
  }

  /**
   * Returns the reply of a service. The client never repeats a request. Error codes include
   * `no_responders`, `request_failed`, `reply_lost`, `timeout`, and `outcome_unknown` if the
   * connection breaks.
   */
  async request(topic: string, data?: Data, options: RequestOptions = {}): Promise<Reply> {
    this.check('request(topic, data, options)', options, ['event', 'headers', 'timeout']);
    const seconds = Math.min(options.timeout ?? 5, TIMEOUT_MAX);
    const payload = await this.requests.call(outgoing(topic, data, options), seconds);
    return new Message(topic, payload, '', {}, '', new Date());
  }

  /** Answers the requests to a topic, which is no pattern, as a member of a group. Resolves when it has joined. */
  async serve(topic: string, responder: Responder, options: ServeOptions = {}): Promise<Service> {
    const call = 'serve(topic, responder, options)';
    if (typeof responder !== 'function') {
      throw new WaxwingError('invalid', 'the responder is not a function', `write ${call}`);
    }
    this.check(call, options, ['group', 'concurrency']);
    const pattern = [topic].flat().find((name) => /[*?[]/.test(name));
    if (pattern) {
      const hint = 'call serve once for each topic, with a name without *, ? and [';
      throw new WaxwingError('invalid', `${brief(pattern)}: serve takes no pattern`, hint);
    }
    const concurrency = options.concurrency ?? 64;
    const member = this.newMember(topic, { group: options.group ?? 'default', prefetch: concurrency });
    const { namespace, timeout } = this.settings;
    const respond: Responder = (request) => inNamespace(namespace, () => responder(request));
    const service = new Service(member, respond, this.requests, { concurrency, timeout });
    const forget = () => this.services.delete(service);
    this.services.add(service);
    service.ended.then(forget, forget);
    await member.ready;
    service.ended.catch((error: Error) => member.warn(`the service has ended: ${error.message}`));
    return service;
  }

  /** Returns who is present in a topic. */
  who(topic: string): Promise<Person[]>;
  /** @internal */
  async who(topic: string, options: object = {}): Promise<Person[]> {
    this.checkNamespace(options);
    checkNames(topic);
    const entries = [];
    for (let page = ''; ;) {
      const answer = await this.nodes.repeat('list', { topic, page });
      entries.push(...answer.entries);
      if (!answer.nextPage) return groupByKey(entries);
      page = answer.nextPage;
    }
  }

  /** Removes a user, as `Http.remove` does. */
  async remove(user: string, topic?: string, options: RemoveOptions = {}): Promise<string[]> {
    this.check('remove(user, topic, options)', options, ['refuseFor']);
    const { seconds, ...names } = removal(user, topic, options);
    const request = { ...names, refuseFor: seconds === undefined ? null : toDuration(seconds) };
    return (await this.nodes.repeat('removeUser', request)).unconfirmed;
  }

  /** Lists `key` as present, until `end` or `close`. It is the name of a person, such as a user id. */
  async track(
    topic: string,
    key: string,
    meta?: Data,
    options: { id?: string } = {},
  ): Promise<Tracked> {
    this.check('track(topic, key, meta, options)', options, ['id']);
    return this.newTracked(topic, key, meta, options.id);
  }

  /**
   * Joins a topic, to receive its messages and its people in one `for await` loop. Without a `key`,
   * you are not listed as present.
   */
  async join(topic: string, key?: string, meta?: Data, options: JoinOptions = {}): Promise<Room> {
    const call = 'join(topic, key, meta, options)';
    this.check(call, options, ['id', 'since', 'signal']);
    if (String(key) === '[object Object]') {
      throw new WaxwingError('invalid', 'the key is an object', `write ${call}`);
    }
    const { id, since } = options;
    checkNames(topic);
    const { session, router } = this;
    const subscription = this.newSubscription<Message | PersonEvent>(topic, { since });
    let hasJoined = false;
    const listen = (event: PersonEvent) => hasJoined && subscription.push(event, topic);
    const watch = watchTopic(session, router, topic, listen);
    const leave = () => unwatchTopic(session, router, watch, listen);
    let tracked: Tracked | undefined;
    try {
      await subscription.accepted;
      if (key !== undefined) tracked = await this.newTracked(topic, key, meta, id);
      await within(
        this.settings.timeout,
        watch.shows(tracked),
        () => new WaxwingError('timeout', `${topic}: the list of people has not arrived in time`),
      );
      await subscription.ready;
    } catch (error) {
      subscription.close();
      leave();
      await tracked?.end().catch(() => {});
      throw error;
    }
    hasJoined = true;
    const publish = (data: Data, options?: PublishOptions) => this.publish(topic, data, options);
    return new Room(topic, subscription, watch, tracked, publish, leave, this.settings.warn, options.signal);
  }

  /** Waits until this client holds the lease, which at most one client in the cluster has. */
  async lease(name: string, options: LeaseOptions = {}): Promise<Lease> {
    this.check('lease(name, options)', options, ['ttl', 'wait', 'note']);
    checkNames(name);
    const lease: Lease = new Lease(name, options, this.nodes, () => this.leases.delete(lease));
    this.leases.add(lease);
    try {
      await lease.acquire();
    } catch (error) {
      this.leases.delete(lease);
      throw error;
    }
    return lease;
  }

  /** Closes the services of this client, and then ends its subscriptions, presences and leases. */
  async close(): Promise<void> {
    this.isClosing = true;
    for (const parts of [this.services, this.members]) {
      if (parts.size > 0) await Promise.all([...parts].map((part) => part.close()));
    }
    this.router.closeAll();
    await Promise.all([...this.leases].map((lease) => lease.release()));
    await Promise.all([this.session.close(), this.requests.close()]);
    this.nodes.close();
  }

  private check<Options extends object>(call: string, options: Options, known: (keyof Options & string)[]): void {
    checkOptions(call, this.checkNamespace(options) ? { ...options, namespace: undefined } : options, known);
    checkValues(options, known);
  }

  /** Returns whether the options name a tenant, as those of `Http` do. It must be that of the session. */
  private checkNamespace(options: { namespace?: string } | null): boolean {
    this.session.checkTenant(options?.namespace);
    if (options?.namespace === undefined) return false;
    const hint = 'write connect({ namespace }) for each tenant, or use http()';
    checkSameNamespace(options.namespace, this.settings.namespace, hint);
    return true;
  }

  private async newTracked(topic: string, key: string, meta?: Data, id: string = randomUUID()): Promise<Tracked> {
    checkNames(topic, key, id);
    const tracked = new Tracked(topic, key, id, this.session);
    await tracked.start(meta);
    return tracked;
  }

  private newMember(names: string | readonly string[], options: GroupOptions): Member {
    const [topics, patterns] = [listOf(names), listOf(options.patterns ?? [])];
    for (const name of [options.group, ...topics, ...patterns]) checkNames(name);
    if (this.isClosing) throw new WaxwingError('closed', 'the client is closed');
    const membership = { ...options, topics, patterns, prefetch: options.prefetch ?? 256 };
    const member: Member = new Member(membership, this.streams, () => this.members.delete(member));
    this.members.add(member);
    return member;
  }

  private newSubscription<Event = Message>(
    names: string | readonly string[],
    { patterns = [], since = '', signal }: SubscribeOptions,
  ): Subscription<Event> {
    return new Subscription<Event>(listOf(names), listOf(patterns), wellFormed(String(since)), this.subscriber, signal);
  }
}
