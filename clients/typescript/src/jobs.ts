// Jobs: their options, their calls and their answers.
import { WaxwingError } from './errors.js';
import { checkNames, reasonOf, toJson, wellFormed } from './input.js';
import { parseJson } from './json.js';
import { encode, type Json } from './model.js';
import { inTrace } from './trace.js';

export interface JobOptions {
  /** Groups, such as customers, take turns in a queue. */
  group?: string;
  /** Seconds before the job may start. */
  after?: number;
  /** The earliest start. */
  runAt?: Date;
  /** A group starts its jobs with lower numbers first. Default: 0. */
  priority?: number;
  /** The job replaces the job with this key that has not started. */
  key?: string;
  /** The job is ignored while a job with this value is kept. */
  once?: string;
  /** The tenant. */
  namespace?: string;
}

/** One attempt of a job. */
export interface JobCall<Payload = unknown> {
  type: 'job';
  /** Stays the same in each attempt. */
  id: string;
  /** A key for idempotency: the same in each attempt, and unique even after a database failover. */
  uid?: string;
  /** When the node created the call, in milliseconds since 1970. */
  time: number;
  namespace: string;
  queue: string;
  kind: string;
  group: string;
  /** Begins at 1. */
  attempt: number;
  payload: Payload;
  /** In a call to a handler: the seconds that the node waits. */
  timeout?: number;
  /** In a call to a handler: the limit of the queue. */
  concurrency?: number;
  /** The W3C trace that has enqueued the job. */
  traceparent?: string;
}

/** What the function of a job receives. */
export interface RunningJob<Payload = unknown> extends JobCall<Payload> {
  /** Aborts at a timeout, a cancellation or the worker's stop. The result is ignored after that. */
  readonly signal: AbortSignal;
  /** `progress(value)` sends up to 4 KiB of JSON to the job's topic, at most 4 times a second. */
  readonly progress: (value: Json) => void;
}

/** A job as the database has it. */
export interface StoredJob extends Pick<JobCall, 'namespace' | 'queue' | 'kind' | 'group' | 'attempt' | 'payload'> {
  id: number;
  status: 'scheduled' | 'ready' | 'running' | 'done' | 'failed';
  error: string | null;
  progress: Json;
  batch: number | null;
  uid?: string;
  /** The host and process of the worker that has taken the latest attempt. */
  worker?: string | null;
  started_at?: string | null;
  /** The `result` of the job's answer. */
  result?: Json;
  /** The last 5 failed attempts, the oldest first. */
  errors?: { attempt: number; at: string; worker: string | null; error: string; traceback: string | null }[];
}

export type JobEffect =
  /** Sends an event to all clients of a topic. */
  | { type: 'publish'; topic: string; event: string; payload?: Json }
  /** Enqueues a job in the same namespace. */
  | ({ type: 'job'; queue: string; kind: string; payload?: Json } & Omit<JobOptions, 'namespace'>);

/** Sends an event to a topic with state. Jobs and topics with state have this effect. */
export interface SendEffect {
  type: 'send';
  topic: string;
  event: string;
  payload?: Json;
  /** The event is ignored while an event with this value is kept. */
  once?: string;
}

export type JobAnswer<AnyJobEffect = JobEffect> =
  /** The job has ended. Its effects commit with its end. Its record keeps a `result` of up to 64 KiB. */
  | { status?: 'done'; result?: unknown; effects?: AnyJobEffect[] }
  /** The job has failed, and gets no further attempt. */
  | { status: 'failed'; error: string; effects?: AnyJobEffect[] }
  /** This attempt has failed, as after an exception. */
  | { status: 'error'; error: string; traceback?: string }
  /** The job runs again after these seconds. This attempt does not count. */
  | { status: 'later'; after: number | string };

/** A function that runs a job. Without an answer, the job is done. After an exception, it runs again. */
export type RunJob<Payload = unknown, Received = JobCall<Payload>> = (call: Received) =>
  JobAnswer<JobEffect | SendEffect> | void | Promise<JobAnswer<JobEffect | SendEffect> | void>;

/** Nodes read nine digits. */
export const SECONDS_MAX = 999_999_999;
/** The database keeps no more of an error. */
const ERROR_LENGTH_MAX = 2000;
const TRACEBACK_LENGTH_MAX = 8000;
const RESULT_BYTES_MAX = 64 << 10;
const CAUSES_MAX = 5;

/** Returns JSON that PostgreSQL can read, which has no half of a character. */
export function toStorable(value: unknown): string {
  const escapes = /\\\\|\\ud[89a-f][0-9a-f]{2}/g;
  return toJson(value).replace(escapes, (found) => (found.length === 2 ? found : '\ufffd'));
}

