// Calls of gRPC on `node:http2`. grpc-js would need more CPU time for each message and for its start.
import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders } from 'node:http2';
import { unescape } from 'node:querystring';
import { WaxwingError } from '../errors.js';
import { dial, LateLookup, NoConnection } from './dial.js';
import { methods, type Calls } from './proto.js';
import type * as proto from './proto.js';
import { TIMEOUT_MAX, type Settings } from './settings.js';
import { within } from './time.js';
import { decoder, encode, type DeepPartial, type Method } from './wire.js';

export const CLIENT = 'waxwing-client (Node.js)';
/** Milliseconds that the end of a stream may take while bytes arrive. */
export const FLUSH = 60_000;
const LATE_LOOKUP = 'the name lookup has not finished in time';
const DEADLINE_EXCEEDED = 4;
/** The codes for the statuses of gRPC and HTTP that deny access. */
const DENIALS: Record<number, string> = {
  7: 'forbidden',
  16: 'unauthenticated',
  401: 'unauthenticated',
  403: 'forbidden',
};

/** The end of a call without a result. */
export class StatusError extends Error {
  /** `status` is the number of gRPC, `code` the node's own, and `http` the status of a proxy. */
  constructor(
    message: string,
    readonly status?: number,
    readonly code?: string,
    readonly http?: number,
  ) {
    super(message);
  }
}

/** The bytes that show a session's stream that its node is alive. */
export class Traffic {
  /** The last stream that began before the oldest unanswered ping. */
  private lastEarlier: number;
  /** The stream has received bytes since the last ping. */
  private hasAnswer = false;
  private hasOwnBytes = false;
  private hasOtherBytes = false;

  constructor(private readonly stream: number) {
    this.lastEarlier = stream;
  }

  /** A ping can wait behind earlier streams. A proxy may send later ones to another node. */
  noteData(stream: number): void {
    if (stream === this.stream) this.hasAnswer = this.hasOwnBytes = true;
    else this.hasOtherBytes ||= stream <= this.lastEarlier;
  }

  notePing(lastStream: number): void {
    if (this.hasAnswer) this.lastEarlier = lastStream;
    this.hasAnswer = false;
  }

  /** Whether bytes have arrived since the last call. */
  takeBytes(includesOthers: boolean): boolean {
    const hasBytes = this.hasOwnBytes || (includesOthers && this.hasOtherBytes);
    this.hasOwnBytes = this.hasOtherBytes = false;
    return hasBytes;
  }
}

/** The connection to a node. It is opened again if the node or a proxy accepts no further calls. */
export class Connection {
  /** A stream has failed or has received a GoAway, so new ones use another connection. */
  isRetired = false;
  /** The nodes that have sent a welcome. A load balancer can lead streams to several. */
  readonly nodes = new Set<string>();
  /** The number of the last stream. */
  lastStream = 0;
  /** The streams of sessions, and their listeners for a GOAWAY of HTTP/2. */
  readonly watchers = new Map<Traffic, () => void>();
  private latest?: Promise<ClientHttp2Session>;
  private opened?: ClientHttp2Session;
  private readonly closing = new AbortController();
  private hasAddress = false;

  constructor(
    readonly address: string,
    private readonly settings: Settings,
  ) {}

  async open(): Promise<void> {
    if (this.opened?.closed || this.opened?.destroyed) this.latest = this.opened = undefined;
    this.latest ??= dial(this.address, this.settings.tls?.(), this.closing.signal, () => (this.hasAddress = true)).then(
      (http2) =>
        http2.once('goaway', () => {
          this.isRetired = true;
          this.watchers.forEach((onGoAway) => onGoAway());
        }),
    );
    try {
      this.opened = await this.latest;
    } catch (error) {
      this.latest = undefined;
      throw error;
    }
  }

