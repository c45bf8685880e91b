// Finds the functions that wait for a call, so that the call does not wait for them in turn.
// A loop's body is no function that `AsyncLocalStorage` could wrap, so this reads V8's stack trace.

const DEPTH = 30;

interface Site {
  getFileName(): string | null | undefined;
  getEnclosingLineNumber(): number | null;
  getEnclosingColumnNumber(): number | null;
}

/**
 * Returns where the callers of the calling function are defined, innermost first. After an `await`,
 * these are the functions that await it. The list is empty if the engine does not report them.
 */
export function callers(): string[] {
  const before = ['prepareStackTrace', 'stackTraceLimit'].map((name) => [name, Reflect.get(Error, name)] as const);
  try {
    Error.stackTraceLimit = DEPTH;
    Error.prepareStackTrace = (_, sites) => sites;
    const sites = (new Error().stack as unknown as Site[]).slice(2);
    return sites.map((it) => `${it.getFileName()}:${it.getEnclosingLineNumber()}:${it.getEnclosingColumnNumber()}`);
  } catch {
    return [];
  } finally {
    for (const [name, value] of before) Reflect.set(Error, name, value);
  }
}
