import { WaxwingError as ClientError } from '../errors.js';
import { brief, checkNames } from '../input.js';
import { hasTokenForm } from './source.js';

/** A request that failed, or a problem of the connection. The text has the reason and the next step. */
export class WaxwingError extends ClientError {
  constructor(
    code: string,
    message: string,
    hint?: string,
    /** `undefined` if the error concerns all topics. */
    readonly topic?: string,
    /** The answer with which the node or your handler has refused the join or the event. */
    readonly response?: HandlerResponse,
  ) {
    super(code, message, hint);
  }
}

/** The object `response` in the answer of a handler of your application. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any
export type HandlerResponse = Record<string, any>;

/** How a node or a handler refuses a join or an event. A handler can add members. */
export interface Refusal {
  reason?: string;
  message?: string;
  /** With `unauthenticated`: the user was removed from all topics. */
  removed?: boolean;
}

const HINTS: Record<string, string> = {
  unauthenticated: 'the option `token` of connect() must return a token that your backend has signed for this cluster',
  token_expired: 'the option `token` of connect() must return a new token',
  forbidden: 'add the topic to the rights in the token, or in its issuer\'s entry',
  removed: 'the room has ended; if the user may return, join it again, which gets a new token',
  topic_off: 'change `join` in the rule for this topic, in waxwing.app.toml or with waxwing namespace rule',
  event_not_allowed:
    'add the event to `client_events` of the rule for this topic, in waxwing.app.toml or with waxwing namespace rule --client-events; or publish it from your backend',
};

/** Whether the backend or an operator has removed the user since the token was issued. */
export function isRemoval({ reason, removed = false }: Refusal): boolean {
  return reason === 'unauthenticated' ? removed : reason === 'removed';
}

/** Refuses a topic or an event that would make the node end the connection. */
export function checkText(kind: 'topic' | 'event', name: string): void {
  try {
    if (typeof name !== 'string') throw new Error(`the ${kind} must be a text, but is of the type ${typeof name}`);
    checkNames(name);
  } catch (error) {
    throw new WaxwingError('invalid', (error as Error).message);
  }
}

const NO_TOKEN =
  'the option `token` of connect() has returned a text that is no token; return the response of fetch, so that the client checks its status';

/** `token` is the token that the node has received. */
export function refused(topic: string, refusal: Refusal, token?: string): WaxwingError {
  const { reason = 'refused', message = reason } = refusal;
  const isNoToken = reason === 'unauthenticated' && token !== undefined && !hasTokenForm(token);
  // A handler can choose any reason, also `constructor`.
  const hint = isNoToken ? NO_TOKEN : Object.keys(HINTS).includes(reason) ? HINTS[reason] : undefined;
  return new WaxwingError(reason, `${brief(topic)}: ${message}`, hint, topic, refusal);
}
