/**
 * Hooks for React and React Native. Components that use the same topic share its channel.
 *
 *     const client = connect('wss://live.example.com', { token: () => fetch('/token') });
 *     <WaxwingProvider client={client}><App /></WaxwingProvider>
 *
 * Each hook joins its topic while its component is mounted. A topic that is `null` or `undefined`
 * joins nothing. Neither does a server that renders the page.
 */
'use client';
import { createContext, createElement, useContext, useEffect, useMemo, useRef, useState } from 'react';
import type { ReactElement, ReactNode } from 'react';
import type { Client } from './client.js';
import { WaxwingError, type HandlerResponse } from './errors.js';
import type { RoomState } from './holder.js';
import type { JoinOptions } from './join.js';
import type { Gap, Message } from './message.js';
import type { Person } from './people.js';
import { platform } from './platform.js';
import type { AnyEvents, Room } from './room.js';
import { stringify } from './serializer.js';

const Context = createContext<Client | undefined>(undefined);
const NOBODY: readonly never[] = [];

/** Passes a client to the hooks of the components below. Create the client once, outside of components. */
export function WaxwingProvider({ client, children }: { client: Client; children?: ReactNode }): ReactElement {
  return createElement(Context.Provider, { value: client }, children);
}

/** The options of `useRoom`: those of `join`, and a listener. Others see each change of `presence`. */
export interface RoomOptions<Meta extends object = Record<string, unknown>> extends JoinOptions<Meta> {
  /** Is called when messages are missing. Then load the current state from your backend. */
  onGap?: (gap: Gap) => unknown;
}

/** The result of `useRoom`. Its functions stay the same between renders. */
export interface RoomHandle<Events extends object = AnyEvents, Meta extends object = Record<string, unknown>> {
  /** Whether the page is in the room. `left` without a topic. */
  state: RoomState;
  /** Why a node has refused the join, such as `forbidden` or `removed`. */
  error: WaxwingError | undefined;
  /** What your handler has answered to the last join. */
  response: HandlerResponse;
  /** Sends an event, as `Room.send` does. */
  send: <Name extends keyof Events & string>(event: Name, payload?: Events[Name]) => Promise<HandlerResponse>;
  /** Lists the user as online, or changes the metadata. */
  track: (meta: Meta) => Promise<void>;
  /** Ends the presence of this component. */
  untrack: () => Promise<void>;
}

/** Joins a topic, and returns its state and the functions that send to it. */
export function useRoom<Events extends object = AnyEvents, Meta extends object = Record<string, unknown>>(
  topic: string | null | undefined,
  options: RoomOptions<Meta> = {},
): RoomHandle<Events, Meta> {
  type Status = Pick<RoomHandle, 'state' | 'error' | 'response'>;
  const { onGap: listener, ...ofJoin } = options;
  const onGap = useLatest(listener);
  const [status, joined] = useJoin<Events, Meta, Status>(topic, ofJoin, (room, set) => {
    const update = () => set({ state: room.state, error: room.error, response: room.response });
    return [room.onState(update), room.onError(update), room.onGap((gap) => onGap.current?.(gap))];
  });
  const actions = useMemo(() => {
    const room = async () => {
      // The effects of children run before the one that joins.
      if (!joined.current) await Promise.resolve();
      if (joined.current) return joined.current;
      throw new WaxwingError('closed', 'useRoom() is in no room', 'pass a topic, and call this while the component is mounted');
    };
    return {
      send: async <Name extends keyof Events & string>(event: Name, payload?: Events[Name]) => (await room()).send(event, payload),
      track: async (meta: Meta) => (await room()).track(meta),
      untrack: async () => (await room()).untrack(),
    };
  }, [joined]);
  const state = hasTopic(topic) ? 'joining' : 'left';
  return useMemo(() => ({ state, error: undefined, response: {}, ...status, ...actions }), [state, status, actions]);
}

/** Joins a topic, and returns who is online. With `presence` in the options, the list has this user, too. */
export function usePeople<Meta extends object = Record<string, unknown>>(
  topic: string | null | undefined,
  options: JoinOptions<Meta> = {},
): readonly Person<Meta>[] {
  const [people] = useJoin<AnyEvents, Meta, readonly Person<Meta>[]>(topic, options, (room, set) => [
    room.onPeople(set),
    room.onState((state) => state === 'left' && set(NOBODY)),
  ]);
  return people ?? NOBODY;
}

/** Joins a topic, and calls the listener of the last render for each message with this event. */
export function useEvent<Payload = AnyEvents[string]>(
  topic: string | null | undefined,
  event: string,
  listener: (payload: Payload, message: Message<Payload>) => unknown,
  options: JoinOptions<object> = {},
): void {
  const latest = useLatest({ event, listener });
  useJoin(topic, options, (room) => [
    room.onMessage((received) => {
      const message = received as Message<Payload>;
      return message.event === latest.current.event ? latest.current.listener(message.payload, message) : undefined;
    }),
  ]);
}

function hasTopic(topic: string | null | undefined): topic is string {
  return topic !== null && topic !== undefined;
}

function useLatest<Value>(value: Value): { readonly current: Value } {
  const latest = useRef(value);
  useEffect(() => {
    latest.current = value;
  });
  return latest;
}

/**
 * Holds a room while the component is mounted. `listen` adds listeners, which can `set` the first
 * result. `since` and `store` count when the hook joins, so a time of the render can be `since`.
 * `<Activity>` ends the effects of a component and keeps its state, so the next room continues the last.
 */
function useJoin<Events extends object, Meta extends object, Value>(
  topic: string | null | undefined,
  options: JoinOptions<Meta>,
  listen: (room: Room<Events, Meta>, set: (value: Value) => void) => (() => void)[],
): [Value | undefined, { readonly current: Room<Events, Meta> | undefined }] {
  const client = useContext(Context);
  if (!client) {
    throw new WaxwingError('invalid', 'this hook has no client', 'render <WaxwingProvider client={client}> above its component');
  }
  const { watch, self } = options;
  const [resets, setResets] = useState(0);
  useEffect(() => client.onReset(() => setResets((count) => count + 1)), [client]);
  const key = useMemo(() => ({}), [client, topic, watch, self, resets]);
  const [result, setResult] = useState<{ key: object; value: Value }>();
  const joined = useRef<Room<Events, Meta>>(undefined);
  const last = useRef<{ key: object; room: Room<Events, Meta> }>(undefined);
  // Each render makes a new object with the same content.
  const presence = stringify(options.presence);
  const tracked = useRef(presence);
  useEffect(() => {
    if (!hasTopic(topic)) return undefined;
    const room = (joined.current = client.join<Events, Meta>(topic, options));
    if (last.current?.key === key) {
      // Applications have no access to a holder.
      room['holder'].continueAfter(last.current.room['holder']);
      setResult(undefined);
    }
    last.current = { key, room };
    tracked.current = presence;
    const stops = listen(room, (value) => setResult({ key, value }));
    return () => {
      stops.forEach((stop) => stop());
      joined.current = undefined;
      // The components that React mounts in the same step take the channel over.
      void Promise.resolve().then(() => room.leave());
    };
  }, [key]);
  useEffect(() => {
    const room = joined.current;
    if (!room || tracked.current === presence) return;
    tracked.current = presence;
    const change = options.presence ? room.track(options.presence) : room.untrack();
    change.catch((error: Error) => room.state !== 'left' && platform.console.warn(`waxwing: ${error.message}`));
  }, [presence]);
  return [result?.key === key ? result.value : undefined, joined];
}
