// The ways in which an application ends a loop from outside.

export type Loop<Event> = AsyncGenerator<Event, void, undefined>;

/**
 * Calls `end` at once for `return()` and `throw()`. A generator alone queues both behind a waiting
 * `next()`, and skips its `finally` if it has not begun. `end` must wake the generator.
 */
export function endable<Event>(loop: Loop<Event>, end: (isReturn: boolean) => Promise<void> | void): Loop<Event> {
  const [finish, fail] = [loop.return.bind(loop), loop.throw.bind(loop)];
  loop.return = async (value) => (await Promise.all([end(true), finish(value)]))[1];
  loop.throw = async (error) => (await Promise.all([end(false), fail(error)]))[1];
  return loop;
}

/** Calls `end` when the signal is aborted. Returns the function that removes the listener. */
export function onAbort(signal: AbortSignal | undefined, end: () => void): () => void {
  if (signal?.aborted) queueMicrotask(end);
  else signal?.addEventListener('abort', end, { once: true });
  return () => signal?.removeEventListener('abort', end);
}
