// Answers stored events of topics with state, alone or as a run: several events of one topic in one call.
// Invariant: the function receives the same call in a run as it would alone.
import { toJson } from '../input.js';
import { errorText } from '../jobs.js';
import { parseJson } from '../json.js';
import { runtime } from '../runtime.js';

export interface Run {
  topic: string;
  state: unknown;
  version: number;
  events: object[];
}

/** An answer as JSON. `text` lacks the state. `isValid` is false if the node will not store the answer. */
interface Parts {
  text: string;
  state?: string;
  isValid: boolean;
}

/** No further event of a run starts after this time, or after this many bytes of answers. */
const RUN_MS = 20;
const BYTES_MAX = 256 << 10;
const STATUSES: unknown[] = [undefined, null, 'ok', 'error'];

/** Returns the answer to one stored event. */
export async function answerEvent(decide: () => unknown): Promise<string> {
  return withState(await partsOf(decide));
}

/** Returns the answers to the first events of a run. The node sends the other events again. */
export async function answerRun(
  { topic, state: first, version, events }: Run,
  shared: { namespace: string; time: number },
  decide: (call: object) => unknown,
): Promise<string> {
  const end = performance.now() + RUN_MS;
  const answers: string[] = [];
  let [state, bytes] = [toJson(first ?? null), 0];
  let latest: { at: number; text: string; bytes: number } | undefined;
  for (const event of events) {
    const call = { ...event, ...shared, topic, version, state: answers.length ? parseJson(state) : first };
    const parts = await partsOf(() => decide(call));
    const at = answers.push(withState(parts)) - 1;
    if (!parts.isValid) break;
    if (parts.state !== undefined) {
      state = parts.state;
      const stateBytes = runtime.byteLength(state);
      // The node refuses this state, and stores the previous one.
      if (stateBytes > BYTES_MAX || state.includes('\\u0000')) break;
      if (latest) answers[latest.at] = `{"changed":true,${latest.text.slice(1)}`;
      latest = state === 'null' ? undefined : { at, text: parts.text, bytes: stateBytes };
      version = latest ? version + 1 : 0;
    }
    bytes += runtime.byteLength(parts.text);
    if (bytes + (latest?.bytes ?? 0) > BYTES_MAX || performance.now() >= end) break;
  }
  return `{"answers":[${answers.join()}]}`;
}

function withState({ text, state }: Parts): string {
  return state === undefined ? text : `{"state":${state},${text.slice(1)}`;
}

/** An exception is a failed attempt. The node keeps its text for operators, and sends it to no page. */
async function partsOf(decide: () => unknown): Promise<Parts> {
  try {
    return split((await decide()) ?? {});
  } catch (error) {
    console.error('waxwing: the handler has failed:', error);
    return split({ status: 'failed', error: errorText(error) });
  }
}

/** `runs` tells the node that this process accepts runs. */
function split(given: object): Parts {
  const hasToJson = typeof (given as { toJSON?: unknown }).toJSON === 'function';
  const answer = hasToJson ? parseJson(toJson(given)) : given;
  if (!answer || typeof answer !== 'object' || Array.isArray(answer)) return { text: toJson(answer), isValid: false };
  const { state, ...others }: Record<string, unknown> = { ...answer, changed: undefined, runs: true };
  // The wrapper is empty for each value that JSON leaves out, such as a function.
  const json = toJson({ state }).slice('{"state":'.length, -1);
  return { text: toJson(others), state: json || undefined, isValid: STATUSES.includes(others.status) };
}
