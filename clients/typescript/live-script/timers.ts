// Sends the events that elements request with `data-waxwing-after` and `data-waxwing-every`.
//
// Invariant: a timer has at most one event without a reply, so a slow backend gets no backlog.
import { isJoined, on, send, showError } from './page.js';
import { reportFailure } from './report.js';

interface Timer {
  readonly event: string;
  readonly value: object;
  readonly ms: number;
  readonly repeats: boolean;
  state: 'waiting' | 'due' | 'sent' | 'ended';
  handle?: number;
}

const TIMERS = '[data-waxwing-event], [data-waxwing-after], [data-waxwing-every]';
const MS_MIN = 250;
const MS_MAX = 86_400_000;
const TIMERS_MAX = 8;

/** The timers of each part, by their attributes. */
const parts = new WeakMap<Element, Map<string, Timer>>();

export function startTimers(): void {
  on('joined', update);
  on('patched', update);
}

function update(root: HTMLElement): void {
  const before = parts.get(root);
  const timers = new Map<string, Timer>();
  let valid = 0;
  for (const element of root.querySelectorAll<HTMLElement>(TIMERS)) {
    const { waxwingEvent: event = '', waxwingAfter: after, waxwingEvery: every } = element.dataset;
    const values = element.getAttributeNames().filter((name) => name.startsWith('phx-value-'));
    const value = Object.fromEntries(
      values.sort().map((name) => [name.replace('phx-value-', ''), element.getAttribute(name)]),
    );
    const [id, ms, repeats] = [element.getAttribute('id'), Number(every ?? after), !after];
    let problem: string | undefined;
    if (!id || !event) problem = 'give it an id and data-waxwing-event';
    else if (!after === !every) problem = 'give it either data-waxwing-after or data-waxwing-every';
    else if (!(ms >= MS_MIN && ms <= MS_MAX)) problem = 'choose 250 to 86,400,000 milliseconds';
    else if (++valid > TIMERS_MAX) problem = `a part has at most ${TIMERS_MAX} timers; remove some`;
    const key = JSON.stringify([id, event, after, every, value, problem]);
    const known = before?.get(key) ?? timers.get(key);
    const timer = known ?? { event, value, ms, repeats, state: 'ended' };
    timers.set(key, timer);
    if (known) void fireIfDue(root, timer);
    else if (!problem) wait(root, timer);
    else {
      const detail = { reason: 'invalid_timer', message: problem, event };
      reportFailure(`the timer "${id ?? event}" of ${root.id} does not run`, detail);
      showError(detail);
    }
  }
  for (const [key, timer] of before ?? []) {
    if (timers.has(key)) continue;
    timer.state = 'ended';
    clearTimeout(timer.handle);
  }
  parts.set(root, timers);
}

function wait(root: Element, timer: Timer): void {
  timer.state = 'waiting';
  timer.handle = setTimeout(() => {
    timer.state = 'due';
    void fireIfDue(root, timer);
  }, timer.ms);
}

async function fireIfDue(root: Element, timer: Timer): Promise<void> {
  if (timer.state !== 'due' || !isJoined(root)) return;
  timer.state = 'sent';
  await send(root, 'event', { type: 'timer', event: timer.event, value: timer.value });
  if (timer.repeats && timer.state === 'sent') wait(root, timer);
}
