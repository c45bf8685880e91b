// Replaces `runtime.ts` in the build for edge functions, which have no modules of Node.js. A library
// signs, because `token` returns its result at once, and Web Crypto only returns promises.
import { ed25519 } from '@noble/curves/ed25519';
import { hmac } from '@noble/hashes/hmac';
import { sha256 } from '@noble/hashes/sha2';
import { WaxwingError } from './errors.js';
import type { Runtime } from './runtime.js';

declare function atob(text: string): string;
declare function btoa(text: string): string;

/** In PKCS #8, the identifier of Ed25519 and the head of the key, which 32 bytes follow (RFC 8410). */
const ED25519 = '\x06\x03\x2b\x65\x70\x04\x22\x04\x20';

const toBytes = (text: string) => Uint8Array.from(text, (letter) => letter.charCodeAt(0));

export const runtime: Runtime = {
  variable: (name) => (globalThis as { process?: { env?: Record<string, string> } }).process?.env?.[name],
  readFile() {
    throw new Error('an edge function has no files; pass the option key');
  },
  fromBase64: (text) => toBytes(atob(text.replace(/=+$/, ''))),
  toBase64(bytes) {
    let text = '';
    for (let at = 0; at < bytes.length; at += 8192) text += String.fromCharCode(...bytes.subarray(at, at + 8192));
    return btoa(text);
  },
  // The platforms encode other characters in different ways.
  toHeader: (text) => (/^[ -~]*$/.test(text) ? text : undefined),
  hmacSha256: (key, ...parts) => parts.reduce((mac, part) => mac.update(part), hmac.create(sha256, key)).digest(),
  signEd25519(pem, data) {
    const [, text] = /-----BEGIN (?:\w+ )?PRIVATE KEY-----([^-]+)-----END/.exec(pem) ?? [];
    if (!text) throw new Error('the text has no PRIVATE KEY in PEM format');
    const der = atob(text.replace(/\s/g, ''));
    const at = der.slice(0, 24).indexOf(ED25519);
    return at < 0 ? undefined : ed25519.sign(data, toBytes(der.slice(at + ED25519.length).slice(0, 32)));
  },
  canPin: false,
  pinnedFetch: () => () => {
    const text = "an edge function can't check the authority of WAXWING_APP";
    const hint = 'use the runtime Node.js, or pass a key and an address with a public certificate';
    return Promise.reject(new WaxwingError('invalid', text, hint));
  },
  loadClient() {
    const hint = 'use http() in an edge function';
    return Promise.reject(new WaxwingError('invalid', 'connect() needs Node.js', hint));
  },
};
