// Jobs, messages and events that commit with the application's transaction in PostgreSQL.
import { WaxwingError } from './errors.js';
import { checkNames, reasonOf } from './input.js';
import { jobRow, toStorable, type JobOptions } from './jobs.js';
import { checkTenant } from './key.js';
import type { Json } from './model.js';
import { checkOptions } from './options.js';
import { eventRow, type SendOptions } from './state.js';

/**
 * The connection of a transaction, such as a client of `pg`. With a pool, each call commits at once.
 * `query` returns the rows, or an object with `rows`.
 */
export interface Transaction {
  /** Runs a statement with the parameters `$1`, `$2` and so on. */
  query(text: string, values: (string | number | null)[]): PromiseLike<unknown>;
}

// The payload is a text, because some drivers would encode a parameter of the type json again.
const ENQUEUE = `SELECT waxwing.enqueue($1::text, $2::text, $3::text::json, $4::text,
  greatest($5::timestamptz, clock_timestamp() + $6::float8 * interval '1 s'),
  $7::integer, $8::text, $9::text, $10::text)::text AS result`;
const PUBLISH = 'SELECT waxwing.publish($1::text, $2::text, $3::text::json, $4::text)::text AS result';
const SEND = `SELECT waxwing.send($1::text, $2::text, $3::text::json, $4::text,
  $5::text)::text AS result`;
const CODES: Record<string, string> = { WX400: 'invalid', WX403: 'forbidden', WX413: 'payload_too_large' };
const NO_SCHEMA = '3F000';

/**
 * Enqueues a job that exists if and only if the transaction commits. Returns its id.
 *
 *     await enqueue(tx, 'mail', 'welcome', { user: 7 }, { group: 'acme' });
 */
export async function enqueue(
  tx: Transaction,
  queue: string,
  kind: string,
  payload?: Json,
  { namespace, ...options }: JobOptions = {},
): Promise<number> {
  const job = jobRow(kind, payload, options);
  const values = [queue, kind, toStorable(job.payload), job.group, job.run_at, job.after, job.priority];
  return Number(await select(tx, ENQUEUE, [...values, job.key, job.once, checkTenant(namespace)]));
}

/**
 * Publishes a JSON value if and only if the transaction commits. Subscribers may receive it twice.
 *
 *     await publish(tx, 'room:1', 'said', { text: 'hello' });
 */
export async function publish(
  tx: Transaction,
  topic: string,
  event: string,
  payload: Json = {},
  options: { namespace?: string } = {},
): Promise<void> {
  const call = 'publish(tx, topic, event, payload, options)';
  const { namespace } = checkOptions(call, options, ['namespace']);
  // `select` reports a missing connection, which also moves the payload to this place.
  if (typeof tx?.query === 'function' && event && typeof event === 'object') {
    throw new WaxwingError('invalid', 'the event is no text', `write ${call}`);
  }
  checkNames(topic, event);
  await select(tx, PUBLISH, [topic, event, toStorable(payload), checkTenant(namespace)]);
}

/**
 * Sends an event to a topic with state if and only if the transaction commits. Returns its id.
 *
 *     await send(tx, 'meter:acme', 'used', { units: 3 });
 */
export async function send(
  tx: Transaction,
  topic: string,
  event: string,
  payload?: Json,
  { namespace, once, ...others }: SendOptions = {},
): Promise<number> {
  checkNames(topic);
  const row = eventRow(event, payload, { once }, others);
  const values = [topic, event, toStorable(row.payload), row.once, checkTenant(namespace)];
  return Number(await select(tx, SEND, values));
}

async function select(tx: Transaction, text: string, values: (string | number | undefined)[]): Promise<unknown> {
  if (typeof tx?.query !== 'function') {
    const hint = 'pass the connection of your transaction, or use the client of http()';
    throw new WaxwingError('invalid', 'the first argument has no query(text, values)', hint);
  }
  try {
    const answer = await tx.query(text, values.map((it) => it ?? null));
    const rows = Array.isArray(answer) ? answer : (answer as { rows?: unknown } | undefined)?.rows;
    return (rows as { result?: unknown }[] | undefined)?.[0]?.result;
  } catch (error) {
    const { code = '', hint } = error as { code?: string; hint?: string };
    if (code === NO_SCHEMA) {
      throw new WaxwingError('no_schema', 'the database has no schema waxwing', 'run `waxwing database migrate`');
    }
    // Other errors stay those of the driver, so that the application can repeat its transaction.
    throw CODES[code] ? new WaxwingError(CODES[code], reasonOf(error), hint) : error;
  }
}
