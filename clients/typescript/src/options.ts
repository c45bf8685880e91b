// Checks the options of a call, because JavaScript would ignore a wrong name or a wrong place.
import { WaxwingError } from './errors.js';

/**
 * Returns the error for options that are no object, or have a value under an unknown name. `call`
 * shows the right form, such as `who(topic, options)`. An error has no value, which may be a secret.
 */
export function optionsError(
  call: string,
  options: unknown,
  known: readonly string[],
): WaxwingError | undefined {
  if (options === undefined || options === null) return undefined;
  const error = (text: string) =>
    new WaxwingError('invalid', text, `write ${call} with the options { ${known.join(', ')} }`);
  if (typeof options !== 'object' || Array.isArray(options)) {
    return error(`the options are a ${Array.isArray(options) ? 'list' : typeof options}`);
  }
  const unknown = Object.entries(options).filter(([name, it]) => it !== undefined && !known.includes(name));
  const texts = unknown.map(([name]) => `the option '${name}' is unknown`);
  return texts.length > 0 ? error(texts.join(', ')) : undefined;
}

/** Node.js and browsers have it, and this file is compiled for both. */
declare const console: { warn(text: string): void };
const WARNINGS_MAX = 100;
const warnings = new Set<string>();

export function warnOnce(text: string): void {
  if (warnings.has(text) || warnings.size >= WARNINGS_MAX) return;
  warnings.add(text);
  console.warn(`waxwing: ${text}`);
}

/** Refuses a namespace in a place where it has no effect, unless it is the one that is used. */
export function checkSameNamespace(named: string | undefined, used: unknown, hint: string): void {
  if (named === undefined || named === null || String(named) === String(used)) return;
  const error = new WaxwingError('invalid', 'a namespace has no effect in this place', hint);
  // The key decides where a client without a namespace is, which is usually the default one.
  if (used !== undefined || named !== 'default') throw error;
  warnOnce(error.message);
}

/**
 * Returns the options, or throws if they are no object. An unknown name only causes a warning,
 * because an application may pass an object that has other uses.
 */
export function checkOptions<Options extends object>(
  call: string,
  options: Options,
  known: readonly (keyof Options & string)[],
): Options {
  const error = optionsError(call, options, known);
  if (error && (typeof options !== 'object' || Array.isArray(options))) throw error;
  if (error) warnOnce(error.message);
  return options;
}

const OF_CLIENTS = {
  http: ['app', 'key', 'keyFile', 'namespace', 'timeout', 'fetch'],
  connect: [
    'app', 'key', 'keyFile', 'namespace', 'timeout', 'tls', 'ca', 'cert', 'certKey', 'linger', 'onWarning',
    'onUnconfirmed', 'onConnection', 'name',
  ],
};

/** Splits the arguments of `http` or `connect` into addresses and options. */
export function clientArguments(name: 'http' | 'connect', args: readonly unknown[]): [string[], object] {
  const call = `${name}(...addresses, options)`;
  const [options = {}, more] = args.filter((it) => it && typeof it !== 'string');
  if (more || 'href' in Object(options)) {
    throw new WaxwingError('invalid', 'an address is no text', `write ${call}`);
  }
  checkOptions(call, options as Record<string, unknown>, OF_CLIENTS[name]);
  return [args.filter((it) => typeof it === 'string'), options as object];
}
