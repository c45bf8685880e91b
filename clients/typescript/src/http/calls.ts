import { findApp, SET_APP } from '../app.js';
import { WaxwingError } from '../errors.js';
import { toJson } from '../input.js';
import { withoutRecord, type JobAnswer } from '../jobs.js';
import { parseJson } from '../json.js';
import { encode, type Json } from '../model.js';
import { runtime } from '../runtime.js';
import type { StateAnswer, StateCall } from '../state.js';
import { inTrace } from '../trace.js';
import { answerEvent, answerRun, type Run } from './runs.js';

/** What a page does: it joins a topic, sends an event, or has left. */
export interface Call {
  type: 'join' | 'event' | 'leave';
  /** Stays the same when a node repeats the call. */
  id: string;
  topic: string;
  /** The tenant. Two tenants can have topics and users with the same name. */
  namespace: string;
  /** Identifies the page, also after a reload. */
  client: string;
  /** When the node created the call, in milliseconds since 1970. */
  time: number;
  /** Rises with each join of this client. */
  epoch?: number;
  /** The user that the token names. */
  user?: string;
  info?: unknown;
  event?: string;
  /** What the page has sent: a JSON value, or bytes. */
  payload?: unknown;
  /** In a join: whether the client has not left since its last join, for example after a reload. */
  returns?: boolean;
}

/** A topic in the app's `occupancy` has its first subscriber or presence, or has lost the last one. */
export interface OccupancyCall extends Pick<Call, 'id' | 'topic' | 'namespace' | 'time'> {
  type: 'occupied' | 'vacated';
  /** Rises with each beginning. An end has the epoch of its beginning. */
  epoch: number;
}

/** A user has a first presence in a topic of the app's `occupancy`, or has lost the last one. */
export interface MemberCall extends Omit<OccupancyCall, 'type'> {
  type: 'member_added' | 'member_removed';
  /** The presence key. */
  user: string;
}

export type Effect =
  /** Sends an event to all clients of the topic, or of another one. */
  | { type: 'publish'; event: string; payload: Json; topic?: string }
  /** Sends an event to this page only. */
  | { type: 'push'; event: string; payload: Json }
  /** Lists the page as online in the topic, with this metadata. */
  | { type: 'track'; payload: Record<string, Json> }
  /** The page leaves the topic, and does not join again by itself. */
  | { type: 'close' };

/** The answer to a call. Without one, the call is accepted. */
export interface Answer {
  status?: 'ok' | 'error';
  /** An object for the page. */
  response?: Record<string, Json>;
  /** Whether a page whose join is refused tries again. */
  retry?: boolean;
  effects?: Effect[];
}

/**
 * A function that receives a `Call`, and returns an `Answer`. If its parameter has the type
 * `StateCall`, it returns a `StateAnswer`.
 */
export type Decide<Received = Call> = (call: Received) =>
  AnswerTo<Received> | void | Promise<AnswerTo<Received> | void>;

type AnswerTo<Received> = Received extends StateCall<infer State> ? StateAnswer<State> : Answer;

type Row = Call & { data?: string; version?: number; traceparent?: string; run?: Run };

/** Older requests are refused, because they may be recorded copies. */
const AGE_SECONDS_MAX = 300;

/** Returns the answer that refuses a join or an event. */
export function refuse(reason: string, message?: string): Answer;
/** @internal */
export function refuse(reason: string, message = '', options?: unknown): Answer {
  if ([message, options].some((it) => 'retry' in Object(it))) {
    const hint = 'write { ...refuse(reason, message), retry: true }';
    throw new WaxwingError('invalid', 'refuse has no options', hint);
  }
  return { status: 'error', response: { reason, message } };
}

/** Returns the key of the signatures: the secret, or else that of the app. */
export function readSecret(secret: string | undefined, app?: string): Uint8Array {
  const text = (secret || findApp(app)?.handlerSecret || '').trim().replace(/^whsec_/, '');
  if (!text) {
    const hint = `${SET_APP}, or pass the secret of \`waxwing dev --handler\` from WAXWING_HANDLER_SECRET`;
    throw new WaxwingError('invalid', 'the secret of the handler is not set', hint);
  }
  if (/^[A-Za-z0-9+/]+=*$/.test(text)) return runtime.fromBase64(text);
  throw new WaxwingError(
    'invalid',
    'the secret of the handler is not valid',
    'it begins with "whsec_", and base64 follows',
  );
}

