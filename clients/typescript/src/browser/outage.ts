import { diagnose } from './diagnosis.js';
import type { WaxwingError } from './errors.js';
import { platform } from './platform.js';

/** Shorter outages, such as the restart of a node, are repaired in silence. */
const PATIENCE_MS = 3500;
const DIAGNOSIS_MS = 1000;

/** Finds out why the client has no connection, and reports it once for each outage. */
export class Outage {
  /** The reason, once it is known. */
  problem: WaxwingError | undefined;
  private timer: unknown;
  /** Attempts to connect in this outage. */
  private attempts = 0;
  private isDue = false;
  private wasConnected = false;

  constructor(
    private readonly addresses: readonly string[],
    private readonly report: (error: WaxwingError) => void,
  ) {}

  /** Call this before each attempt to connect. */
  attempt(): void {
    this.attempts += 1;
    if (this.attempts > 1) return void this.explain();
    this.timer = platform.setTimeout(() => {
      this.isDue = true;
      void this.explain();
    }, PATIENCE_MS);
  }

  /** The client is connected, or closed. */
  end(): void {
    this.attempts = 0;
    this.isDue = false;
    this.wasConnected = true;
    this.problem = undefined;
    platform.clearTimeout(this.timer);
  }

  private async explain(): Promise<void> {
    const { addresses } = this;
    // An address that the client has not tried yet may work.
    if (!this.isDue || (addresses.length > 1 && this.attempts <= addresses.length)) return;
    this.isDue = false;
    const problem = await diagnose(addresses, this.wasConnected, DIAGNOSIS_MS);
    if (this.attempts === 0) return;
    this.problem = problem;
    this.report(problem);
  }
}
