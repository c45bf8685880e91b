// JSON that keeps the digits of large integers, such as 64-bit ids.
// Invariant: an integer is a `bigint` only if a number would print other digits.

/** An integer from 9e15, or such digits in a text. */
const LARGE = /(?:^|[\s:,[])-?(?:9\d{15}|\d{17})/;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
/** The limit bounds the time that a conversion takes. */
const LONG_INTEGER = /^-?\d{16,4300}$/;

type Members = Record<string, unknown>;

export function parseJson(text: string): unknown {
  const value: unknown = JSON.parse(text);
  if (!/\d{16}/.test(text) || !LARGE.test(text)) return value;
  const quoted = text.replace(STRING_OR_NUMBER, (it) => (LONG_INTEGER.test(it) && `${Number(it)}` !== it ? `"${it}"` : it));
  if (quoted === text) return value;
  // A reviver would overflow the stack for a value that a page has nested deeply.
  const root = { value };
  const pairs: [Members, Members][] = [[root, { value: JSON.parse(quoted) }]];
  for (const [rounded, exact] of pairs) {
    for (const [name, member] of Object.entries(rounded)) {
      if (member && typeof member === 'object') pairs.push([member as Members, exact[name] as Members]);
      else if (member !== exact[name]) rounded[name] = BigInt(exact[name] as string);
    }
  }
  return root.value;
}

/** Like `JSON.stringify`, but writes a `bigint` as its digits. */
export function stringify(value: unknown): string | undefined {
  try {
    return JSON.stringify(value);
  } catch {
    return JSON.stringify(value, (_, member) => withDigits(member));
  }
}

/** Returns the value that a replacer passes to `JSON.stringify`. */
export function withDigits(value: unknown): unknown {
  return typeof value === 'bigint' ? (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON(`${value}`) : value;
}
