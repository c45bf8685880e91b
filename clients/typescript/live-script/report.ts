// Messages for the developer, in the browser's console.

/** Why a join or an event has failed. A backend can choose any reason. */
export interface Failure {
  reason?: string;
  message?: string;
  event?: string;
}

/** The next step for reasons whose message has none. */
const HINTS = new Map([
  ['busy', 'too many calls wait for the backend; try again'],
  ['connection_lost', 'the backend may have received it; the part joins again'],
  ['handler_down', 'check that the backend runs at the address of `handler` in waxwing.app.toml'],
  ['handler_no_answer', "`waxwing handler` shows the cause, and the backend's log an exception"],
  ['not_connected', 'it was not sent, because the part was not ready within 8 seconds, or has left'],
  ['state_too_large', 'keep large data in your database, and only its key in the state'],
  ['token_expired', "the page has no valid token; check the backend's clock, and its caches"],
  ['too_many_events', 'slow the events down with phx-debounce or phx-throttle'],
  ['unauthenticated', 'check that WAXWING_APP of the backend belongs to these nodes'],
]);

/** Failures that say nothing about the event or the address itself. */
const TEMPORARY = `busy channel_lost connection_lost draining handler_down handler_no_answer
  not_connected token_expired too_many_events`.split(/\s+/);

export const isTemporary = ({ reason = '' }: Failure) => TEMPORARY.includes(reason);

export function report(text: string): void {
  console.error(`waxwing: ${text}`);
}

export function reportFailure(what: string, { reason = 'refused', message }: Failure): void {
  const details = [message, HINTS.get(reason)].filter(Boolean).join('; ');
  report(`${what} (${reason})${details && `: ${details}`}`);
}
