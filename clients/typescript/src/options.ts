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
  for (const [name, value] of Object.entries(options)) {
    if (value === undefined || known.includes(name)) continue;
    return error(`the option '${name}' is unknown`);
  }
  return undefined;
}

/** Throws the error of `optionsError`, or returns the options. */
export function checkOptions<Options extends object>(
  call: string,
  options: Options,
  known: readonly (keyof Options & string)[],
): Options {
  const error = optionsError(call, options, known);
  if (error) throw error;
  return options;
}

/** The options of `http` and `connect` together, because an application may pass one object to both. */
const OF_CLIENTS = [
  ...['app', 'key', 'keyFile', 'namespace', 'timeout', 'fetch'],
  ...['tls', 'ca', 'cert', 'certKey', 'linger', 'onWarning'],
];

/** Splits the arguments of `http` or `connect` into addresses and options. */
export function clientArguments(name: string, args: readonly unknown[]): [string[], object] {
  const call = `${name}(...addresses, options)`;
  const [options = {}, more] = args.filter((it) => it && typeof it !== 'string');
  if (more || 'href' in Object(options)) {
    throw new WaxwingError('invalid', 'an address is no text', `write ${call}`);
  }
  checkOptions(call, options as Record<string, unknown>, OF_CLIENTS);
  return [args.filter((it) => typeof it === 'string'), options as object];
}
