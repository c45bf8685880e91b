/** Length of the id prefix that holds a node's incarnation, which changes with a restart. */
const INCARNATION = 13;
const IDS_MAX = 32_768;

/** The last id of one incarnation of a node. */
interface Last {
  origin: string;
  incarnation: string;
  id: string;
}

/** By topic. A topic has few origins, and searching them costs less than building a key. */
type Generation = Map<string, Last[]>;

function find(generation: Generation, topic: string, origin: string, id: string): Last | undefined {
  return generation.get(topic)?.find((it) => it.origin === origin && id.startsWith(it.incarnation));
}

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
    const last = find(this.young, topic, origin, id);
    if (id <= ((last ?? find(this.old, topic, origin, id))?.id ?? '')) return false;
    if (last) {
      last.id = id;
      return true;
    }
    this.size += 1;
    if (this.size > IDS_MAX) {
      this.old = this.young;
      this.young = new Map();
      this.size = 1;
    }
    this.young.set(topic, [{ origin, incarnation: id.slice(0, INCARNATION), id }, ...(this.young.get(topic) ?? [])]);
    return true;
  }

  /** Lets earlier messages pass again, for a new subscription. */
  forget(topic: string): void {
    this.size -= this.young.get(topic)?.length ?? 0;
    this.young.delete(topic);
    this.old.delete(topic);
  }
}
