import { STORAGE_MS, type AppStorage } from './storage.js';
import { within } from './time.js';

/** A position has the last id of each start of a node, with dots between them. An id begins with its start. */
const START_LENGTH = 18;

const startOf = (id: string) => id.slice(0, START_LENGTH);

/** The id in the position that has the same start as this one. */
function peerOf(id: string, position: string): string | undefined {
  return position.split('.').find((other) => startOf(other) === startOf(id));
}

/** Whether a page at the position has all messages up to another position, or up to an id. */
export function covers(position: string, other: string): boolean {
  return other.split('.').every((id) => id <= (peerOf(id, position) ?? ''));
}

/** The position without the messages that another one lacks. */
export function lowered(position: string, other: string): string {
  return position.split('.').map((id) => [id, peerOf(id, other) ?? id].sort()[0]).join('.');
}

/** The position with the messages of another one. */
export function raised(position: string, other: string): string {
  const higher = other.split('.').filter((id) => !covers(position, id)).join('.');
  return [...position.split('.').filter((id) => !peerOf(id, higher)), higher].filter(Boolean).join('.');
}

/**
 * How far the application has received a topic with history.
 *
 * `current` rises with each message. The stored position is
 * for the next start of the application. It rises when the application has handled the message, and
 * all earlier ones. After a failure it stays, so the application receives the message again when it
 * starts the next time.
 */
export class Position {
  current: string | undefined;
  /** The storage has failed to return the position. */
  isLost = false;
  private key: string | undefined;
  /** Whether the application has handled everything so far. */
  private handled = Promise.resolve(true);
  private next: string | undefined;
  private isWriting = false;

  constructor(
    private readonly topic: string,
    /** `undefined` if the position ends with the page. */
    private readonly storage: AppStorage | undefined,
    private readonly onError: (error: unknown) => void,
  ) {}

  /** Reads the position of this user from the storage, unless there is a newer one. */
  async load(user: string): Promise<void> {
    if (!this.storage) return;
    this.key = `waxwing:position:${user}:${this.topic}`;
    if (this.current !== undefined) return;
    try {
      const stored = await within(STORAGE_MS, this.storage.getItem(this.key));
      this.current ??= stored ?? undefined;
      this.isLost = false;
    } catch (error) {
      this.isLost = true;
      this.onError(error);
    }
  }

  /** `isHandled` is the result of `Listeners.call` for the message. */
  advance(position: string | undefined, isHandled: Promise<boolean>): void {
    this.current = position ?? this.current;
    if (!this.storage) return;
    this.handled = Promise.all([this.handled, isHandled]).then((results) => {
      const areHandled = results.every(Boolean);
      if (areHandled && position !== undefined) void this.store(position);
      return areHandled;
    });
  }

  /** A slow storage receives only the newest of several positions. */
  private async store(position: string): Promise<void> {
    this.next = position;
    if (this.isWriting) return;
    this.isWriting = true;
    while (this.next !== undefined && this.key !== undefined) {
      const text = this.next;
      this.next = undefined;
      try {
        await within(STORAGE_MS, this.storage?.setItem(this.key, text));
      } catch (error) {
        this.onError(error);
      }
    }
    this.isWriting = false;
  }
}
