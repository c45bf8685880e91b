// Batches of jobs, and the topics in which pages follow a job or a batch.
import { WaxwingError } from './errors.js';
import { jobRow, type JobOptions } from './jobs.js';
import type { Json } from './model.js';
import { optionsError } from './options.js';

/** A job of a batch. */
export interface NewJob extends Omit<JobOptions, 'namespace' | 'key'> {
  queue: string;
  kind: string;
  payload?: Json;
}

export interface BatchOptions {
  /** Is enqueued once, when all jobs have ended. Its payload gets the counts as `batch`. */
  then?: Pick<NewJob, 'queue' | 'kind' | 'payload' | 'group' | 'priority'>;
  /** The batch is ignored while a batch with this value is kept. */
  once?: string;
  /** The tenant. */
  namespace?: string;
}

/** The counts of a batch. */
export interface Batch {
  id: number;
  status: 'running' | 'ended';
  total: number;
  done: number;
  failed: number;
  cancelled: number;
}

/** Returns the topic whose event `progress` has the status and the progress of a job. */
export function jobTopic(id: number | string): string {
  return `waxwing:job:${checkId(id)}`;
}

/** Returns the topic whose event `progress` has the counts of a batch. */
export function batchTopic(id: number | string): string {
  return `waxwing:batch:${checkId(id)}`;
}

/** Returns the digits of `812` or `job_812`. Other text could change a path, or a token's pattern. */
export function checkId(id: number | string): string {
  const digits = /^(?:job_)?(\d{1,19})$/.exec(String(id))?.[1];
  if (digits) return digits;
  throw new WaxwingError('invalid', 'the id is no number', 'pass the result of enqueue or enqueueBatch');
}

/** Returns a batch as the nodes read it. */
export function batchRow(jobs: readonly NewJob[], options: BatchOptions = {}) {
  const error = optionsError('enqueueBatch(jobs, options)', options, ['then', 'once', 'namespace']);
  if (error) throw error;
  if (typeof jobs?.map !== 'function') {
    throw new WaxwingError('invalid', 'the jobs are no list', 'pass [{ queue, kind, payload }]');
  }
  const row = ({ queue, kind, payload, ...rest }: NewJob) => ({ queue, ...jobRow(kind, payload, rest) });
  const { once } = jobRow('', null, { once: options.once });
  return { jobs: jobs.map(row), then: options.then && row(options.then), once };
}
