import { WaxwingError } from '../errors.js';
import { brief, checkNames } from '../input.js';
import type { Nodes } from './nodes.js';
import { toMessage, type Router } from './router.js';
import type { Session } from './session.js';
import type { HistoryPage, Source, Subscription } from './subscription.js';

const HISTORY_TIMEOUT = 12_000; // a node waits up to 8 s for the messages of others
const TEMPORARY = [
  'no_node',
  'timeout',
  'draining',
  'rules_unknown',
  'token_key_pending',
  'closed',
  'memory_short',
  'node_full',
];

/** Subscribes the session to what its subscriptions need. */
export class Subscriber implements Source {
  constructor(
    private readonly session: Session,
    private readonly router: Router,
    private readonly nodes: Nodes,
    readonly timeout: number,
  ) {}

  async confirm(subscription: Subscription<unknown>): Promise<void> {
    const { interest } = this.session;
    const { topics, patterns } = subscription;
    for (const name of [...topics, ...patterns]) checkNames(name);
    this.router.add(subscription);
    // The node sends no position for a topic that the session has already.
    for (const topic of topics) subscription.mark(topic, interest.positions.get(topic));
    const reply = await this.session.ask({ subscribe: { topics: [...topics], patterns: [...patterns] } });
    const refused = reply.topics.find(({ error }) => error);
    topics.forEach((topic) => interest.topics.add(topic));
    patterns.forEach((pattern) => interest.patterns.add(pattern));
    if (refused) {
      const { code, message, hint } = refused.error!;
      throw new WaxwingError(code, `${brief(refused.topic)}: ${message}`, hint);
    }
    // A topic without a position is one that the session had already, so the node sends no value.
    for (const { topic, latest, position } of reply.topics) if (latest && !position) subscription.beginWithLatest(topic);
    this.drop({
      topics: topics.filter((topic) => !this.router.has('topics', topic)),
      patterns: patterns.filter((pattern) => !this.router.has('patterns', pattern)),
    });
  }

  release(subscription: Subscription<unknown>): void {
    this.drop(this.router.remove(subscription));
  }

  /** Reads the next page. While no node answers, it continues to try. */
  async readHistory(topic: string, since: string, signal: AbortSignal): Promise<HistoryPage> {
    const backoff = this.session.newBackoff();
    while (!this.session.isClosed && !signal.aborted) {
      const page = await this.tryHistory(topic, since);
      if (page) return page;
      await backoff.pause();
    }
    return { messages: [], position: since, more: false, lost: '' };
  }

  private async tryHistory(topic: string, since: string): Promise<HistoryPage | undefined> {
    try {
      const { batches, position, more, recovered, reason } = await this.nodes.call(
        'history',
        { topic, since },
        HISTORY_TIMEOUT,
      );
      const messages = batches.flatMap((batch) => batch.messages.map((message) => toMessage(topic, message)));
      return { messages, position, more, lost: recovered ? '' : reason };
    } catch (error) {
      const { code } = error as WaxwingError;
      if (code === 'no_history') return { messages: [], position: '', more: false, lost: code };
      if (TEMPORARY.includes(code)) return undefined;
      throw error;
    }
  }

  /** Ends the session's subscriptions to names that no subscription needs. */
  private drop({ topics, patterns }: { topics: string[]; patterns: string[] }): void {
    topics.forEach((topic) => this.session.interest.delete('topics', topic));
    patterns.forEach((pattern) => this.session.interest.delete('patterns', pattern));
    if (topics.length + patterns.length > 0) this.session.tellNode({ unsubscribe: { topics, patterns } });
  }
}
