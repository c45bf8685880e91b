import { WaxwingError } from '../errors.js';
import { tenantHeader } from '../key.js';
import type { Reply, Send } from '../node/pinned.js';
import { invitesRepeat, ONCE_SECONDS } from '../once.js';
import { traceHeader } from '../trace.js';
import {
  describeFailures,
  isTemporary,
  mayBeForwarded,
  parseAnswer,
  refusal,
  unknownOutcome,
  wasSent,
} from './failures.js';

interface Init {
  method?: string;
  namespace?: string;
  headers?: Record<string, string>;
  body?: string | Uint8Array;
  /** Whether another node may receive the request if this one does not answer. */
  isRepeatable?: boolean;
  /** A publish with keys is sent again until the time limit, even if a node may have carried it out. */
  isKeyed?: boolean;
  /** The code of an error after which the request may have counted, so no node receives it again. */
  doubtfulCode?: string;
  /** Seconds that the answer may take, if this is longer than the time limit of the client. */
  patience?: number;
}

export type Outcome<T> = { status: number; mayHaveCounted?: boolean } & (
  | { answer: T; error?: undefined }
  | { answer?: undefined; error: WaxwingError }
);

/** Otherwise, Next.js would keep the answer. */
const noStore = { cache: 'no-store' } as const;
/** Nodes refuse a longer path. They don't read a much longer one to its end, so the answer can be lost. */
const PATH_MAX = 8192;
/** Timers can't wait longer. */
const WAIT_MS_MAX = 2 ** 31 - 1;
/** How long a publish tries again while no node accepts it, and the longest pause between tries. */
const RETRY_MS = 2000;
const PAUSE_MS_MAX = 250;
/** No try begins with less time. */
const TRY_MS_MIN = 100;
/** After these tries have failed, publishes make none for this long, so that an outage delays few requests. */
const OUTAGE_MS = 10_000;

/** Sends requests to the first node that answers. */
export class Requests {
  /** `console.log` does not show this field, which has the key. */
  readonly #headers: () => Record<string, string>;
  private outageUntil = 0;

  constructor(
    public addresses: readonly string[],
    headers: () => Record<string, string>,
    private readonly timeout: number,
    private readonly fetch: Send,
    private readonly tenantOf: (named?: string) => string | undefined,
  ) {
    this.#headers = headers;
  }

