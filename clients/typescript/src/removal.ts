// The arguments of `remove`, which both clients have.
import { WaxwingError } from './errors.js';
import { checkNames } from './input.js';

export interface RemoveOptions {
  /** Seconds that the user's earlier tokens are refused, which must cover their lifetime. Default: `token_lifetime`. */
  refuseFor?: number;
}

/** Checks the arguments. Options in the place of the topic must not remove the user from another topic. */
export function removal(
  user: string,
  topic: string | undefined,
  { refuseFor }: RemoveOptions,
): { user: string; topic?: string; seconds?: number } {
  const isUser = typeof user === 'string' || Number.isInteger(user);
  if (!isUser || (topic !== undefined && typeof topic !== 'string')) {
    const hint = 'for all topics, write remove(user, undefined, options)';
    throw new WaxwingError('invalid', 'the user and the topic must be texts', hint);
  }
  if (refuseFor !== undefined && !Number.isFinite(refuseFor)) {
    throw new WaxwingError('invalid', 'refuseFor must be a number of seconds');
  }
  checkNames(user, topic ?? '');
  return { user: String(user), topic, seconds: refuseFor === undefined ? undefined : Math.ceil(refuseFor) };
}
