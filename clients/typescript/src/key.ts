// The key and the namespace of a client for backends, from its options or the environment.
import { WaxwingError } from './errors.js';
import { fromFiles } from './files.js';
import { TOKEN_LENGTH_MAX } from './input.js';
import { runtime } from './runtime.js';

interface Options {
  key?: string;
  keyFile?: string;
}

/** Returns the headers that each request has. */
export function accessHeaders(key: string | undefined, namespace: string | undefined): Record<string, string> {
  return { ...(key ? { authorization: `Bearer ${key}` } : {}), ...tenantHeader(namespace?.trim() || undefined) };
}

/** Returns the header that names the namespace of one call. */
export function tenantHeader(namespace: string | undefined): Record<string, string> {
  const name = checkTenant(namespace);
  return name ? { 'waxwing-namespace': name } : {};
}

/** An empty name must not stand for the default namespace. */
export function checkTenant(namespace: string | null | undefined): string | undefined {
  if (namespace === undefined || namespace === null) return undefined;
  const name = typeof namespace === 'string' || Number.isInteger(namespace) ? String(namespace) : '';
  if (/^[!-~]{1,1024}$/.test(name)) return name;
  const fault = name ? 'is too long, or has a letter that no namespace has' : 'is empty or no text';
  throw new WaxwingError('invalid', `the namespace ${fault}`, 'pass the name of a tenant');
}

/** Whether a client uses the app's key. Any other key has its own namespace. */
export function opensAllTenants(ownKey: string, app: { name: string } | undefined): boolean {
  return !ownKey || ownKey.startsWith(app ? `wx_app-${app.name}_` : 'wx_app-');
}

/** Returns the key of the options or of the environment, or else its file. */
export function keySource(options: Options): Options {
  const [key, keyFile] =
    (options.key ?? options.keyFile)
      ? [options.key, options.keyFile]
      : [runtime.variable('WAXWING_KEY'), runtime.variable('WAXWING_KEY_FILE')];
  return key ? { key } : { keyFile };
}

/** Returns a function that reads the current key. Empty: there is none. */
export function findKey(options: Options, warn: (text: string) => void): () => string {
  const { key, keyFile } = keySource(options);
  return fromFiles([keyFile], ([file]) => checkKey((key || (file ? readKey(file) : '')).trim()), warn);
}

function checkKey(found: string): string {
  if (/[^\x21-\x7e]/.test(found)) {
    throw new WaxwingError('invalid', 'the key has a space, a line break or a letter that no key has');
  }
  if (found.length <= TOKEN_LENGTH_MAX) return found;
  throw new WaxwingError('invalid', `the key has ${found.length} bytes`, `nodes accept at most ${TOKEN_LENGTH_MAX}`);
}

function readKey(file: string): string {
  try {
    return runtime.readFile(file);
  } catch (error) {
    throw new WaxwingError('invalid', `can't read the key: ${(error as Error).message}`);
  }
}