/** Returns a job as the nodes read it. */
export function jobRow(kind: string, payload: Json | undefined, options: Omit<JobOptions, 'namespace'>) {
  const { group, after, runAt, priority, key, once, ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown) {
    const hint = 'use group, after, runAt, priority, key or once';
    throw new WaxwingError('invalid', `a job has the unknown option '${unknown}'`, hint);
  }
  if (after !== undefined && !(typeof after === 'number' && after <= SECONDS_MAX)) {
    throw new WaxwingError('invalid', `after is ${after}`, 'pass a number of seconds below 31 years');
  }
  if (runAt !== undefined && !Number.isFinite(runAt?.getTime?.())) {
    throw new WaxwingError('invalid', 'runAt is no valid time', 'pass a Date');
  }
  if (priority !== undefined && priority !== (priority | 0)) {
    throw new WaxwingError('invalid', `priority is ${priority}`, 'pass an integer of 32 bits');
  }
  for (const [name, value] of Object.entries({ kind, group, key, once })) {
    // The text of an object is no identity: all jobs would have the same key.
    if (value && typeof value === 'object') throw new WaxwingError('invalid', `${name} is an object`, 'pass a text');
    checkNames(value ?? '');
  }
  return {
    kind,
    payload: payload === undefined ? {} : payload,
    group: group?.toString(),
    after: after && Math.round(Math.max(after, 0) * 1000) / 1000,
    run_at: runAt?.toISOString(),
    priority,
    key: key?.toString(),
    once: once?.toString(),
  };
}

/** Runs a job, and returns the answer for the node. An exception fails only this attempt. */
export async function runJob(call: RunningJob, run: RunJob<unknown, RunningJob>): Promise<JobAnswer> {
  let answer: JobAnswer;
  try {
    answer = answerOf(await inTrace(call.traceparent, () => run(call)));
  } catch (error) {
    if (!call.signal.aborted) console.error(`waxwing: ${call.id} (${call.kind}) has failed:`, error);
    answer = { status: 'error', error: errorText(error), traceback: tracebackOf(error) };
  }
  // The id stands in for the `uid` if the node keeps no records.
  return call.uid === call.id ? withoutRecord(answer) : answer;
}

/** Removes the members that only the job's record needs. */
export function withoutRecord(answer: JobAnswer): JobAnswer {
  const members = Object.entries(answer).filter(([name]) => !['result', 'traceback', 'crashed'].includes(name));
  return Object.fromEntries(members);
}

function tracebackOf(error: unknown): string | undefined {
  const stacks = [];
  for (let it = error; it instanceof Error && stacks.length < CAUSES_MAX; it = it.cause) stacks.push(it.stack);
  return stacks.length > 0 ? errorText(stacks.join('\nCaused by: '), TRACEBACK_LENGTH_MAX) : undefined;
}

/** A job that has done its work must not run again because of its result. */
function storableResult(result: unknown): unknown {
  if (result === undefined || result === null) return undefined;
  let reason = 'it exceeds 64 KiB; store it elsewhere, and return its address';
  try {
    if (encode(toStorable(result)).length <= RESULT_BYTES_MAX) return result;
  } catch (error) {
    reason = reasonOf(error);
  }
  console.warn(`waxwing: a job is done, but its result is not kept: ${reason}`);
  return undefined;
}

/** Returns the answer for the result of a job's function. */
export function answerOf(returned: unknown): JobAnswer {
  if (!returned) return { status: 'done' };
  const result = returned as Record<string, unknown> & { effects?: JobEffect[] };
  const { status, after } = result;
  const effects = result.effects?.map(effectRow);
  const traceback = result.traceback ? errorText(result.traceback, TRACEBACK_LENGTH_MAX) : undefined;
  // A short function returns the result of its last call, which may have any status.
  const answer =
    status === 'failed' || status === 'error'
      ? { status, error: errorText(result.error ?? status), traceback, effects }
      : status === 'later'
        ? { status, after }
        : { status: 'done', result: storableResult(result.result), effects };
  return parseJson(toStorable(answer)) as JobAnswer;
}

function effectRow(effect: JobEffect): object {
  if (effect.type !== 'job') return effect;
  const { type, queue, kind, payload, ...options } = effect;
  return { type, queue, ...jobRow(kind, payload, options) };
}

export function errorText(error: unknown, length = ERROR_LENGTH_MAX): string {
  return wellFormed(reasonOf(error).slice(0, length)).replaceAll('\0', '\ufffd');
}
