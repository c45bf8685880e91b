import { WaxwingError } from './errors.js';
import { platform } from './platform.js';

/** Who uses the other ports of a node, by their last digits in `waxwing dev` and by default. */
const OTHER_PORTS = ['gRPC clients', 'other nodes', 'the HTTP API', 'Redis clients'];
const LOOPBACK = /^wss?:\/\/(localhost|127\.[\d.]+|\[::1\])[:/]/;

/** Finds out why a page can't connect. Takes `ms` at most. */
export async function diagnose(addresses: readonly string[], wasConnected: boolean, ms: number): Promise<WaxwingError> {
  if (platform.navigator?.onLine === false) {
    return new WaxwingError('no_node', 'this device is offline', 'it connects again by itself');
  }
  const text = `no node answers at ${addresses.join(' or ')}`;
  if (wasConnected) {
    // The address is right, so an answer comes from a proxy without a node.
    const others = addresses.length === 1 ? '; to use other nodes meanwhile, pass several addresses or that of a load balancer' : '';
    return new WaxwingError('no_node', `${text} any more`, `the client keeps trying${others}`);
  }
  const mistakes = await Promise.all(addresses.map(async (address) => mistakeIn(address) ?? ask(address, ms)));
  const hint = addresses.every((address) => LOOPBACK.test(address))
    ? 'check that nodes run, and use the address for pages that waxwing dev prints'
    : 'check the address and its certificate, and that the nodes and their proxy run';
  return mistakes.find(Boolean) ?? new WaxwingError('no_node', text, hint);
}

function mistakeIn(address: string): WaxwingError | undefined {
  if (platform.location?.protocol === 'https:' && address.startsWith('ws:')) {
    const text = `a page with https can't connect to ${address}`;
    return new WaxwingError('no_node', text, 'use an address that begins with wss:// or https://');
  }
  const [, port = ''] = /:(\d+)\//.exec(address) ?? [];
  if (!/^74\d[0-3]$/.test(port)) return undefined;
  const text = `${address} has the port for ${OTHER_PORTS[Number(port.at(-1))]}`;
  return new WaxwingError('wrong_port', text, `use the port for browsers: ${port.slice(0, 3)}4`);
}

/**
 * Sends HTTP requests to the same port, because browsers hide why a WebSocket has failed. Returns
 * `undefined` if no node answers.
 */
async function ask(address: string, ms: number): Promise<WaxwingError | undefined> {
  const url = address.replace(/^ws/, 'http');
  const answer = await request(url, {}, ms / 2);
  if ((answer as { error?: { reason?: string } } | null | undefined)?.error?.reason) {
    const text = `a node answers at ${address}, but the WebSocket fails`;
    return new WaxwingError('no_websocket', text, 'if a proxy blocks WebSockets, set longPollFallbackMs');
  }
  const origin = platform.location?.origin;
  if (answer === undefined && !(origin && (await request(url, { mode: 'no-cors' }, ms / 2)) !== undefined)) return undefined;
  const allow = origin ? `allow ${origin} in \`origins\` of waxwing.app.toml or in web.origins; ` : '';
  const hint = `${allow}use the port for browsers, which the node has as listen.web; behind a proxy, check that nodes run`;
  return new WaxwingError('wrong_port', `${address} answers, but does not accept pages`, hint);
}

/** The JSON of the answer, `null` if it is something else, or `undefined` without an answer. */
async function request(url: string, options: object, ms: number): Promise<unknown> {
  const abort = new platform.AbortController();
  const timer = platform.setTimeout(() => abort.abort(), ms);
  try {
    const response = await platform.fetch(url, { ...options, signal: abort.signal });
    return await response.json().catch(() => null);
  } catch {
    return undefined;
  } finally {
    platform.clearTimeout(timer);
  }
}
