import { stringify } from './serializer.js';
import type { Tokens } from './tokens.js';

/** The options of `Client.join`. */
export interface JoinOptions<Meta extends object = Record<string, unknown>> {
  /** Lists the user as online, with this metadata. */
  presence?: Meta;
  /**
   * What to receive first in a topic with history: the newest messages (`20`), those of some time
   * (`'5m'`), or those after a time or a position.
   */
  since?: string | number;
  /** When the application starts again, it continues after the last message that it has handled. */
  store?: boolean;
  /** What the page receives about who is online; default: the list. */
  watch?: 'list' | 'count' | 'none';
  /** The page also receives the events that it sends. */
  self?: boolean;
}

/** What a join requests for all rooms that share its topic. */
export interface Wishes {
  since: string | number | undefined;
  presence: object | undefined;
  watch: JoinOptions['watch'];
  self: boolean | undefined;
}

/**
 * The payload of a join. It needs a valid token and the stored position, so the client waits for
 * `complete` before it sends the join.
 */
export class JoinRequest<Sent extends Wishes = Wishes> {
  token: string | undefined;
  /** What the join has, once it is complete. */
  sent: Sent | undefined;

  constructor(
    private readonly tokens: Tokens,
    private readonly wishes: (user: string) => Promise<Sent>,
    /** `false` once the channel has left or joined again. phoenix.js then drops the join. */
    readonly isWanted: () => boolean,
  ) {}

  /** `bytesMax` is the limit of the join's frame. */
  async complete(bytesMax: number): Promise<object> {
    await this.tokens.ready();
    const wishes = await this.wishes(this.tokens.user);
    this.token = this.tokens.text;
    const { since, watch, self } = wishes;
    // Other metadata follows the join, so that its refusal leaves the page in the room.
    const presence = fits(wishes.presence, bytesMax - (this.token?.length ?? 0)) ? wishes.presence : undefined;
    this.sent = { ...wishes, presence };
    // With `waxwing`, the reply has the time and the limit of the node.
    return { access_token: this.token, since, presence, watch, self, short_diffs: true, waxwing: true };
  }
}

/** A character has three bytes at most, and the rest of the join needs room, too. */
function fits(presence: object | undefined, bytes: number): boolean {
  try {
    return 4 * stringify(presence).length <= bytes;
  } catch {
    return false;
  }
}
