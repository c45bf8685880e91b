/**
 * Whether a pattern matches a topic, as nodes decide it. `*` matches any bytes, `?` one byte,
 * `[a-z]` one byte of a set and `[^a]` one byte outside of a set. `\` escapes the next byte.
 */
export function matches(pattern: string, topic: string): boolean {
  if (!pattern || !topic) return pattern === topic;
  const [glob, text] = [encoder.encode(pattern), encoder.encode(topic)];
  let [g, t] = [0, 0];
  let star: { after: number; from: number } | undefined; // the matcher returns to the last `*` only
  for (;;) {
    if (glob[g] === STAR) {
      g += 1;
      star = { after: g, from: t };
      continue;
    }
    if (t === text.length && g === glob.length) return true;
    const width = t < text.length && g < glob.length ? matchElement(glob, g, text[t]!) : 0;
    if (width) {
      g += width;
      t += 1;
    } else if (star && star.from < text.length) {
      star.from += 1;
      [g, t] = [star.after, star.from];
    } else return false;
  }
}

const encoder = new TextEncoder();
const byteOf = (character: string) => character.charCodeAt(0);
const STAR = byteOf('*');
const ANY = byteOf('?');
const ESCAPE = byteOf('\\');
const OPEN = byteOf('[');
const CLOSE = byteOf(']');
const NOT = byteOf('^');
const DASH = byteOf('-');
const signed = (byte: number) => (byte << 24) >> 24; // nodes compare bytes from 128 as negative numbers, as Redis does

/** Compares a byte with the element at `at`. Returns the length of the element, or 0. */
function matchElement(glob: Uint8Array, at: number, byte: number): number {
  const first = glob[at];
  if (first === ANY) return 1;
  if (first === ESCAPE && at + 1 < glob.length) return glob[at + 1] === byte ? 2 : 0;
  if (first !== OPEN) return first === byte ? 1 : 0;
  const isNegated = glob[at + 1] === NOT;
  let [next, isHit] = [at + (isNegated ? 2 : 1), false];
  while (next < glob.length && glob[next] !== CLOSE) {
    const low = glob[next]!;
    if (low === ESCAPE && next + 1 < glob.length) {
      isHit ||= glob[next + 1] === byte;
      next += 2;
    } else if (glob[next + 1] === DASH && next + 2 < glob.length) {
      const ends = [signed(low), signed(glob[next + 2]!)];
      isHit ||= Math.min(...ends) <= signed(byte) && signed(byte) <= Math.max(...ends);
      next += 3;
    } else {
      isHit ||= low === byte;
      next += 1;
    }
  }
  return isHit === isNegated ? 0 : Math.min(next + 1, glob.length) - at;
}
