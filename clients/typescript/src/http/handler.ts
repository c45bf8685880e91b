import type { IncomingMessage, ServerResponse } from 'node:http';
import type { AppOptions } from '../app.js';
import { Attempt, type SendProgress } from '../attempt.js';
import { inNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import type { JobCall } from '../jobs.js';
import { checkOptions } from '../options.js';
import { readSecret, respond, type Call, type Decide } from './calls.js';
import { http, type Http } from './http.js';
import type { Routes } from './routes.js';

/** Anyone can send a request, and its signature is checked only after the last byte. */
const BODY_BYTES_MAX = 64 << 20;
const TOO_LONG = { status: 413, json: '{"error":"the request is longer than 64 MiB"}' };

/** Routes or one function for all calls, after a secret of your own if `WAXWING_APP` does not have it. */
export type HandlerArguments<Received = Call> =
  | [routes: Routes | Decide<Received>, options?: AppOptions]
  | [secret: string | undefined, routes: Routes | Decide<Received>];

/**
 * Returns a handler for frameworks with the Fetch API, such as a route of Next.js. Nodes call it when
 * a page joins a topic, sends an event, or has left, and for jobs. It checks their signature.
 *
 *     export const POST = handler(routes);
 */
export function handler<Received = Call>(
  ...args: HandlerArguments<Received>
): (request: Request) => Promise<Response> {
  const { readKey, decideUntil } = readArguments(args);
  return async (request) => {
    const body = await collect(chunksOf(request));
    const header = (name: string) => request.headers.get(name) ?? '';
    const decide = decideUntil((close) => request.signal?.addEventListener('abort', close));
    const { status, json } = body ? await respond(readKey(), header, body, decide) : TOO_LONG;
    return new Response(json, { status, headers: { 'content-type': 'application/json' } });
  };
}

/**
 * Returns the same handler for Express, and for `node:http`. It checks the signature of the bytes, so
 * put it before `express.json()`. Without a valid secret, this function throws an error at once.
 * Both handlers refuse a request of more than 64 MiB.
 *
 *     app.post('/waxwing', expressHandler(routes));
 */
export function expressHandler<Received = Call>(
  ...args: HandlerArguments<Received>
): (request: IncomingMessage, response: ServerResponse, next?: (error: unknown) => void) => void {
  const { readKey, decideUntil } = readArguments(args);
  const key = readKey();
  const handle = async (request: IncomingMessage, response: ServerResponse) => {
    const body = await collect(bodyOf(request));
    const header = (name: string) => String(request.headers[name] ?? '');
    const decide = decideUntil((close) => response.once('close', close));
    const { status, json } = body ? await respond(key, header, body, decide) : TOO_LONG;
    if (!body) response.setHeader('connection', 'close');
    response.writeHead(status, { 'content-type': 'application/json' }).end(json);
  };
  return (request, response, next) => {
    handle(request, response).catch((error: unknown) => {
      if (next) next(error);
      else response.writeHead(500).end();
    });
  };
}

function readArguments<Received>(
  [first, second]: HandlerArguments<Received>,
): { readKey: () => Uint8Array; decideUntil: (onClose: OnClose) => Decide } {
  const hasSecret = !first || typeof first === 'string';
  if (!hasSecret) checkOptions('handler(secret, routes), or handler(routes, options)', second as AppOptions, ['app']);
  const routes = (hasSecret ? second : first) as Routes | Decide;
  const app = hasSecret ? undefined : (second as AppOptions | undefined)?.app;
  const decide: Decide = typeof routes === 'function' ? routes : (call) => routes.decide(call);
  return {
    readKey: () => readSecret(hasSecret ? first : undefined, app),
    decideUntil: (onClose) => withAttempts(decide, onClose, app),
  };
}

type OnClose = (close: () => void) => void;

/** Gives the jobs of one request their signal and their progress. */
function withAttempts(decide: Decide, onClose: OnClose, app?: string): Decide {
  const jobs: Attempt[] = [];
  let client: Http | undefined;
  const send: SendProgress = async (job, json) => (client ??= http({ app })).progress(job, json);
  const close = () => jobs.forEach((job) => job.stop('cancelled', 'the node has ended the call'));
  return async (call: Call | JobCall) => {
    if (call.type !== 'job') return inNamespace(call.namespace, () => decide(call));
    const job = Attempt.of(call, send);
    if (jobs.push(job) === 1) onClose(close);
    // A proxy may keep its connection open after the node has closed its own.
    const stop = () => job.stop('timeout', "the job has run longer than its queue's timeout");
    const timer = call.timeout ? setTimeout(stop, call.timeout * 1000) : undefined;
    try {
      return await inNamespace(call.namespace, () => decide(job as unknown as Call), true);
    } finally {
      clearTimeout(timer);
    }
  };
}

type Chunks = AsyncIterable<Uint8Array> | Uint8Array[];

export function bodyOf(request: IncomingMessage & { body?: unknown }): Chunks {
  if (request.body instanceof Uint8Array) return [request.body];
  if (request.readableEnded) {
    throw new WaxwingError('invalid', 'the body has been parsed', 'put the handler before express.json()');
  }
  return request.iterator({ destroyOnReturn: false });
}

/** Not all runtimes can iterate over a stream. */
export async function* chunksOf({ body }: Request): AsyncIterable<Uint8Array> {
  if (!body) return;
  const reader = body.getReader();
  for (let read = await reader.read(); !read.done; read = await reader.read()) yield read.value as Uint8Array;
}

/** Returns all bytes, or `undefined` as soon as there are too many. */
async function collect(source: Chunks): Promise<Uint8Array | undefined> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of source) {
    length += chunk.length;
    if (length > BODY_BYTES_MAX) return undefined;
    chunks.push(chunk);
  }
  const body = new Uint8Array(length);
  let at = 0;
  for (const chunk of chunks) {
    body.set(chunk, at);
    at += chunk.length;
  }
  return body;
}
