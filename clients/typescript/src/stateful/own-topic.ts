// Keeps the function of a topic with state from waiting for an event of the same topic.
import { WaxwingError } from '../errors.js';
import { runtime } from '../runtime.js';
import type { StateCall } from '../state.js';

/** How long a request waits for the end of its function, which may await the request later. */
const PATIENCE_MS = 2000;

const running = runtime.createStorage<{ call: StateCall; ended: Promise<void> }>();

/** Runs the function for a call, and notes that it blocks its topic. A join blocks none. */
export async function runBlocking(call: StateCall, run: () => unknown): Promise<unknown> {
  if (!running || call.type === 'join') return run();
  let end = () => {};
  const ended = new Promise<void>((resolve) => (end = resolve));
  try {
    return await running.run({ call, ended }, run);
  } finally {
    end();
  }
}

/** Delays a request while its caller blocks this topic. Throws if the caller awaits the result. */
export async function untilUnblocked(namespace: string | undefined, topic: string): Promise<void> {
  const own = running?.getStore();
  if (!own || own.call.topic !== topic || own.call.namespace !== (namespace || 'default')) return;
  const hasEnded = await new Promise<boolean>((resolve) => {
    const timer = setTimeout(() => resolve(false), PATIENCE_MS);
    void own.ended.then(() => {
      clearTimeout(timer);
      resolve(true);
    });
  });
  if (hasEnded || !isAwaitedBy(runBlocking)) return;
  const text = `a function of '${topic}' waits for its own topic, which runs one event at a time`;
  throw new WaxwingError('invalid', text, 'use the `send` that the function receives');
}

/**
 * Whether a function awaits the running code. After an `await`, V8's stack has only such functions.
 * The result is false in doubt: the stack has a limit, and ends at a promise with two listeners.
 */
function isAwaitedBy({ name }: { name: string }): boolean {
  return new Error().stack?.includes(`at async ${name} (`) ?? false;
}
