// What one call of `join` has of a topic: its options, its listeners, and what they have received.
import type { HandlerResponse, WaxwingError } from './errors.js';
import type { JoinOptions } from './join.js';
import { Listeners } from './listeners.js';
import type { Gap, Message } from './message.js';
import type { PeopleChange, Person } from './people.js';
import { covers, raised, type Position } from './position.js';

/**
 * The state of a room.
 *
 * - `joining`: until the page is in the room, also after a lost connection
 * - `joined`: the room receives messages
 * - `left`: the page has left the room, the node has refused it for good, or the user was removed
 */
export type RoomState = 'joining' | 'joined' | 'left';

export class Holder {
  state: RoomState = 'joining';
  people: readonly Person<object>[] = [];
  count = 0;
  response: HandlerResponse = {};
  error: WaxwingError | undefined;

  readonly messages = new Listeners<[Message]>();
  readonly gaps = new Listeners<[Gap]>();
  readonly lists = new Listeners<[readonly Person<object>[], PeopleChange<object>]>();
  readonly states = new Listeners<[RoomState]>();
  readonly errors = new Listeners<[WaxwingError]>();

  /** The holder has never been `joined`, and receives nothing yet. */
  isNew = true;
  /** The metadata that the holder requests, and the last one that a node has accepted. */
  presence: object | undefined;
  listed: object | undefined;
  /** The holder needs no message up to this position, if the channel reads them for another holder. */
  floor: string | undefined;
  /** Whether the holder continues an earlier one, and at which position, if the topic has history. */
  wasAway = false;
  resumesAt: string | undefined;
  private hasList = false;

  constructor(
    readonly options: JoinOptions<object>,
    readonly position: Position,
  ) {
    this.presence = options.presence;
  }

  /** Where the holder begins. */
  get since(): string | number | undefined {
    return this.position.current ?? this.options.since;
  }

  /** Lets this new holder begin after the last message of an earlier one. */
  continueAfter({ isNew, wasAway, floor, position: { current } }: Holder): void {
    this.wasAway = wasAway || !isNew;
    if (this.wasAway) this.resumesAt = this.position.current = current && floor ? raised(current, floor) : current;
  }

  /** `mark` is the id of a message, or else the position after it. */
  needs(mark: string | undefined): boolean {
    return this.floor === undefined || mark === undefined || !covers(this.floor, mark);
  }

  show(people: readonly Person<object>[], count: number, change: PeopleChange<object>): void {
    if (this.state === 'left') return;
    const isFirst = !this.hasList;
    [this.people, this.count, this.hasList] = [people, count, true];
    void this.lists.call(people, isFirst ? { joined: [], left: [] } : change);
  }

  fail(error: WaxwingError): void {
    if (this.state === 'left' || this.error === error) return;
    this.error = error;
    void this.errors.call(error);
  }

  changeTo(state: RoomState): void {
    if (state === this.state || this.state === 'left') return;
    this.state = state;
    if (state === 'joined') this.error = undefined;
    void this.states.call(state);
  }
}