  /** Returns the JSON object of the answer, which must have `member`. */
  async json<T>(path: string, member: (keyof T & string) | undefined, init: Init = {}): Promise<T> {
    if (path.length > PATH_MAX) {
      const text = `path and query are longer than ${PATH_MAX} bytes`;
      throw new WaxwingError('uri_too_long', text, 'shorten the topic, key, id or position');
    }
    const { isRepeatable = true, isKeyed, patience = 0, doubtfulCode, namespace, headers, ...rest } = init;
    const tenant = tenantHeader(this.tenantOf(namespace));
    const request = { ...rest, headers: { ...this.#headers(), ...tenant, ...traceHeader(), ...headers } };
    if (isKeyed) return (await this.repeat(path, member, request)) as T;
    const start = Date.now();
    const retry = isRepeatable || start < this.outageUntil ? 0 : Math.min(RETRY_MS, this.timeout * 500);
    const seconds = Math.max(patience, isRepeatable ? this.timeout / this.addresses.length : this.timeout);
    for (let waited = 0; ; waited = Date.now() - start) {
      const failures = new Map<string, unknown>();
      for (const address of this.addresses) {
        try {
          const [response, text] = await this.send(address + path, request, seconds - waited / 1000);
          if (response.ok) {
            this.outageUntil = 0;
            return parseAnswer(text, member) as T;
          }
          const error = unaccepted(address, response, text, isRepeatable);
          if (error.code === doubtfulCode) throw error;
          failures.set(address, error);
        } catch (error) {
          if (error instanceof WaxwingError) throw error;
          if (!isRepeatable && wasSent(error)) throw unknownOutcome(address, error);
          failures.set(address, error);
        }
        this.tryLast(address);
      }
      if (!retry || ![...failures.values()].some(isTemporary)) throw describeFailures(failures);
      const pause = ((1 + Math.random()) / 2) * PAUSE_MS_MAX;
      if (Date.now() + pause > start + retry) {
        this.outageUntil = Date.now() + OUTAGE_MS;
        throw describeFailures(failures);
      }
      await new Promise((resolve) => setTimeout(resolve, pause));
    }
  }

  /** Tries a publish with keys on the nodes in turn, until it has a result or the time is over. */
  private async repeat(path: string, member: string | undefined, request: RequestInit): Promise<object> {
    const end = Date.now() + Math.min(this.timeout, ONCE_SECONDS) * 1000;
    const count = new Set(this.addresses).size;
    const failures = new Map<string, unknown>();
    let answer: { results?: { error?: WaxwingError }[] } | undefined;
    let unknown: WaxwingError | undefined;
    do {
      const address = this.addresses[0]!;
      try {
        // A node that hangs leaves half of the time to the others.
        const seconds = (end - Date.now()) / 1000 / Math.min(count, 2);
        const [response, text] = await this.send(address + path, request, seconds);
        if (response.ok) {
          this.outageUntil = 0;
          answer = parseAnswer(text, member);
          if (!answer.results?.some(({ error }) => invitesRepeat(error))) return answer;
        }
        failures.set(address, response.ok ? undefined : unaccepted(address, response, text, false));
      } catch (error) {
        failures.set(address, error);
        if (!(error instanceof WaxwingError)) {
          if (wasSent(error)) unknown = unknownOutcome(address, error);
        } else if (error.code === 'outcome_unknown') unknown = error;
        else if (answer || unknown) break; // the refusal would hide that an earlier try may have succeeded
        else throw error;
      }
      this.tryLast(address);
      if (failures.size < count) continue;
      if (!answer && !unknown && ![...failures.values()].some(isTemporary)) break;
      await new Promise((resolve) => setTimeout(resolve, ((1 + Math.random()) / 2 / count) * PAUSE_MS_MAX));
    } while (Date.now() + TRY_MS_MIN < end);
    if (answer && !unknown) return answer;
    throw unknown ?? describeFailures(failures);
  }

  /** Posts JSON to one node, for a caller that decides about repeats. */
  async once<T>(path: string, member: string, init: RequestInit, seconds: number): Promise<Outcome<T>> {
    const address = this.addresses[0]!;
    const headers = { ...this.#headers(), 'content-type': 'application/json' };
    try {
      const [reply, text] = await this.send(address + path, { ...init, method: 'POST', headers }, seconds);
      const { ok, status } = reply;
      if (ok) return { status, answer: parseAnswer(text, member) as T };
      this.tryLast(address);
      return { status, error: refusal(address, reply, text), mayHaveCounted: status >= 500 };
    } catch (error) {
      if (!init.signal?.aborted) this.tryLast(address);
      return { status: 0, error: describeFailures(new Map([[address, error]])), mayHaveCounted: wasSent(error) };
    }
  }

  private tryLast(address: string): void {
    this.addresses = [...this.addresses.filter((it) => it !== address), address];
  }

  /** Returns an answer with its body. Ends in time even if the application's `fetch` ignores its signal. */
  private async send(url: string, init: RequestInit, seconds: number): Promise<[Reply, string]> {
    const abort = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const late = new Promise<never>((_, reject) => {
      const end = () => {
        reject(Object.assign(new Error('no answer in time'), { name: 'TimeoutError' }));
        abort.abort();
      };
      init.signal?.addEventListener('abort', end);
      timer = setTimeout(end, Math.min(seconds * 1000, WAIT_MS_MAX));
    });
    const read = async (): Promise<[Reply, string]> => {
      const response = await this.fetch(url, { ...init, ...noStore, signal: abort.signal });
      return [response, await response.text()];
    };
    try {
      return await Promise.race([read(), late]);
    } finally {
      clearTimeout(timer);
    }
  }
}

/** Returns the error of an answer if another node may get the request, and throws it otherwise. */
function unaccepted(address: string, response: Reply, text: string, isRepeatable: boolean): WaxwingError {
  const error = refusal(address, response, text);
  if (!isRepeatable && !error.code && mayBeForwarded(response.status, text)) {
    const what = `${address} answers with the status ${response.status}; the message may or may not have been published`;
    throw new WaxwingError('outcome_unknown', what, 'see the log of the proxy', error.retryAfter);
  }
  // With 503, the node accepts no requests, for example because it drains.
  if (response.status !== 503 || error.code === 'outcome_unknown') throw error;
  return error;
}
