import type { WaxwingError } from '../errors.js';
import { encode, type Data } from '../model.js';
import type { Session } from './session.js';
import { toDuration } from './time.js';

const isUnanswered = (error: unknown) => ['no_node', 'timeout'].includes((error as WaxwingError).code);

/**
 * A presence of this client. It lasts until `end`, or until the client is closed. A later `track`
 * with the same topic, key and id takes it over.
 */
export class Tracked {
  private hasEnded = false;

  /** @internal */
  constructor(
    readonly topic: string,
    readonly key: string,
    /** Names the device or the browser tab. */
    readonly id: string,
    private readonly session: Session,
  ) {}

  /** @internal */
  async start(meta: Data | undefined): Promise<void> {
    const { presences } = this.session;
    presences.open(this);
    try {
      await this.request('track', meta);
    } catch (error) {
      presences.forget(this);
      // A node may have the request, or an older handle has ended meanwhile.
      if (!presences.owner(this) && (isUnanswered(error) || presences.isListed(this))) this.untrack(0).catch(() => {});
      throw error;
    }
  }

  /** Changes the metadata. Fails with `not_owner` if another client has taken the presence over. */
  async update(meta: Data): Promise<void> {
    this.session.checkTenant();
    await this.request('update', meta);
  }

  /**
   * Ends the presence after `linger` seconds. Within that time, another session can take it over, and
   * others see no change.
   */
  async end(linger = 0): Promise<void> {
    const { presences } = this.session;
    const owner = presences.owner(this);
    if (owner ? owner === this : this.hasEnded) await this.untrack(linger);
    else presences.forget(this);
  }

  private async untrack(linger: number): Promise<void> {
    const { topic, key, id, session } = this;
    const untrack = { topic, key, id, linger: toDuration(linger) };
    this.hasEnded = true;
    session.presences.end(untrack);
    if (session.isClosed) return;
    try {
      await session.ask({ untrack }, { isCurrent: () => !session.presences.owner(this) });
    } catch (error) {
      if (!isUnanswered(error)) session.presences.ended(untrack);
      // Another session may have taken the presence over.
      if (!['not_tracked', 'not_owner', 'closed'].includes((error as WaxwingError).code)) throw error;
    }
    session.presences.ended(untrack);
  }

  private async request(kind: 'track' | 'update', meta: Data | undefined): Promise<void> {
    const data = Buffer.from(encode(meta));
    const track = this.session.presences.request(this.topic, this.key, this.id, data);
    await this.session.ask({ [kind]: track });
    this.session.presences.accept(track);
  }
}
