// The script that nodes serve as /v1/renew.js. htmx, Turbo and Datastar always reconnect with their
// first address. So this script wraps `EventSource` and `fetch`, and continues a stream at its
// position with a new token.
//
// Invariant: a library receives `token_expired` only if the backend gives no new token.
import { renew, streamOf } from './address.js';

const EXPIRED = 'token_expired';
const NativeSource = EventSource;
const nativeFetch = fetch;

class RenewingSource extends NativeSource {
  /** The source with the newest token. This one dispatches its events. */
  private next: EventSource | undefined;
  private readonly types = new Set(['open', 'message', 'error', EXPIRED]);
  private isClosed = false;

  constructor(address: string | URL, options?: EventSourceInit) {
    super(address, options);
    const stream = streamOf(this.url);
    if (stream) this.renewAtExpiry(this, stream);
  }

  override addEventListener(type: string, listener: unknown, options?: unknown): void {
    super.addEventListener(type, listener as EventListener, options as AddEventListenerOptions);
    this.types.add(type);
    this.next?.addEventListener(type, this.forward);
  }

  override close(): void {
    this.isClosed = true;
    this.next?.close();
    super.close();
  }

  private readonly forward = (event: Event): void => {
    const { type, data, lastEventId, origin } = event as MessageEvent<unknown>;
    this.dispatchEvent(new MessageEvent(type, { data, lastEventId, origin }));
  };

  private renewAtExpiry(source: EventSource, stream: URL): void {
    const onExpired = async (event: MessageEvent): Promise<void> => {
      event.stopImmediatePropagation();
      NativeSource.prototype.close.call(source);
      const address = await renew(stream, () => !this.isClosed);
      if (this.isClosed) return;
      if (!address) return this.forward(event);
      if (event.lastEventId) address.searchParams.set('since', event.lastEventId);
      const next = new NativeSource(address, { withCredentials: this.withCredentials });
      this.renewAtExpiry(next, address);
      for (const type of this.types) next.addEventListener(type, this.forward);
      Object.defineProperty(this, 'readyState', { get: () => next.readyState, configurable: true });
      this.next = next;
    };
    source.addEventListener(EXPIRED, (event) => void onExpired(event), { once: true });
  }
}

/** The newest address for each first one, so that a reconnect does not need the backend. */
const newest = new Map<string, URL>();

async function fetchStream(first: URL, options?: RequestInit): Promise<Response> {
  let address = newest.get(first.href) ?? first;
  const response = await nativeFetch(address, options);
  if (!response.ok || !response.body) return response;
  const headers = new Headers(options?.headers);
  let reader = eventsOf(response.body);
  let isCancelled = false;
  const isWanted = (): boolean => !isCancelled && !options?.signal?.aborted;
  const events = new ReadableStream<Uint8Array>({
    async pull(controller) {
      while (!isCancelled) {
        const { value: event } = await reader.read();
        if (event === undefined) return controller.close();
        const lines = event.split('\n');
        const id = lines.find((line) => line.startsWith('id: '));
        if (id) headers.set('last-event-id', id.slice('id: '.length));
        const next = lines.includes(`event: ${EXPIRED}`) && (await renew(address, isWanted));
        if (!next) return controller.enqueue(new TextEncoder().encode(`${event}\n\n`));
        address = next;
        newest.set(first.href, next);
        reader.cancel().catch(() => undefined);
        const { ok, status, body } = await nativeFetch(next, { ...options, headers });
        if (!ok || !body) throw new TypeError(`waxwing: the stream has the status ${status}`);
        reader = eventsOf(body);
      }
      await reader.cancel();
    },
    async cancel() {
      isCancelled = true;
      await reader.cancel().catch(() => undefined);
    },
  });
  return new Response(events, response);
}

function eventsOf(body: NonNullable<Response['body']>): ReadableStreamDefaultReader<string> {
  let rest = '';
  const split = new TransformStream<string, string>({
    transform(text, controller) {
      const events = (rest + text).split('\n\n');
      rest = events.pop() ?? '';
      for (const event of events) controller.enqueue(event);
    },
  });
  return body.pipeThrough(new TextDecoderStream()).pipeThrough(split).getReader();
}

// Turbo and htmx run a script in the body again at each visit.
const INSTALLED = Symbol.for('waxwing.renew');
if (!(INSTALLED in window)) {
  Object.assign(window, { [INSTALLED]: true, EventSource: RenewingSource });
  window.fetch = (input, options) => {
    const stream = input instanceof Request ? undefined : streamOf(String(input));
    return stream ? fetchStream(stream, options) : nativeFetch(input, options);
  };
}
