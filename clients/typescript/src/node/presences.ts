import type { WaxwingError } from '../errors.js';
import { Unsent, type Attachment } from './attachment.js';
import type { TrackRequest, UntrackRequest } from './proto.js';

type Name = Pick<TrackRequest, 'topic' | 'key' | 'id'>;
type OnRefused = (topic: string, error: WaxwingError) => void;

/** A node that is killed may not have replicated the untracks of its last milliseconds. */
const UNTRACKS_KEPT = 5000;

/**
 * The presences that a session tracks, and the topics whose presences it watches. A presence belongs
 * to its newest handle.
 */
export class Presences {
  readonly watched = new Set<string>();
  private readonly tracked = new Map<string, TrackRequest>();
  /** The open handles of each presence. The last one owns it. */
  private readonly handles = new Map<string, Name[]>();
  /** Presences that must end, until a node has confirmed it. */
  private readonly ending = new Map<string, UntrackRequest>();
  /** The last answered untracks, oldest first. */
  private readonly answered = new Map<string, { time: number; untrack: UntrackRequest }>();
  private revision = 0;

  open(handle: Name): void {
    this.ending.delete(nameOf(handle));
    this.answered.delete(nameOf(handle));
    this.handles.set(nameOf(handle), [...(this.handles.get(nameOf(handle)) ?? []), handle]);
  }

  /** The handle that owns the presence with this name. */
  owner(name: Name): Name | undefined {
    return this.handles.get(nameOf(name))?.at(-1);
  }

  isListed(name: Name): boolean {
    return this.tracked.has(nameOf(name));
  }

  /** Removes a handle. The presence remains if it has another one. */
  forget(handle: Name): void {
    const others = this.handles.get(nameOf(handle))?.filter((other) => other !== handle) ?? [];
    if (others.length > 0) this.handles.set(nameOf(handle), others);
    else this.handles.delete(nameOf(handle));
  }

  /** Repeats this request on each new attachment until `ended`. */
  end(untrack: UntrackRequest): void {
    this.handles.delete(nameOf(untrack));
    this.tracked.delete(nameOf(untrack));
    this.answered.delete(nameOf(untrack));
    this.ending.set(nameOf(untrack), untrack);
  }

  ended(untrack: UntrackRequest): void {
    if (this.ending.get(nameOf(untrack)) !== untrack) return;
    this.ending.delete(nameOf(untrack));
    const now = performance.now();
    this.answered.set(nameOf(untrack), { time: now, untrack });
    for (const [name, { time }] of this.answered) {
      if (time >= now - UNTRACKS_KEPT) break;
      this.answered.delete(name);
    }
  }

  /** Creates a request. The cluster recognises a repeated request by its revision. */
  request(topic: string, key: string, id: string, meta: Buffer): TrackRequest {
    this.revision += 1;
    return { topic, key, id, meta, revision: this.revision, restores: false };
  }

  /** Notes what a node has accepted. */
  accept(track: TrackRequest): void {
    const known = this.tracked.get(nameOf(track));
    const isNewer = !known || known.revision < track.revision;
    if (isNewer && this.owner(track)) this.tracked.set(nameOf(track), track);
  }

  /**
   * Tracks and watches again on a new attachment. The watches wait for the answers to the tracks,
   * because an earlier snapshot could lack these presences.
   *
   * With `restores`, a request takes no presence from another session. Nodes of 0.7.0 ignore this mark,
   * so a resumed session sends updates.
   */
  async restore(attachment: Attachment, isResumed: boolean, onRefused: OnRefused): Promise<void> {
    const repeated = [...this.answered.values()].map(({ untrack }) => untrack);
    const ends = [...repeated, ...this.ending.values()].map((untrack) => this.untrack(attachment, untrack));
    const topics = [...this.watched];
    const tracks = [...this.tracked.values()].map((track) =>
      this.track(attachment, track, isResumed, onRefused),
    );
    await Promise.all(tracks);
    const watches = topics
      .filter((topic) => this.watched.has(topic))
      .map((topic) => this.watch(attachment, topic, onRefused));
    await Promise.all([...ends, ...watches]);
  }

  private async untrack(attachment: Attachment, untrack: UntrackRequest): Promise<void> {
    const answer = await attachment.ask({ untrack }).catch((error: unknown) => error);
    if (!(answer instanceof Unsent)) this.ended(untrack);
  }

  private async watch(attachment: Attachment, topic: string, onRefused: OnRefused): Promise<void> {
    try {
      await attachment.ask({ watch: { topic } });
    } catch (error) {
      if (!(error instanceof Unsent) && this.watched.delete(topic)) onRefused(topic, error as WaxwingError);
    }
  }

  private async track(
    attachment: Attachment,
    track: TrackRequest,
    isUpdate: boolean,
    onRefused: OnRefused,
  ): Promise<void> {
    try {
      const restoring = { ...track, restores: true };
      await attachment.ask(isUpdate ? { update: restoring } : { track: restoring });
    } catch (error) {
      // Another request may have changed or ended the presence, and reports that.
      if (error instanceof Unsent || this.tracked.get(nameOf(track)) !== track) return;
      const { code } = error as WaxwingError;
      if (code === 'older_revision') return;
      if (isUpdate && code === 'not_tracked') return this.track(attachment, track, false, onRefused);
      this.tracked.delete(nameOf(track));
      onRefused(track.topic, error as WaxwingError);
    }
  }
}

function nameOf({ topic, key, id }: Name): string {
  return JSON.stringify([topic, key, id]);
}
