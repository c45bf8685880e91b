/**
 * `[old length, new length, …steps]`, in bytes. A text is inserted. Two numbers copy from the old
 * HTML followed by the new one so far: the distance from the end of the last copy, and a length.
 */
export type Delta = [number, number, ...(string | number)[]];

const encoder = new TextEncoder();

/** Returns the new HTML, or `undefined` if the delta is not for `old`. */
export function expand(old: Uint8Array, [before, size, ...steps]: Delta): Uint8Array | undefined {
  if (before !== 0 && before !== old.length) return undefined;
  const all = new Uint8Array(before + size);
  all.set(old.subarray(0, before));
  let [at, from] = [before, 0];
  for (let index = 0; index < steps.length; index++) {
    const step = steps[index]!;
    if (typeof step === 'string') {
      const { read, written } = encoder.encodeInto(step, all.subarray(at));
      if (read < step.length) return undefined;
      at += written;
    } else {
      const end = at + Number(steps[++index]);
      from += step;
      if (!(from >= 0 && from < at && end <= all.length)) return undefined;
      // A copy can overlap the bytes that it writes.
      while (at < end) all[at++] = all[from++]!;
    }
  }
  return at === all.length ? all.slice(before) : undefined;
}
