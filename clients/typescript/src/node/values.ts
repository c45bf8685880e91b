// Checks the values of options, because the encoder would replace a wrong one with a default.
import { WaxwingError } from '../errors.js';
import { warnOnce } from '../options.js';

type Rule = [expected: string, accepts: (value: unknown) => boolean];

/** A text such as '5' from the environment is a number, too. */
const SECONDS: Rule = ['a number of seconds', (it) => Number(it) >= 0];
const COUNT: Rule = [
  'an integer from 1 to 1000000',
  (it) => Number.isInteger(it) && Number(it) >= 1 && Number(it) <= 1e6,
];
const FUNCTION: Rule = ['a function', (it) => typeof it === 'function'];
const RULES: Record<string, Rule> = {
  confirm: ["'none', 'node' or 'cluster'", (it) => it === 'none' || it === 'node' || it === 'cluster'],
  excludeSelf: ['true or false', (it) => typeof it === 'boolean'],
  group: ["a name such as 'billing'", (it) => typeof it === 'string' && it !== ''],
  signal: ['an AbortSignal', (it) => 'aborted' in Object(it)],
  name: ["a text such as 'billing@web-3'", (it) => typeof it === 'string'],
  onConnection: FUNCTION,
  onUnconfirmed: FUNCTION,
  concurrency: COUNT,
  prefetch: COUNT,
  linger: SECONDS,
  timeout: SECONDS,
  ttl: SECONDS,
  wait: ['a number of seconds', (it) => !Number.isNaN(Number(it))],
};
/** A call works with a wrong value of these, so programs may have one. */
const TOLERATED = ['confirm', 'linger', 'onUnconfirmed'];

export function checkValues(options: object | null, names: readonly string[]): void {
  for (const name of names) {
    const value = (options as Record<string, unknown> | null)?.[name];
    const rule = value === undefined || value === null ? undefined : RULES[name];
    if (!rule || rule[1](value)) continue;
    const [text, hint] = [`the option '${name}' has a wrong value`, `pass ${rule[0]}`];
    if (!TOLERATED.includes(name)) throw new WaxwingError('invalid', text, hint);
    warnOnce(`${text}; ${hint}`);
  }
}
