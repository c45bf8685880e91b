import type { SharedChannel } from './channel.js';
import { checkText, WaxwingError, type HandlerResponse } from './errors.js';
import type { Holder, RoomState } from './holder.js';
import type { JoinOptions } from './join.js';
import type { Gap, Message } from './message.js';
import type { PeopleChange, Person } from './people.js';

/** The events of a room with their payloads. By default, an event can have any payload. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any
export type AnyEvents = Record<string, any>;

/** A topic that the page has joined. `Client.join` returns it. */
export class Room<Events extends object = AnyEvents, Meta extends object = Record<string, unknown>> {
  /** The name that `join` has received. */
  readonly topic: string;
  private readonly holder: Holder;

  constructor(
    private readonly channel: SharedChannel,
    options: JoinOptions<Meta>,
  ) {
    this.topic = channel.topic;
    this.holder = channel.hold(options);
  }

  /** Whether the page is in the room. */
  get state(): RoomState {
    return this.holder.state;
  }

  /** Who is online. Each change makes a new list. */
  get people(): readonly Person<Meta>[] {
    return this.holder.people as readonly Person<Meta>[];
  }

  /** How many users are online, also if they are too many for the list. */
  get count(): number {
    return this.holder.count;
  }

  /** What your handler has answered to the last join, and members that the node adds. */
  get response(): HandlerResponse {
    return this.holder.response;
  }

  /** Why a node has refused the join, such as `forbidden` or `removed`. `undefined` while `state` is `joined`. */
  get error(): WaxwingError | undefined {
    return this.holder.error;
  }

  /**
   * Calls the listener for each message with this event. This and the other methods whose names
   * begin with `on` return a function that removes the listener.
   */
  on<Name extends keyof Events & string>(
    event: Name,
    listener: (payload: Events[Name], message: Message<Events[Name]>) => unknown,
  ): () => void {
    return this.onMessage((message) => {
      const typed = message as Message<Events[Name]>;
      return typed.event === event ? listener(typed.payload, typed) : undefined;
    });
  }

  /** Calls the listener for each message. */
  onMessage(listener: (message: Message) => unknown): () => void {
    return this.holder.messages.add(listener);
  }

  /** Calls the listener when messages are missing. Then load the current state from your backend. */
  onGap(listener: (gap: Gap) => unknown): () => void {
    return this.holder.gaps.add(listener);
  }

  /** Calls the listener after each change of `people` and `count`. */
  onPeople(
    listener: (people: readonly Person<Meta>[], change: PeopleChange<Meta>) => unknown,
  ): () => void {
    return this.holder.lists.add((_, change) => listener(this.people, change as PeopleChange<Meta>));
  }

  /** Calls the listener after each change of `state`. */
  onState(listener: (state: RoomState) => unknown): () => void {
    return this.holder.states.add(listener);
  }

  /** Calls the listener with each new `error`. `Client.onError` receives it, too. */
  onError(listener: (error: WaxwingError) => unknown): () => void {
    return this.holder.errors.add(listener);
  }

  /**
   * Sends an event to the others in the room, or to the handler of the topic. Returns the handler's
   * response, or an empty object if there is no handler. The client repeats an event that history keeps
   * after a lost connection, for up to 4 minutes, and it arrives once. After an error with the code
   * `outcome_unknown`, the event may or may not have arrived.
   */
  async send<Name extends keyof Events & string>(event: Name, payload?: Events[Name]): Promise<HandlerResponse> {
    checkText('event', event);
    if (this.state === 'left') {
      const hint = this.error?.message ?? 'join it again';
      throw new WaxwingError('closed', `${this.topic}: the page has left this room`, hint, this.topic);
    }
    return this.channel.outbox.send(event, payload === undefined ? {} : (payload as object));
  }

  /** Lists the user as online, or changes the metadata. */
  async track(meta: Meta): Promise<void> {
    await this.channel.setPresence(this.holder, meta);
  }

  /** Ends the presence of this room. The page stays in the room. */
  async untrack(): Promise<void> {
    await this.channel.setPresence(this.holder, undefined);
  }

  /** Ends this room and its presence. Other rooms of the same topic continue. */
  leave(): void {
    this.channel.release(this.holder);
  }
}
