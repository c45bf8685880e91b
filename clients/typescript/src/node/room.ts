import { WaxwingError } from '../errors.js';
import type { Data, Gap, Message, Person, PersonEvent, Published } from '../model.js';
import type { PublishOptions } from './client.js';
import { endable, onAbort, type Loop } from './ending.js';
import type { Subscription } from './subscription.js';
import type { Tracked } from './tracked.js';
import type { Watch } from './watch.js';

/**
 * A topic with its messages and its people, for a `for await` loop. The client leaves the room when
 * the loop ends.
 */
export class Room implements AsyncIterable<Message | PersonEvent | Gap> {
  private leaving?: Promise<void>;
  private readonly forgetSignal: () => void;

  /** @internal */
  constructor(
    readonly topic: string,
    private readonly subscription: Subscription<Message | PersonEvent>,
    private readonly watch: Watch,
    private readonly presence: Tracked | undefined,
    private readonly send: (data: Data, options?: PublishOptions) => Promise<Published>,
    private readonly onLeave: () => void,
    private readonly warn: (text: string) => void,
    signal?: AbortSignal,
  ) {
    this.forgetSignal = onAbort(signal, () => void this.cancel());
  }

  /** All people who are present, you included. */
  get people(): Person[] {
    return this.watch.roster.people();
  }

  [Symbol.asyncIterator](): Loop<Message | PersonEvent | Gap> {
    return endable(this.read(), () => this.cancel());
  }

  publish(data: Data, options?: PublishOptions): Promise<Published> {
    return this.send(data, options);
  }

  /** Changes your metadata. */
  async update(meta: Data): Promise<void> {
    if (!this.presence) {
      throw new WaxwingError('not_tracked', 'you are not listed in this room', 'join it with a key');
    }
    await this.presence.update(meta);
  }

  /** The position after the last message that the loop has received, see `Subscription`. */
  position(): string {
    return this.subscription.position(this.topic);
  }

  /**
   * Leaves the room, and ends its loop. You stay listed for `linger` seconds. Others see no change if
   * a client joins with the same key and id within that time.
   */
  async leave(linger = 0): Promise<void> {
    this.subscription.close();
    this.onLeave();
    this.forgetSignal();
    await (this.leaving ??= this.presence?.end(linger));
  }

  private async *read(): Loop<Message | PersonEvent | Gap> {
    try {
      yield* this.subscription;
    } finally {
      await this.leave();
    }
  }

  private async cancel(): Promise<void> {
    this.subscription.cancel();
    await this.leave().catch((error: Error) => this.warn(`leaving ${this.topic}: ${error.message}`));
  }
}
