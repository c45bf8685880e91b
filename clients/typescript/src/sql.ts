// Jobs, messages and events that commit with the application's transaction in PostgreSQL.
import { batchRow, checkId, type BatchOptions, type NewJob } from './batches.js';
import { callNamespace } from './call-namespace.js';
import { WaxwingError } from './errors.js';
import { checkNames, reasonOf } from './input.js';
import { jobRow, toStorable, type JobOptions } from './jobs.js';
import { checkTenant } from './key.js';
import type { Json } from './model.js';
import { checkOptions } from './options.js';
import { eventRow, type SendOptions } from './state.js';
import { traceHeader } from './trace.js';

/**
 * The connection of a transaction, such as a client of `pg`. With a pool, each call commits at once.
 * `query` returns the rows, or an object with `rows`.
 */
export interface Transaction {
  /** Runs a statement with the parameters `$1`, `$2` and so on. */
  query(text: string, values: (string | number | null)[]): PromiseLike<unknown>;
}

/** The transaction of a library for databases. */
export type OrmTransaction =
  /** Prisma. */
  | { $queryRawUnsafe(text: string, ...values: unknown[]): PromiseLike<unknown> }
  /** Drizzle. */
  | { execute(query: never): PromiseLike<unknown> }
  /** Knex. */
  | { raw(text: string, values: (string | number | null)[]): PromiseLike<unknown> };

interface DriverError {
  code?: string;
  hint?: string;
  cause?: DriverError;
  meta?: DriverError & { driverAdapterError?: DriverError };
}

// Knex numbers no parameters, so each occurs once and in order.
// The payload is a text, because some drivers would encode a parameter of the type json again.
const ENQUEUE = `SELECT waxwing.enqueue($1::text, $2::text, $3::text::json, $4::text,
  greatest($5::text::timestamptz, clock_timestamp() + $6::float8 * interval '1 s'),
  $7::integer, $8::text, $9::text, $10::text)::text AS result`;
const PUBLISH = 'SELECT waxwing.publish($1::text, $2::text, $3::text::json, $4::text)::text AS result';
const SEND = `SELECT waxwing.send($1::text, $2::text, $3::text::json, $4::text,
  $5::text)::text AS result`;
const BATCH = 'SELECT waxwing.enqueue_batch($1::text::json, $2::text::json, $3::text, $4::text)::text AS result';
const ADD = 'SELECT waxwing.add_to_batch($1::text::bigint, $2::text::json, $3::text)::text AS result';
const CODES: Record<string, string> = {
  WX400: 'invalid', WX403: 'forbidden', WX404: 'not_found', WX409: 'conflict', WX413: 'payload_too_large',
};
const NO_SCHEMA = '3F000';

/**
 * Enqueues a job that exists if and only if the transaction commits. Returns its id.
 *
 *     await enqueue(tx, 'mail', 'welcome', { user: 7 }, { group: 'acme' });
 */
export async function enqueue(
  tx: Transaction | OrmTransaction,
  queue: string,
  kind: string,
  payload?: Json,
  { namespace, ...options }: JobOptions = {},
): Promise<number> {
  const job = jobRow(kind, payload, options);
  const values = [queue, kind, toStorable(job.payload), job.group, job.run_at, job.after, job.priority];
  return Number(await select(tx, ENQUEUE, [...values, job.key, job.once, tenantOf(namespace)]));
}

/**
 * Enqueues any number of jobs as a batch, if and only if the transaction commits. Returns its id.
 *
 *     await enqueueBatch(tx, jobs, { then: { queue: 'mail', kind: 'summary' } });
 */
export async function enqueueBatch(
  tx: Transaction | OrmTransaction,
  jobs: readonly NewJob[],
  options: BatchOptions = {},
): Promise<number> {
  const row = batchRow(jobs, options);
  const values = [toStorable(row.jobs), row.then && toStorable(row.then), row.once];
  return Number(await select(tx, BATCH, [...values, tenantOf(options.namespace)]));
}

