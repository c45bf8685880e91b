/** Length of the id prefix that holds a node's incarnation, which changes with a restart. */
const INCARNATION = 13;
const IDS_MAX = 32_768;

/** The last id of each incarnation of a node, by topic. */
type Generation = Map<string, Map<string, string>>;

/**
 * Recognises messages that a session has received before. Two connections of a session can bring
 * the same message while the session moves to another node.
 *
 * The ids are in two generations, so that their number has a limit.
 */
export class Duplicates {
  private young: Generation = new Map();
  private old: Generation = new Map();
  private size = 0;

  /** Whether the message is new. Notes its id. */
  isNew(topic: string, origin: string, id: string): boolean {
    const incarnation = `${id.slice(0, INCARNATION)}${origin}`;
    const last = this.young.get(topic)?.get(incarnation);
    if (id <= (last ?? this.old.get(topic)?.get(incarnation) ?? '')) return false;
    if (last === undefined) this.size += 1;
    if (this.size > IDS_MAX) {
      this.old = this.young;
      this.young = new Map();
      this.size = 1;
    }
    const incarnations = this.young.get(topic) ?? new Map<string, string>();
    this.young.set(topic, incarnations.set(incarnation, id));
    return true;
  }

  /** Lets earlier messages pass again, for a new subscription. */
  forget(topic: string): void {
    this.size -= this.young.get(topic)?.size ?? 0;
    this.young.delete(topic);
    this.old.delete(topic);
  }
}
