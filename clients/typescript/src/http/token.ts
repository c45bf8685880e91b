import { findApp, SET_APP, toBase64Url } from '../app.js';
import { callNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import { TOKEN_LENGTH_MAX, toJson } from '../input.js';
import { checkTenant } from '../key.js';
import { encode, type Json } from '../model.js';
import { checkOptions } from '../options.js';
import { runtime } from '../runtime.js';

/** A token has more bytes than nodes accept. */
export class TokenTooLongError extends WaxwingError {}

export interface TokenOptions {
  /** An id that never passes to another user, such as the primary key. Put the name into `info`. */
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
  /** The tenant. */
  namespace?: string;
  /** Replaces `WAXWING_APP`: the name of an issuer of your own. */
  issuer?: string;
  /** The content of that issuer's secret file, or a private Ed25519 key in PEM format. */
  secret?: string;
  /** Default: `waxwing`. */
  audience?: string;
  kid?: string;
  /** Further claims, such as `{ deny_subscribe: ['room:secret'] }`. */
  claims?: Record<string, Json>;
}

const SECRET_LENGTH_MIN = 32;
const OPTIONS = [
  'user', 'subscribe', 'publish', 'presence', 'lease', 'expires', 'info', 'namespace',
  'issuer', 'secret', 'audience', 'kid', 'claims',
] as const;

/** Refuses the form of Python, `token(user, options)`, also for a user that is `null`. */
export function checkTokenOptions(options: TokenOptions): TokenOptions {
  if (options && typeof options === 'object') return checkOptions('token(options)', options, OPTIONS);
  const hint = "write token({ user: 'ann', subscribe: 'room:1' })";
  throw new WaxwingError('invalid', 'token takes one object, with the user and the rights', hint);
}

/**
 * Returns a signed token, which gives rights to a user of your application. Pages and apps connect
 * with it.
 */
export function token(options: TokenOptions): string {
  const {
    user,
    expires = 3600,
    info,
    namespace,
    audience = 'waxwing',
    kid,
    claims,
  } = checkTokenOptions(options);
  const app = options.secret === undefined && options.issuer === undefined ? findApp() : undefined;
  const [secret, issuer] = [options.secret ?? app?.tokenSecret, options.issuer ?? app?.name];
  if (!secret || !issuer) {
    const hint = `pass both, or ${SET_APP}`;
    throw new WaxwingError('invalid', 'a token needs the secret and the name of its issuer', hint);
  }
  if (!Number.isFinite(Number(expires))) throw new WaxwingError('invalid', 'expires must be a number of seconds');
  const now = Math.floor(Date.now() / 1000);
  const payload = {
    iss: issuer,
    aud: audience,
    iat: now,
    exp: now + Math.floor(expires),
    sub: Number.isSafeInteger(user) ? String(user) : user,
    namespace: checkTenant(namespace ?? (app && callNamespace())),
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
  const signed = `${text}.${toBase64Url((isPrivateKey ? signWithKey : signWithSecret)(key, text))}`;
  if (signed.length <= TOKEN_LENGTH_MAX) return signed;
  throw new TokenTooLongError(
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
  return toBase64Url(encode(toJson(value)));
}

function signWithSecret(secret: string, text: string): Uint8Array {
  if (secret.length < SECRET_LENGTH_MIN) {
    const hint = 'create one with: head -c 32 /dev/urandom | base64';
    throw new WaxwingError('invalid', `the secret has less than ${SECRET_LENGTH_MIN} characters`, hint);
  }
  return runtime.hmacSha256(encode(secret), encode(text));
}

function signWithKey(pem: string, text: string): Uint8Array {
  let signature;
  try {
    signature = runtime.signEd25519(pem, encode(text));
  } catch (error) {
    throw new WaxwingError('invalid', `the private key can't be read: ${(error as Error).message}`);
  }
  if (signature) return signature;
  const hint = 'create one with: openssl genpkey -algorithm ed25519';
  throw new WaxwingError('invalid', 'the private key is no Ed25519 key', hint);
}
