// Pings a node with requests, and notices its silence. A proxy would answer the pings of HTTP/2.
// Invariant: time in which the event loop did not run counts as one check.

/** Milliseconds between two checks. Every other check sends a ping. */
const CHECK = 2000;
/** The silent checks that end a stream, and those that may follow its hello. */
const SILENT_CHECKS_MAX = 5;
const HELLO_CHECKS_MAX = 3;

interface Watched {
  /** Whether bytes have arrived since the last call. */
  hasHeard(): boolean;
  ping(): void;
  /** The process has not run for so long that the node may have ended the stream. */
  thaw(): void;
  end(): void;
}

/** Watches a stream from its hello on. */
export class Liveness {
  private checks = 0;
  private checksLeft = HELLO_CHECKS_MAX;
  /** By the wall clock, which also runs while the machine sleeps. */
  private checked = Date.now();
  private readonly timer = setInterval(() => this.check(), CHECK).unref();

  constructor(private readonly stream: Watched) {}

  /** Call this before each request, because the request can precede the first check after a thaw. */
  noticeThaw(): void {
    if (Date.now() - this.checked <= CHECK * SILENT_CHECKS_MAX) return;
    this.checked = Date.now();
    this.stream.thaw();
  }

  stop(): void {
    clearInterval(this.timer);
  }

  private check(): void {
    this.noticeThaw();
    this.checked = Date.now();
    this.checksLeft = this.stream.hasHeard() ? SILENT_CHECKS_MAX : this.checksLeft - 1;
    this.checks += 1;
    if (this.checksLeft === 0) this.stream.end();
    else if (this.checks % 2 === 0) this.stream.ping();
  }
}
