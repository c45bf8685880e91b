import { reasonOf, wellFormed } from '../input.js';
import { encode, type Data, type Message } from '../model.js';
import { inTrace } from '../trace.js';
import type { Member } from './member.js';
import type { Requests } from './requests.js';
import { within } from './time.js';

const REPLY_TO = 'waxwing-reply-to';
const TIMEOUT = 'waxwing-timeout-ms';
const ERROR_LENGTH_MAX = 500;

/** Returns the reply. If it throws, the request fails with `request_failed` and the error's text. */
export type Responder = (request: Message) => Data | void | Promise<Data | void>;

/** A member of a group that answers requests. It reports failures and gaps to `onWarning`. */
export class Service {
  /** Resolves when the service has ended. Rejects if its key has lost the right to serve. */
  readonly ended: Promise<void>;

  /** @internal */
  constructor(
    private readonly member: Member,
    private readonly responder: Responder,
    private readonly requests: Requests,
    private readonly limits: { concurrency: number; timeout: number },
  ) {
    this.ended = this.run();
  }

  /** Leaves the group, and answers the requests that have arrived, within the client's `timeout`. */
  async close(): Promise<void> {
    await this.member.drain();
    try {
      await within(this.limits.timeout, Promise.allSettled([this.ended]), () => new Error());
    } catch {
      this.member.warn("the service has ended before its handlers; raise the client's timeout");
      this.member.cancel();
    }
  }

  private async run(): Promise<void> {
    const running = new Set<Promise<void>>();
    let wake: (() => void) | undefined;
    try {
      for (let delivery; (delivery = await this.member.next());) {
        const { event, credit, arrived } = delivery;
        if (event.type === 'gap') {
          this.member.warn(`requests may be lost: ${event.reason}`);
          continue;
        }
        if (performance.now() - arrived! >= Number(event.headers[TIMEOUT] || Infinity)) {
          credit?.consume(); // the caller has given up
          continue;
        }
        const handling: Promise<void> = this.handle(event).then(() => {
          running.delete(handling);
          credit?.consume();
          wake?.();
        });
        if (running.add(handling).size >= this.limits.concurrency) await new Promise<void>((it) => (wake = it));
      }
    } finally {
      await Promise.all(running);
      await this.requests.flush();
      await this.member.finish();
    }
  }

  private async handle(request: Message): Promise<void> {
    const { [REPLY_TO]: replyTo, traceparent } = request.headers;
    try {
      const reply = await inTrace(traceparent, () => this.responder(request));
      if (replyTo) await this.requests.respond({ replyTo, payload: Buffer.from(encode(reply as Data | undefined)) });
    } catch (thrown) {
      const error = wellFormed(reasonOf(thrown).slice(0, ERROR_LENGTH_MAX)) || 'the handler has failed';
      this.member.warn(`${request.topic}: ${error}`);
      // Without a node, the caller's time limit ends the request.
      if (replyTo) await this.requests.respond({ replyTo, error }).catch(() => {});
    }
  }
}
