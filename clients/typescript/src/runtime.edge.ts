// Replaces `runtime.ts` in the build for edge functions, which have no modules of Node.js. A library
// signs, because `token` returns its result at once, and Web Crypto only returns promises.
import { ed25519 } from '@noble/curves/ed25519.js';
import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { randomBytes } from '@noble/hashes/utils.js';
import { WaxwingError } from './errors.js';
import type { Runtime, Storage } from './runtime.js';

declare function atob(text: string): string;
declare function btoa(text: string): string;

interface AsyncHooks {
  AsyncLocalStorage?: new <Value>() => Storage<Value>;
}

const platform = globalThis as AsyncHooks & {
  process?: { env?: Record<string, string>; getBuiltinModule?(name: string): AsyncHooks | undefined };
};

/** Tags of DER. */
const TAG = { integer: 0x02, octets: 0x04, identifier: 0x06, sequence: 0x30 };
/** The object identifier 1.3.101.112 (RFC 8410). */
const ED25519 = '\x2b\x65\x70';

const toBytes = (text: string) => Uint8Array.from(text, (letter) => letter.charCodeAt(0));

/** Reads the first value of `der`, which has one character for each byte. */
function readDer(der: string, tag: number): { value: string; rest: string } {
  // A length of 128 or more begins with the number of its bytes.
  const first = der.charCodeAt(1);
  const start = first < 0x80 ? 2 : 2 + first - 0x80;
  const length = first < 0x80 ? first : toBytes(der.slice(2, start)).reduce((sum, byte) => sum * 256 + byte, 0);
  const end = start + length;
  if (der.length < 2 || der.charCodeAt(0) !== tag || end > der.length) throw new Error('the key is not valid PKCS #8');
  return { value: der.slice(start, end), rest: der.slice(end) };
}

/** Reads a key in PKCS #8 (RFC 5958). `undefined` if the key is of another kind. */
function readEd25519Key(pem: string): Uint8Array | undefined {
  const [, kind, text] = /-----BEGIN (?:(\w+) )?PRIVATE KEY-----([^-]+)-----END/.exec(pem) ?? [];
  if (!text) throw new Error('the text has no PRIVATE KEY in PEM format');
  // These kinds have formats of their own.
  if (kind === 'RSA' || kind === 'DSA' || kind === 'EC') return undefined;
  const fields = readDer(atob(text.replace(/\s/g, '')), TAG.sequence);
  const version = readDer(fields.value, TAG.integer);
  const algorithm = readDer(version.rest, TAG.sequence);
  if (readDer(algorithm.value, TAG.identifier).value !== ED25519) return undefined;
  const key = readDer(algorithm.rest, TAG.octets);
  return toBytes(readDer(key.value, TAG.octets).value);
}

export const runtime: Runtime = {
  variable: (name) => platform.process?.env?.[name],
  readFile() {
    throw new Error('an edge function has no files; pass the option key');
  },
  fromBase64: (text) => toBytes(atob(text.replace(/=+$/, ''))),
  toBase64(bytes) {
    let text = '';
    for (let at = 0; at < bytes.length; at += 8192) text += String.fromCharCode(...bytes.subarray(at, at + 8192));
    return btoa(text);
  },
  byteLength: (text) => new TextEncoder().encode(text).length,
  // The platforms encode other characters in different ways.
  toHeader: (text) => (/^[ -~]*$/.test(text) ? text : undefined),
  randomBytes,
  hmacSha256: (key, ...parts) => parts.reduce((mac, part) => mac.update(part), hmac.create(sha256, key)).digest(),
  signEd25519(pem, data) {
    const key = readEd25519Key(pem);
    return key && ed25519.sign(data, key);
  },
  // Next.js has a global. An import would fail on platforms that lack the module.
  createStorage() {
    const hooks = platform.AsyncLocalStorage ? platform : platform.process?.getBuiltinModule?.('node:async_hooks');
    return hooks?.AsyncLocalStorage && new hooks.AsyncLocalStorage();
  },
  canPin: false,
  pinnedFetch: () => () => {
    const text = "an edge function can't check the authority of WAXWING_APP";
    const hint = 'use the runtime Node.js, or a public address: waxwing app env --http https://HOST';
    return Promise.reject(new WaxwingError('invalid', text, hint));
  },
  loadDisk() {
    const hint = 'pass a storage to configureUploads';
    return Promise.reject(new WaxwingError('invalid', 'an edge function has no files', hint));
  },
  loadWorker: () => Promise.reject(new WaxwingError('invalid', 'work() needs Node.js', 'use handler(routes)')),
  loadClient() {
    const hint = 'use http() in an edge function';
    return Promise.reject(new WaxwingError('invalid', 'connect() needs Node.js', hint));
  },
};
