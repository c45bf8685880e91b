/** What this package reads of a token. The node checks all of it. */
export interface Claims {
  /** When the token was issued, and when it expires, in seconds since 1970. */
  iat?: number;
  exp?: number;
  /** The user. */
  sub?: string;
  iss?: string;
  namespace?: string;
}

/** The claims of a JWT. A key has none. */
export function claimsOf(token: string): Claims {
  try {
    const { iat, exp, sub, iss, namespace } = JSON.parse(decode(token.split('.')[1] ?? '')) as Claims;
    return { iat: Number.isFinite(iat) ? iat : undefined, exp: Number.isFinite(exp) ? exp : undefined, sub, iss, namespace };
  } catch {
    return {};
  }
}

const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';

/** Decodes base64url with UTF-8. Older versions of React Native have neither atob nor TextDecoder. */
function decode(text: string): string {
  let [bits, count, encoded] = [0, 0, ''];
  for (const letter of text) {
    bits = ((bits << 6) | LETTERS.indexOf(letter)) & 0xffff;
    count += 6;
    if (count >= 8) {
      count -= 8;
      encoded += `%${((bits >> count) & 0xff).toString(16).padStart(2, '0')}`;
    }
  }
  return decodeURIComponent(encoded);
}
