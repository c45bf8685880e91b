// Checks of what an application passes to the clients. A node ends a connection on which it receives
// an invalid text or too large a frame, so the clients send neither.
import { WaxwingError } from './errors.js';
import { stringify } from './json.js';

/** The default of `limits.frame`. It applies until the node reports its limit. */
export const FRAME_MAX = 4 << 20;
export const TOKEN_LENGTH_MAX = 8192;

/** Half of a character such as an emoji, as `slice` can leave it. UTF-8 can't hold it. */
const HALVES = /[\ud800-\udfff]/gu;

/** Replaces each half of a character, as `TextEncoder` does. */
export function wellFormed(text: string): string {
  return String(text).replace(HALVES, '\ufffd');
}

export function wellFormedHeaders(headers: Record<string, string>): Record<string, string> {
  const pairs = Object.entries(headers).filter(([, value]) => value !== undefined);
  return Object.fromEntries(pairs.map(([name, value]) => [wellFormed(name), wellFormed(value)]));
}

/** Refuses names with half of a character. Replacing it would make different names equal. */
export function checkNames(...names: readonly string[]): void {
  for (const name of names) {
    if (String(name).search(HALVES) < 0) continue;
    const text = `the name ${JSON.stringify(brief(name))} has half of a character`;
    throw new WaxwingError('invalid', text, 'shorten a text by characters: [...text].slice(0, 10).join("")');
  }
}

/** The beginning of a name, for an error. */
export function brief(name: string): string {
  return name.length > 100 ? `${name.slice(0, 100)}…` : name;
}

export function toJson(value: unknown): string {
  let why = `it is of the type ${typeof value}`;
  try {
    const text = stringify(value);
    if (text !== undefined) return text;
  } catch (error) {
    why = reasonOf(error).split('\n')[0]!;
  }
  throw new WaxwingError('invalid', `JSON can't hold the value: ${why}`, 'convert it, or send text or bytes');
}

/** The bytes of a buffer or a view, also of one from another window or from a test's sandbox. */
export function bytesOf(value: unknown): Uint8Array | undefined {
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength);
  const isBuffer = Object.prototype.toString.call(value) === '[object ArrayBuffer]';
  return isBuffer ? new Uint8Array(value as ArrayBuffer) : undefined;
}

/** The text of anything that a function has thrown. */
export function reasonOf(error: unknown): string {
  return String((error as { message?: unknown } | undefined)?.message ?? error);
}

/** Why a client does not send a request. */
export function frameTooLarge(code: string, bytes: number, max: number): WaxwingError {
  const text = `the request has ${bytes} bytes, and the node accepts at most ${max}`;
  return new WaxwingError(code, text, 'send less, or raise limits.frame');
}
