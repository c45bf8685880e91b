// Time on a device whose clock can be wrong, and whose timers stop while it sleeps.
import { platform } from './platform.js';

/** How often a page looks at the clock, and the pause that counts as sleep. */
const LOOK_MS = 2000;
const SLEEP_MS = 10_000;

/** Never goes back, but may stop while the device sleeps. */
export const ticks = () => platform.performance?.now() ?? Date.now();

/** The time of the nodes. Until a node has reported its time, it is that of the device. */
export class Clock {
  private start = { time: Date.now(), device: Date.now(), ticks: ticks() };

  /** Milliseconds since 1970. In doubt the later time, because an early renewal does no harm. */
  now(): number {
    const { start } = this;
    return start.time + Math.max(Date.now() - start.device, ticks() - start.ticks);
  }

  set(time: number): void {
    this.start = { time, device: Date.now(), ticks: ticks() };
  }
}

/** Calls the listener after the device has slept or changed its network. Returns a function that ends this. */
export function onWake(listener: () => void): () => void {
  let last = Date.now();
  const timer = platform.setInterval(() => {
    const pause = Date.now() - last;
    last += pause;
    if (pause > SLEEP_MS) listener();
  }, LOOK_MS);
  platform.addEventListener?.('online', listener);
  return () => {
    platform.clearInterval(timer);
    platform.removeEventListener?.('online', listener);
  };
}

/** Returns the result of a call of the application, or throws if it takes longer than `ms`. */
export async function within<T>(ms: number, result: T | Promise<T>): Promise<T> {
  let timer: unknown;
  const late = new Promise<never>((_, reject) => {
    timer = platform.setTimeout(() => reject(new Error(`no answer within ${ms / 1000} s`)), ms);
  });
  try {
    return await Promise.race([result, late]);
  } finally {
    platform.clearTimeout(timer);
  }
}
