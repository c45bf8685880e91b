/** Length of the part of a message id that names one start of a node. */
const START = 18;
const DIGITS = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';

/**
 * How far a client has each topic with history.
 *
 * A position is the last message id of each start of a node, with dots between them. The ids of one
 * start rise in string order.
 */
export class Positions {
  private readonly topics = new Map<string, Map<string, string>>();

  has(topic: string): boolean {
    return this.topics.has(topic);
  }

  /** Returns the position as text. Empty: the topic has none. */
  get(topic: string): string {
    return [...(this.topics.get(topic)?.values() ?? [])].join('.');
  }

  /**
   * Takes the position that a node has sent. It replaces the known one, because nodes leave out
   * starts that ended long ago. An empty position means that the topic has no history.
   */
  set(topic: string, position: string): void {
    if (!position) {
      this.topics.delete(topic);
      return;
    }
    const known = this.topics.get(topic);
    const ids = position.split('.').map((id): [string, string] => {
      const last = known?.get(id.slice(0, START)) ?? '';
      return [id.slice(0, START), last > id ? last : id];
    });
    this.topics.set(topic, new Map(ids));
  }

  /** Notes a message. Returns false if the position covers it already. */
  receive(topic: string, id: string): boolean {
    const ids = this.topics.get(topic);
    if (!ids) return true;
    const start = id.slice(0, START);
    if (id <= (ids.get(start) ?? '')) return false;
    ids.set(start, id);
    return true;
  }

  delete(topic: string): void {
    this.topics.delete(topic);
  }
}

/** Returns the position before messages with these ids. `position` is the one after them. */
export function positionBefore(ids: readonly string[], position: string): string {
  const starts = new Map(position.split('.').map((id) => [id.slice(0, START), id]));
  for (const id of [...ids].reverse()) starts.set(id.slice(0, START), previous(id));
  return [...starts.values()].join('.');
}

/** Returns the id whose number is lower by one. The number is in base 32. */
function previous(id: string): string {
  const head = id.replace(/0+$/, '');
  const lower = DIGITS[DIGITS.indexOf(head.at(-1) ?? '') - 1] ?? '';
  return (head.slice(0, -1) + lower).padEnd(id.length, DIGITS.at(-1));
}
