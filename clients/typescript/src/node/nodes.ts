import { WaxwingError } from '../errors.js';
import type { Calls } from './proto.js';
import { callError, Connection, late, proxyRefusal, type StatusError } from './rpc.js';
import type { Session } from './session.js';
import type { Settings } from './settings.js';
import { isTemporary } from './streams.js';
import { within } from './time.js';
import type { DeepPartial } from './wire.js';

/**
 * Other nodes would return these statuses too: INVALID_ARGUMENT, NOT_FOUND, PERMISSION_DENIED,
 * RESOURCE_EXHAUSTED, FAILED_PRECONDITION and UNAUTHENTICATED.
 */
const FINAL: unknown[] = [3, 5, 7, 8, 9, 16];
/** Seconds to connect after a proxy's refusal. The nodes behind a proxy may be out of reach. */
const CONNECT_AFTER_REFUSAL = 2;

/**
 * Calls that need no session. They use the connection of the session. If its node does not answer,
 * they try the others.
 */
export class Nodes {
  /** Connections to other nodes than that of the session. */
  private readonly others = new Map<string, Connection>();
  /** The one of them that answered last. */
  private last?: string;
  private isClosed = false;

  constructor(
    private readonly settings: Settings,
    private readonly session: Session,
  ) {}

  /** Repeats a call until a node answers it, a proxy denies access, or the timeout is over. */
  async repeat<Name extends keyof Calls>(name: Name, request: DeepPartial<Calls[Name][0]>): Promise<Calls[Name][1]> {
    const end = performance.now() + this.settings.timeout * 1000;
    for (const backoff = this.session.newBackoff(500); ;) {
      try {
        return await this.call(name, request, end - performance.now(), 0, true);
      } catch (error) {
        if (!isTemporary(error as WaxwingError)) throw error;
        await backoff.pause();
        if (this.session.isClosed) throw new WaxwingError('closed', 'the client is closed');
        if (performance.now() >= end) throw error;
      }
    }
  }

  /**
   * `milliseconds` is the time limit of one node. The first `skipped` nodes come last. With
   * `reportsProxy`, a proxy's refusal is the result unless a node answers.
   */
  async call<Name extends keyof Calls>(
    name: Name,
    request: DeepPartial<Calls[Name][0]>,
    milliseconds: number,
    skipped = 0,
    reportsProxy = false,
  ): Promise<Calls[Name][1]> {
    let failure: unknown = new WaxwingError('closed', 'the client is closed');
    let refusal: WaxwingError | undefined;
    let hasNodeAnswered = false;
    const addresses = [...new Set([...(this.last ? [this.last] : []), ...this.session.addresses()])];
    addresses.push(...addresses.splice(0, skipped % addresses.length));
    for (const address of addresses) {
      if (this.isClosed) break;
      const connection = this.connection(address);
      try {
        if (refusal) await within(CONNECT_AFTER_REFUSAL, connection.open(), late);
        const answer = await connection.call(name, request, milliseconds);
        this.last = this.others.has(address) ? address : undefined;
        for (const other of this.others.keys()) if (!addresses.includes(other)) this.closeOther(other);
        return answer;
      } catch (error) {
        failure = error;
        hasNodeAnswered ||= Boolean((error as StatusError).status && (error as StatusError).code);
        if (reportsProxy) refusal ??= proxyRefusal(address, error);
        if (FINAL.includes((error as StatusError).status)) break;
        if (this.others.get(address) === connection) this.closeOther(address);
      }
    }
    throw refusal && !hasNodeAnswered ? refusal : callError(failure);
  }

  close(): void {
    this.isClosed = true;
    for (const address of this.others.keys()) this.closeOther(address);
  }

  private connection(address: string): Connection {
    const known = this.others.get(address) ?? this.session.connection(address);
    if (known) return known;
    const connection = new Connection(address, this.settings);
    this.others.set(address, connection);
    return connection;
  }

  private closeOther(address: string): void {
    this.others.get(address)?.close();
    this.others.delete(address);
    if (this.last === address) this.last = undefined;
  }
}