/** Checks the signature of a request, and returns the status and the body of the response. */
export async function respond(
  key: Uint8Array,
  header: (name: string) => string,
  body: Uint8Array,
  decide: Decide,
): Promise<{ status: number; json: string }> {
  const fault = findFault(key, header, body);
  if (fault) return { status: 401, json: toJson({ error: fault }) };
  const value = parseJson(new TextDecoder().decode(body)) as Row | Row[];
  const decideRow = ({ data, ...call }: Row) => {
    const decoded = data === undefined ? call : { ...call, payload: runtime.fromBase64(data) };
    return inTrace(call.traceparent, () => decide(decoded));
  };
  const answer = async (row: Row) => {
    if ((row.type as string) === 'probe') {
      const { run, namespace, time } = row;
      return run ? answerRun(run, { namespace, time }, (call) => decideRow(call as Row)) : '{}';
    }
    return isStored(row) ? answerEvent(() => decideRow(row)) : toJson((await decideRow(row)) ?? {});
  };
  return { status: 200, json: await (Array.isArray(value) ? answerList(value, answer) : answer(value)) };
}

/** Nodes read no longer answer. */
const ANSWER_BYTES_MAX = 1 << 20;

/** Removes the largest results and stack traces until the answers of jobs fit into one list. */
function trimRecords(answers: string[]): void {
  // A character has up to 3 bytes.
  if (answers.reduce((sum, it) => sum + it.length * 3 + 1, 1) <= ANSWER_BYTES_MAX) return;
  let excess = encode(`[${answers.join()}]`).length - ANSWER_BYTES_MAX;
  if (excess > 0) console.warn("waxwing: answers exceed 1 MiB, so some results are not kept; lower the queue's `calls`");
  for (const [at, json] of [...answers.entries()].sort((a, b) => b[1].length - a[1].length)) {
    if (excess <= 0) return;
    answers[at] = toJson(withoutRecord(parseJson(json) as JobAnswer));
    excess -= encode(json).length - encode(answers[at]).length;
  }
}

/** Whether the call is a stored event of a topic with state. */
function isStored({ type, version }: Row): boolean {
  return version !== undefined && type !== 'join';
}

/**
 * A list has the calls of several pages, so a call that fails is refused alone. The request fails if
 * all calls fail, or if a `leave` does, which the node then repeats.
 */
async function answerList(rows: Row[], answer: (row: Row) => Promise<string>): Promise<string> {
  const results = await Promise.allSettled(rows.map(answer));
  const haveAllFailed = results.every(({ status }) => status === 'rejected');
  const answers = results.map((result, at) => {
    if (result.status === 'fulfilled') return result.value;
    if (haveAllFailed || rows[at]!.type === 'leave') throw result.reason;
    console.error('waxwing: the handler has failed:', result.reason);
    return toJson({ ...refuse('handler_failed', 'the handler has failed'), retry: true });
  });
  if (rows.every(({ type }) => (type as string) === 'job')) trimRecords(answers);
  return `[${answers.join(',')}]`;
}

/** Takes the same time wherever the texts differ. */
export function isEqual(given: string, expected: string): boolean {
  let difference = given.length ^ expected.length;
  for (let at = 0; at < expected.length; at += 1) difference |= given.charCodeAt(at) ^ expected.charCodeAt(at);
  return difference === 0;
}

function findFault(key: Uint8Array, header: (name: string) => string, body: Uint8Array): string | undefined {
  const timestamp = header('webhook-timestamp');
  const signed = runtime.hmacSha256(key, encode(`${header('webhook-id')}.${timestamp}.`), body);
  const expected = `v1,${runtime.toBase64(signed)}`;
  const signatures = header('webhook-signature').split(' ');
  if (!signatures.some((signature) => isEqual(signature, expected))) {
    return 'the signature is wrong; the nodes and this application must have the same secret';
  }
  if (Math.abs(Date.now() / 1000 - Number(timestamp)) <= AGE_SECONDS_MAX) return undefined;
  return 'the request is too old; check the clocks of the node and of this machine';
}
