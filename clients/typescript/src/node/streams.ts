// Opens the streams of members and requests. Each has a session of its own that is never resumed.
import { WaxwingError } from '../errors.js';
import { Unsent, type Attachment } from './attachment.js';
import { Round } from './round.js';
import { callError } from './rpc.js';
import type { Session } from './session.js';
import type { Settings } from './settings.js';
import { toDuration } from './time.js';

const TEMPORARY = [
  'no_node',
  'timeout',
  'draining',
  'not_ready',
  'rules_unknown',
  'token_key_pending',
  'memory_short',
  'node_full',
];

export function isTemporary({ code }: WaxwingError): boolean {
  return TEMPORARY.includes(code);
}

/** The error of a stream as users see it. */
export function streamError(error: unknown): WaxwingError {
  if (error instanceof Unsent) return new WaxwingError('no_node', 'the node has ended the stream');
  return callError(error);
}

export class Streams {
  constructor(
    readonly settings: Settings,
    private readonly session: Session,
  ) {}

  /** Tries all nodes. The new stream replaces `old`. */
  async open(signal: AbortSignal, old?: Attachment): Promise<Attachment> {
    const round = new Round(this.session.addresses(), this.settings, this.session.pool, old);
    const overlap = () => old?.hasEnded === false; // a draining node then refuses the hello
    const stream = await round.run(signal, (it) => it.hello({ linger: toDuration(0), overlap: overlap() }));
    if (stream && !signal.aborted) return stream;
    stream?.close();
    if (signal.aborted) throw new WaxwingError('closed', 'the client is closed');
    const failures = [...round.failures.values()].map(callError);
    throw failures.find((it) => !isTemporary(it)) ?? failures.at(-1)!;
  }
}
