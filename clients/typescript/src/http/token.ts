import { createHmac, createPrivateKey, sign } from 'node:crypto';
import { WaxwingError } from '../errors.js';
import type { Json } from '../model.js';

export interface TokenOptions {
  /** The content of the issuer's secret file, or a private Ed25519 key in PEM format. */
  secret: string;
  /** The name of the issuer on the nodes. */
  issuer: string;
  user?: string;
  /** Patterns that the user may subscribe to, such as `room:*`. Pass text from a user through `literal`. */
  subscribe?: string | readonly string[];
  publish?: string | readonly string[];
  presence?: string | readonly string[];
  lease?: string | readonly string[];
  /** Seconds until the token expires. Default: 3600. */
  expires?: number;
  /** What others see of the user in lists of people, such as a name. */
  info?: Json;
  namespace?: string;
  /** Default: `waxwing`. */
  audience?: string;
  kid?: string;
  /** Further claims, such as `{ deny_subscribe: ['room:secret'] }`. */
  claims?: Record<string, Json>;
}

const SECRET_LENGTH_MIN = 32;
const TOKEN_LENGTH_MAX = 8192;

/**
 * Returns a signed token, which gives rights to a user of your application. Pages and apps connect
 * with it.
 */
export function token(options: TokenOptions): string {
  const {
    secret,
    issuer,
    user,
    expires = 3600,
    info,
    namespace,
    audience = 'waxwing',
    kid,
    claims,
  } = options;
  if (!secret || !issuer)
    throw new WaxwingError('invalid', 'a token needs the secret and the name of its issuer');
  const now = Math.floor(Date.now() / 1000);
  const payload = {
    iss: issuer,
    aud: audience,
    iat: now,
    exp: now + Math.floor(expires),
    sub: user,
    namespace,
    info,
    subscribe: toList(options.subscribe),
    publish: toList(options.publish),
    presence: toList(options.presence),
    lease: toList(options.lease),
    ...claims,
  };
  const key = secret.trim();
  const isPrivateKey = key.includes('-----BEGIN');
  const text = `${toPart({ alg: isPrivateKey ? 'EdDSA' : 'HS256', typ: 'JWT', kid })}.${toPart(payload)}`;
  const signed = `${text}.${(isPrivateKey ? signWithKey : signWithSecret)(key, text).toString('base64url')}`;
  if (signed.length <= TOKEN_LENGTH_MAX) return signed;
  throw new WaxwingError(
    'invalid',
    `the token has ${signed.length} bytes`,
    `nodes accept at most ${TOKEN_LENGTH_MAX}; use patterns, or less info`,
  );
}

/**
 * Returns the pattern that matches only this topic: `subscribe: literal('room:' + name)`. Without
 * it, a user who names a room `*` gets a token for all rooms.
 */
export function literal(topic: string): string {
  return topic.replace(/[*?[\]\\]/g, '\\$&');
}

function toList(patterns: string | readonly string[] | undefined): readonly string[] | undefined {
  return typeof patterns === 'string' ? [patterns] : patterns;
}

/** Values that are `undefined` are left out. */
function toPart(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}

function signWithSecret(secret: string, text: string): Buffer {
  if (secret.length < SECRET_LENGTH_MIN) {
    const hint = 'create one with: head -c 32 /dev/urandom | base64';
    throw new WaxwingError('invalid', `the secret has less than ${SECRET_LENGTH_MIN} characters`, hint);
  }
  return createHmac('sha256', secret).update(text).digest();
}

function signWithKey(pem: string, text: string): Buffer {
  let key;
  try {
    key = createPrivateKey(pem);
  } catch (error) {
    throw new WaxwingError('invalid', `the private key can't be read: ${(error as Error).message}`);
  }
  if (key.asymmetricKeyType !== 'ed25519') {
    const hint = 'create one with: openssl genpkey -algorithm ed25519';
    throw new WaxwingError('invalid', 'the private key is no Ed25519 key', hint);
  }
  return sign(null, Buffer.from(text), key);
}