  /** Begins a call after `open`. `end` follows the last message. */
  stream<Answer>(
    method: Pick<Method<unknown, Answer>, 'path' | 'read'>,
    receive: (answer: Answer) => void,
    end: (error?: Error) => void,
    more: Record<string, string> = {},
  ): ClientHttp2Stream {
    const grpc = { ':method': 'POST', ':path': method.path, 'content-type': 'application/grpc', te: 'trailers' };
    // Node.js would leave out the brackets of an IPv6 address.
    const authority = new URL(`http://${this.address}`).hostname + this.address.replace(/.*:/, ':');
    const own = { ':authority': authority, 'user-agent': CLIENT };
    const stream = this.opened!.request({ ...grpc, ...own, ...this.settings.headers(), ...more });
    const decode = decoder(method);
    const last: IncomingHttpHeaders = {};
    let failure: Error | undefined;
    let hasEnded = false;
    const finish = (error: Error | undefined) => {
      if (hasEnded) return;
      hasEnded = true;
      end(error);
      stream.destroy();
    };
    // Deno can report data before the headers.
    const early: Buffer[] = [];
    const number = (this.lastStream += 1);
    const take = (chunk: Buffer) => {
      for (const traffic of this.watchers.keys()) traffic.noteData(number);
      if (last[':status'] === undefined) return void early.push(chunk);
      let answers: Answer[] = [];
      try {
        if (Number(last[':status']) === 200) answers = decode(chunk);
      } catch (error) {
        finish(error as Error);
      }
      for (const answer of answers) receive(answer);
    };
    stream.on('response', (headers) => {
      Object.assign(last, headers);
      early.splice(0).forEach(take);
    });
    stream.on('trailers', (headers: IncomingHttpHeaders) => Object.assign(last, headers));
    stream.on('data', take);
    stream.on('error', (error: Error) => (failure = error));
    // The trailers or the cause of a failure may follow in this turn of the loop.
    stream.on('end', () => setImmediate(() => finish(errorOf(last, failure))));
    stream.on('close', () => finish(errorOf(last, failure) ?? (stream.readableEnded ? undefined : broken(failure))));
    return stream;
  }

  async call<Name extends keyof Calls>(
    name: Name,
    request: DeepPartial<Calls[Name][0]>,
    milliseconds: number,
  ): Promise<Calls[Name][1]> {
    const limit = Math.min(milliseconds, TIMEOUT_MAX * 1000);
    const deadline = performance.now() + limit;
    await within(limit / 1000, this.open(), () => (this.hasAddress ? late() : late(LATE_LOOKUP)));
    const left = Math.max(1, Math.ceil(deadline - performance.now()));
    const timeout = left < 1e8 ? `${left}m` : `${Math.ceil(left / 1000)}S`;
    return new Promise((resolve, reject) => {
      const [method, answers] = [methods[name], [] as Calls[Name][1][]];
      const message = encode(method, request);
      const end = (error?: Error) => {
        clearTimeout(timer);
        stream.destroy();
        if (answers[0] && !error) resolve(answers[0]);
        else reject(error ?? broken());
      };
      const stream = this.stream(method, (answer) => answers.push(answer), end, { 'grpc-timeout': timeout });
      const timer = setTimeout(() => end(late()), left);
      stream.end(message);
    });
  }

  /** The error for a try that has not reached a node in time. */
  lateStep(): Error {
    if (this.opened) return new WaxwingError('timeout', 'the connection is open, but no node has answered in time');
    return this.hasAddress ? new NoConnection('no connection in time') : new LateLookup(LATE_LOOKUP);
  }

  close(): void {
    this.closing.abort();
  }
}

export const late = (text = 'no answer in time') => new WaxwingError('timeout', text);
const broken = (cause?: Error) => new StatusError(`the connection broke${cause ? `: ${cause.message}` : ''}`);

/** The error in the headers and trailers of a call that has ended. */
function errorOf(headers: IncomingHttpHeaders, failure: Error | undefined): Error | undefined {
  const [status, http] = [Number(headers['grpc-status']), Number(headers[':status'] ?? 200)];
  if (status === 0) return undefined;
  if (Number.isNaN(status)) {
    if (http === 200) return broken(failure);
    return new StatusError(`the answer has the HTTP status ${http}`, undefined, undefined, http);
  }
  const text = unescape(String(headers['grpc-message'] ?? `the answer has the gRPC status ${status}`));
  return new StatusError(text, status, headers['waxwing-code']?.toString());
}

/** Returns the error for users if a proxy has denied access. The refusal of a node has a code. */
export function proxyRefusal(address: string, error: unknown): WaxwingError | undefined {
  if (!(error instanceof StatusError) || error.code) return undefined;
  const code = DENIALS[error.http ?? error.status ?? 0];
  if (!code) return undefined;
  const text = `a proxy at ${address} refuses the call: ${error.message}`;
  return new WaxwingError(code, text, 'let the proxy pass all paths that begin with /waxwing.v1.');
}

/** The error of a node as users see it. */
export function nodeError(error: proto.Error): WaxwingError {
  return new WaxwingError(error.code, error.message, error.hint || undefined);
}

/** Returns the node's error if the node has answered, and otherwise why there is no answer. */
export function callError(error: unknown): WaxwingError {
  if (error instanceof WaxwingError) return error;
  if (error instanceof StatusError && error.code) return new WaxwingError(error.code, error.message);
  if (error instanceof StatusError && error.status === DEADLINE_EXCEEDED) return late();
  return new WaxwingError('no_node', (error as Error).message);
}