/** Adds jobs to a batch that has not ended: in the transaction that creates it, or from one of its jobs. */
export async function addToBatch(
  tx: Transaction | OrmTransaction,
  id: number | string,
  jobs: readonly NewJob[],
  options: { namespace?: string } = {},
): Promise<void> {
  const { namespace } = checkOptions('addToBatch(tx, id, jobs, options)', options, ['namespace']);
  await select(tx, ADD, [checkId(id), toStorable(batchRow(jobs).jobs), tenantOf(namespace)]);
}

/**
 * Publishes a JSON value if and only if the transaction commits. Subscribers may receive it twice.
 *
 *     await publish(tx, 'room:1', 'said', { text: 'hello' });
 */
export async function publish(
  tx: Transaction | OrmTransaction,
  topic: string,
  event: string,
  payload: Json = {},
  options: { namespace?: string } = {},
): Promise<void> {
  const call = 'publish(tx, topic, event, payload, options)';
  const { namespace } = checkOptions(call, options, ['namespace']);
  // `select` reports a missing connection, which also moves the payload to this place.
  if (queryOf(tx) && event && typeof event === 'object') {
    throw new WaxwingError('invalid', 'the event is no text', `write ${call}`);
  }
  checkNames(topic, event);
  await select(tx, PUBLISH, [topic, event, toStorable(payload), tenantOf(namespace)]);
}

/**
 * Sends an event to a topic with state if and only if the transaction commits. Returns its id.
 *
 *     await send(tx, 'meter:acme', 'used', { units: 3 });
 */
export async function send(
  tx: Transaction | OrmTransaction,
  topic: string,
  event: string,
  payload?: Json,
  { namespace, once, ...others }: SendOptions = {},
): Promise<number> {
  checkNames(topic);
  const row = eventRow(event, payload, { once }, others);
  const values = [topic, event, toStorable(row.payload), row.once, tenantOf(namespace)];
  return Number(await select(tx, SEND, values));
}

function tenantOf(namespace: string | undefined): string | undefined {
  return checkTenant(namespace ?? callNamespace());
}

function queryOf(tx: unknown): Transaction['query'] | undefined {
  const it = Object(tx) as Record<string, (...args: unknown[]) => PromiseLike<unknown>>;
  const has = (name: string) => typeof it[name] === 'function';
  if (has('query')) return (text, values) => it.query!(text, values);
  if (has('$queryRawUnsafe')) return (text, values) => it.$queryRawUnsafe!(text, ...values);
  if (has('raw')) return (text, values) => it.raw!(text.replace(/\$\d+/g, '?'), values);
  // This is the form of Drizzle's sql`…`, which this package can't import.
  if (has('execute')) return (sql, params) => it.execute!({ getSQL: () => ({ toQuery: () => ({ sql, params }) }) });
  return undefined;
}

async function select(tx: unknown, text: string, values: (string | number | undefined)[]): Promise<unknown> {
  const query = queryOf(tx);
  if (!query) {
    const hint = 'pass the connection of your transaction, or use the client of http()';
    throw new WaxwingError('invalid', 'the first argument is no transaction of pg, Prisma, Drizzle or Knex', hint);
  }
  const trace = traceHeader()?.traceparent;
  // Older schemas ignore the setting.
  if (trace) text += ` FROM set_config('waxwing.traceparent', $${values.push(trace)}::text, true)`;
  try {
    const answer = await query(text, values.map((it) => it ?? null));
    const rows = Array.isArray(answer) ? answer : (answer as { rows?: unknown } | undefined)?.rows;
    return (rows as { result?: unknown }[] | undefined)?.[0]?.result;
  } catch (error) {
    // Prisma and Drizzle wrap the error of PostgreSQL.
    const outer = error as DriverError;
    const inner = outer.meta?.driverAdapterError?.cause ?? outer.meta ?? outer.cause ?? outer;
    const { code = '', hint } = inner;
    if (code === NO_SCHEMA) {
      throw new WaxwingError('no_schema', 'the database has no schema waxwing', 'run `waxwing database migrate`');
    }
    // Other errors stay those of the driver, so that the application can repeat its transaction.
    throw CODES[code] ? new WaxwingError(CODES[code], reasonOf(inner), hint) : error;
  }
}
