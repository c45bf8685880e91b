// Encrypts the first state of a part for its token. Only nodes decrypt it.
//
// Invariant: a key encrypts one state, because each has a random salt. So the nonce can be fixed.
import { toBase64Url } from '../app.js';
import { toJson } from '../input.js';
import { encode } from '../model.js';
import { runtime } from '../runtime.js';
import type { Values } from './values.js';

const FORMAT = '2.';
const SALT_BYTES = 16;
const CIPHER = { name: 'AES-GCM', iv: new Uint8Array(12) };

/** Returns the member `state` of the claim `live`. `secret` has the bytes of the handler's secret. */
export async function encryptState(
  secret: Uint8Array,
  state: Values,
  salt = runtime.randomBytes(SALT_BYTES),
): Promise<string | Values> {
  if (Object.keys(state).length === 0) return {};
  const bytes = runtime.hmacSha256(runtime.hmacSha256(secret, encode('live state')), salt);
  const key = await crypto.subtle.importKey('raw', new Uint8Array(bytes), CIPHER.name, false, ['encrypt']);
  const encrypted = await crypto.subtle.encrypt(CIPHER, key, new TextEncoder().encode(toJson(state)));
  return FORMAT + toBase64Url(Uint8Array.from([...salt, ...new Uint8Array(encrypted)]));
}
