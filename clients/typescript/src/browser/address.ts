import { WaxwingError } from './errors.js';

/** Where the page has imported the single file from. Only that file defines it. */
declare const WAXWING_FILE_URL: string | undefined;

/**
 * Where pages reach the nodes: a `ws`, `wss`, `http` or `https` address, or a path on the host of the
 * page. With a list, the client moves on to the next address when one fails.
 */
export type Address = string | readonly string[];

/** The addresses of the sockets for phoenix.js. A text can be a list with `+`, as in `WAXWING_APP`. */
export function socketAddresses(address: Address | undefined): string[] {
  const given: unknown = address ?? addressOfFile();
  const all = [given].flat().flatMap((url: unknown) => (typeof url === 'string' ? url.split(/\+(?=\w+:\/\/)/) : [url]));
  if (all.length === 0) throw invalid(given);
  return all.map(socketAddress);
}

/** The node that has served the single file, with the prefix of its path. */
function addressOfFile(): string | undefined {
  if (typeof WAXWING_FILE_URL !== 'string') return undefined;
  const [, node] = /^(https?:\/\/[^?#]+)\/v1\/waxwing\.js(?:[?#]|$)/.exec(WAXWING_FILE_URL) ?? [];
  return node && `${node}/socket`;
}

/** An address without a path gets `/socket`. One that begins with `/` belongs to the host of the page. */
function socketAddress(url: unknown): string {
  const parts = typeof url === 'string' ? /^(?:(?:ws|http)(s?):\/\/([^/?#\s]+))?(\/[^?#\s]*)?$/.exec(url.trim()) : null;
  const [, secure, host, path = ''] = parts ?? [];
  if (!host && !path) throw invalid(url);
  const folder = path.replace(/\/(websocket)?$/, '') || '/socket';
  return host ? `ws${secure}://${host}${folder}` : folder;
}

function invalid(url: unknown): WaxwingError {
  // A backend may pass all of WAXWING_APP by mistake.
  const text = /\bsecret=/.test(String(url)) ? 'WAXWING_APP, which no page may know' : JSON.stringify(url);
  const hint = 'use one such as wss://live.example.com or ws://127.0.0.1:7404';
  return new WaxwingError('invalid', `connect() needs an address, not ${text}`, hint);
}
