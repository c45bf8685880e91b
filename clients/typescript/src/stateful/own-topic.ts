// Keeps the function of a topic with state from waiting for an event of the same topic.
import { WaxwingError } from '../errors.js';
import { runtime } from '../runtime.js';
import type { StateCall } from '../state.js';

/** A function that has not ended this long after its request is assumed to await it. */
const PATIENCE_MS = 2000;

const running = runtime.createStorage?.<{ call: StateCall; ended: Promise<void> }>();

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

/** Waits until the caller no longer blocks this topic. Throws if the caller awaits the result. */
export async function untilUnblocked(namespace: string | undefined, topic: string): Promise<void> {
  const own = running?.getStore();
  if (!own || own.call.topic !== topic || own.call.namespace !== (namespace || 'default')) return;
  await new Promise<void>((resolve, reject) => {
    const text = `a function of '${topic}' waits for its own topic, which runs one event at a time`;
    const hint = 'use the `send` that the function receives';
    const timer = setTimeout(() => reject(new WaxwingError('invalid', text, hint)), PATIENCE_MS);
    void own.ended.then(() => {
      clearTimeout(timer);
      resolve();
    });
  });
}
