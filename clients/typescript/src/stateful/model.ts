// What an application writes for a topic with state.
import type { JobOptions } from '../jobs.js';
import type { Json } from '../model.js';

/** What `join` receives. Its `state` is a copy that it can't change. */
export interface StatefulJoin<State> {
  topic: string;
  /** The tenant. */
  namespace: string;
  state: State;
  /** The time of the call, in milliseconds since 1970. Use it instead of `Date.now()`. */
  time: number;
  /** The user of the page's token, or the user that a backend has named. */
  user?: string;
  info?: unknown;
  /** Identifies the page. Timers and the events of backends have none. */
  client?: string;
  /** `publish(event, payload, topic)` sends a message, by default to the clients of this topic. */
  publish: (event: string, payload?: Json, topic?: string) => void;
  /** `push(event, payload)` sends a message only to the page that has caused the call. */
  push: (event: string, payload?: Json) => void;
  /** `reply(object)` sets the response for the sender. */
  reply: (response: Record<string, Json>) => void;
}

/** What events, timers and `leave` receive. The effects commit with the new state. */
export interface StatefulEvent<State> extends StatefulJoin<State> {
  /** The sender's object, so check its values. Other JSON is in `value`. */
  payload: Record<string, Json | undefined>;
  /** The topic that has sent the event. */
  from?: string;
  /** In a timer: when it was due, in milliseconds since 1970. An outage makes `time` later. */
  due?: number;
  /** `send(topic, event, payload, { once })` sends an event to a topic with state. */
  send: (topic: string, event: string, payload?: Json, options?: { once?: string }) => void;
  /** `timer(name, when, payload)` sets or replaces a timer. `when` is seconds or a `Date`. */
  timer: (name: string, when: number | Date, payload?: Json) => void;
  /** `cancel(name)` removes a timer. */
  cancel: (name: string) => void;
  /** `enqueue(queue, kind, payload, options)` enqueues a job. */
  enqueue: (queue: string, kind: string, payload?: Json, options?: OwnJobOptions) => void;
  /** Deletes the stored state, so the next event begins with the first state. Timers stay. */
  deleteState: () => void;
}

type OwnJobOptions = Omit<JobOptions, 'namespace'>;

/**
 * The definition of topics with state. Its functions change `state` in place, or return
 * `refuse(reason)`, which discards all changes and effects. They may run twice for one event, so
 * do outside work in a job.
 */
export interface StatefulDefinition<State> {
  /** The first state, which must be JSON. A stored state gains the names that it lacks. */
  state: State;
  /** The events that pages, backends and other topics can send. */
  events?: Record<string, (event: StatefulEvent<State>) => unknown>;
  /** The events that only backends and other topics can send. */
  backendEvents?: Record<string, (event: StatefulEvent<State>) => unknown>;
  /** The functions that only `timer` can start. */
  timers?: Record<string, (event: StatefulEvent<State>) => unknown>;
  /** Decides who joins, if the rule has `join = "handler"`. Without it, the `Routes` decide. */
  join?: (join: StatefulJoin<State>) => unknown;
  /** Runs after a page has left, if the rule has `join = "handler"`. */
  leave?: (event: StatefulEvent<State>) => unknown;
}
