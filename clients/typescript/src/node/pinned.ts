// Requests with the modules of Node.js. `fetch` can't pin the app's authority, and needs more CPU.
import { Agent as PlainAgent, request as plainRequest } from 'node:http';
import { Agent, request } from 'node:https';

/** A proxy may close an idle connection long before the node does. */
const IDLE_MS_MAX = 5000;

/** An application may create a client for each request, so all clients share the connections. */
let plainAgent: PlainAgent | undefined;

export type Reply = Pick<Response, 'ok' | 'status' | 'text'> & { headers: Pick<Headers, 'get'> };
export type Send = (url: string, init: RequestInit) => Promise<Reply>;

/**
 * Returns a `fetch` that trusts only `ca`, for certificates with the name `servername`. An error
 * before the end of the handshake has `isUnsent`, and one after a valid answer has `speaksHttp`.
 */
export function pinnedFetch(ca: string, servername: string, connectSeconds: number): Send {
  // NODE_TLS_REJECT_UNAUTHORIZED must not turn the check off.
  const agent = new Agent({ ca, servername, rejectUnauthorized: true, keepAlive: true, timeout: IDLE_MS_MAX });
  return fetchWith(agent, true, connectSeconds);
}

/** Returns a `fetch` for addresses with `http://`. */
export function plainFetch(connectSeconds: number): Send {
  return fetchWith((plainAgent ??= new PlainAgent({ keepAlive: true, timeout: IDLE_MS_MAX })), false, connectSeconds);
}

function fetchWith(agent: PlainAgent, isPinned: boolean, connectSeconds: number): Send {
  const [send, opened] = isPinned ? [request, 'secureConnect'] : [plainRequest, 'connect'];
  return (url, { method, headers, body, signal }) =>
    new Promise((resolve, reject) => {
      const options = { agent, method, headers: headers as Record<string, string> };
      const outgoing = send(url, options, (incoming) => {
        const chunks: Buffer[] = [];
        const status = incoming.statusCode!;
        const get = (name: string) => incoming.headers[name]?.toString() ?? null;
        const text = () => Promise.resolve(Buffer.concat(chunks).toString());
        incoming.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', reject);
        incoming.on('end', () => resolve({ ok: status < 300, status, headers: { get }, text }));
      });
      // This needs less CPU time than the option `signal`.
      signal?.addEventListener('abort', () => outgoing.destroy(new Error('the request was aborted')));
      let isUnsent = true;
      const giveUp = () => outgoing.destroy(Object.assign(new Error('no answer in time'), { code: 'ETIMEDOUT' }));
      const timer = setTimeout(giveUp, connectSeconds * 1000);
      const onOpen = () => {
        isUnsent = false;
        clearTimeout(timer);
      };
      outgoing.on('socket', (socket) => (socket.connecting ? socket.once(opened, onOpen) : onOpen()));
      let hasAnswer = false;
      for (const event of ['information', 'response']) outgoing.once(event, () => (hasAnswer = true));
      outgoing.on('error', (error) => {
        clearTimeout(timer);
        reject(Object.assign(error, { isUnsent, isPinned, speaksHttp: hasAnswer || outgoing.reusedSocket }));
      });
      // With a text as the body, Node.js would encode the headers in another way.
      outgoing.end(typeof body === 'string' ? Buffer.from(body) : (body as Uint8Array | undefined));
    });
}
