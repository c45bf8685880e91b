import type { WaxwingError } from '../errors.js';
import { Message } from '../model.js';
import { matches } from '../glob.js';
import type { Kind } from './interest.js';
import type * as proto from './proto.js';
import type { SessionListener } from './session.js';
import type { Subscription } from './subscription.js';
import { toDate } from './time.js';
import type { Watch } from './watch.js';

type Subscriptions = Map<string, Set<Subscription<unknown>>>;

/** Passes the events of the session on to the subscriptions and watches of the client. */
export class Router implements SessionListener {
  readonly watches = new Map<string, Watch>();
  private readonly names: Record<Kind, Subscriptions> = { topics: new Map(), patterns: new Map() };

  add(subscription: Subscription<unknown>): void {
    for (const kind of ['topics', 'patterns'] as const) {
      for (const name of subscription[kind]) {
        const known = this.names[kind].get(name) ?? new Set();
        this.names[kind].set(name, known.add(subscription));
      }
    }
  }

  /** Returns the names that no subscription needs any longer. */
  remove(subscription: Subscription<unknown>): Record<Kind, string[]> {
    const unused: Record<Kind, string[]> = { topics: [], patterns: [] };
    for (const kind of ['topics', 'patterns'] as const) {
      for (const name of subscription[kind]) {
        const known = this.names[kind].get(name);
        if (!known?.delete(subscription) || known.size > 0) continue;
        this.names[kind].delete(name);
        unused[kind].push(name);
      }
    }
    return unused;
  }

  has(kind: Kind, name: string): boolean {
    return this.names[kind].has(name);
  }

  wants(topic: string): boolean {
    return this.has('topics', topic);
  }

  closeAll(): void {
    this.all().forEach((subscription) => subscription.close());
  }

  messages({ topic, messages }: proto.Batch): void {
    const receivers = this.receivers(topic);
    if (!receivers) return;
    for (const sent of messages) {
      const message = toMessage(topic, sent);
      for (const subscription of receivers) subscription.push(message, topic, sent.payload.length);
    }
  }

  gap(topics: readonly string[], reason: string, missing?: number): void {
    if (topics.length === 0) return this.all().forEach((subscription) => subscription.lose([], reason, missing));
    const lost = new Map<Subscription<unknown>, string[]>();
    for (const name of topics) {
      // After a reconnect, the name can be that of a pattern.
      const receivers = new Set([...(this.receivers(name) ?? []), ...(this.names.patterns.get(name) ?? [])]);
      receivers.forEach((subscription) => addTo(lost, subscription, name));
    }
    lost.forEach((names, subscription) => subscription.lose(names, reason, missing));
  }

  mark({ topic, position }: proto.Mark): void {
    this.names.topics.get(topic)?.forEach((subscription) => subscription.mark(topic, position));
  }

  presence(event: proto.PresenceEvent): void {
    this.watches.get(event.topic)?.apply(event);
  }

  refused(kind: Kind, name: string, error: WaxwingError): void {
    [...(this.names[kind].get(name) ?? [])].forEach((subscription) => subscription.close(error));
  }

  private receivers(topic: string): Set<Subscription<unknown>> | undefined {
    let receivers = this.names.topics.get(topic);
    for (const [pattern, subscriptions] of this.names.patterns) {
      if (matches(pattern, topic)) receivers = receivers ? new Set([...receivers, ...subscriptions]) : subscriptions;
    }
    return receivers;
  }

  private all(): Set<Subscription<unknown>> {
    const { topics, patterns } = this.names;
    return new Set([...topics.values(), ...patterns.values()].flatMap((subscriptions) => [...subscriptions]));
  }
}

export function addTo<Key>(lists: Map<Key, string[]>, key: Key, name: string): void {
  if (!lists.get(key)?.push(name)) lists.set(key, [name]);
}

export function toMessage(topic: string, { payload, event, headers, id, time }: proto.Message): Message {
  return new Message(topic, payload, event, headers, id, toDate(time));
}
