import { setTimeout as sleep } from 'node:timers/promises';
import type { Duration, Timestamp } from './proto.js';

export function toDuration(seconds: number): Duration {
  return { seconds: Math.floor(seconds), nanos: Math.floor((seconds % 1) * 1e9) };
}

export function toDate(time: Timestamp | null): Date {
  return new Date(time ? time.seconds * 1000 + time.nanos / 1e6 : 0);
}

export interface Deferred<T> {
  promise: Promise<T>;
  resolve: (value: T) => void;
  reject: (error: Error) => void;
}

/** A promise that others settle, and that may have no handler. */
export function deferred<T>(): Deferred<T> {
  const result = Promise.withResolvers<T>();
  result.promise.catch(() => {}); // Node.js ends the process if a rejected promise has no handler
  return result;
}

/** Returns the result of `promise`, or throws `late()` if it takes too long. */
export async function within<T>(seconds: number, promise: Promise<T>, late: () => Error): Promise<T> {
  const { promise: timeout, reject } = deferred<never>();
  const timer = setTimeout(() => reject(late()), seconds * 1000);
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

/** Waits for `promise`, but not longer than `seconds`, and ignores its result. */
export async function waitAtMost(promise: Promise<unknown>, seconds: number): Promise<void> {
  await within(seconds, promise, () => new Error()).catch(() => {});
}

/** Pauses that become longer, each with a random part. `signal` ends a pause early. */
export class Backoff {
  private next = 100;

  constructor(
    private readonly longest: number,
    private readonly signal?: AbortSignal,
  ) {}

  async pause(): Promise<void> {
    const milliseconds = this.next * (0.5 + Math.random() / 2);
    this.next = Math.min(this.next * 2, this.longest);
    await sleep(milliseconds, undefined, { signal: this.signal }).catch(() => {});
  }
}
