// HTTPS to nodes whose certificates must be from the app's authority. `fetch` takes no authority.
import { Agent, request } from 'node:https';

/** Nodes of some versions close a connection that is idle for 10 s. */
const IDLE_MS_MAX = 5000;

export type Send = (url: string, init: RequestInit) => Promise<Response>;

/**
 * Returns a `fetch` that trusts only `ca`, for certificates with the name `servername`. An error
 * before the end of the handshake has `isUnsent`.
 */
export function pinnedFetch(ca: string, servername: string, connectSeconds: number): Send {
  // NODE_TLS_REJECT_UNAUTHORIZED must not turn the check off.
  const agent = new Agent({ ca, servername, rejectUnauthorized: true, keepAlive: true, timeout: IDLE_MS_MAX });
  return (url, { method, headers, body, signal }) =>
    new Promise((resolve, reject) => {
      const options = { agent, method, headers: headers as Record<string, string>, signal: signal ?? undefined };
      const outgoing = request(url, options, (incoming) => {
        const chunks: Buffer[] = [];
        const retryAfter = incoming.headers['retry-after'];
        const init = { status: incoming.statusCode, headers: retryAfter ? { 'retry-after': retryAfter } : undefined };
        incoming.on('data', (chunk: Buffer) => chunks.push(chunk)).on('error', reject);
        incoming.on('end', () => resolve(new Response(chunks.length > 0 ? Buffer.concat(chunks) : null, init)));
      });
      let isUnsent = true;
      const giveUp = () => outgoing.destroy(Object.assign(new Error('no answer in time'), { code: 'ETIMEDOUT' }));
      const timer = setTimeout(giveUp, connectSeconds * 1000);
      const onOpen = () => {
        isUnsent = false;
        clearTimeout(timer);
      };
      outgoing.on('socket', (socket) => (socket.connecting ? socket.once('secureConnect', onOpen) : onOpen()));
      outgoing.on('error', (error) => {
        clearTimeout(timer);
        reject(Object.assign(error, { isUnsent, isPinned: true }));
      });
      // With a text as the body, Node.js would encode the headers in another way.
      outgoing.end(typeof body === 'string' ? Buffer.from(body) : (body as Uint8Array | undefined));
    });
}
