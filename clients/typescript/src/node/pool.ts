// The connections of a client's streams. Invariant: the last stream of a connection closes it.
import { Connection } from './rpc.js';
import type { Settings } from './settings.js';

const STREAMS_MAX = 32;

export class Pool {
  /** The number of streams of each connection. */
  private readonly streams = new Map<Connection, number>();

  /** `endpoints` returns the address that each node advertises. */
  constructor(
    private readonly settings: Settings,
    private readonly endpoints: () => readonly string[],
  ) {}

  /** Returns a connection that may not be open yet. A repeated try gets a new one. */
  acquire(address: string, isRepeat: boolean): Connection {
    // An address that no node or several nodes advertise may be a load balancer.
    const mayShare = !isRepeat && this.endpoints().filter((it) => it === address).length === 1;
    const hasRoom = ([it, streams]: [Connection, number]) =>
      mayShare && it.address === address && !it.isRetired && streams < STREAMS_MAX;
    const shared = [...this.streams].filter(hasRoom).at(-1);
    const [connection, streams] = shared ?? [new Connection(address, this.settings), 0];
    this.streams.set(connection, streams + 1);
    return connection;
  }

  release(connection: Connection): void {
    const left = this.streams.get(connection)! - 1;
    if (left > 0) return void this.streams.set(connection, left);
    this.streams.delete(connection);
    connection.close();
  }
}
