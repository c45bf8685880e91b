import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { parse } from 'node:path';
import { createSecureContext } from 'node:tls';
import { checkPlain, findApp, isPublic, NODE_NAME, type AppOptions } from '../app.js';
import { inNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import { fromFiles } from '../files.js';
import { wellFormed } from '../input.js';
import { accessHeaders, checkTenant, findKey, opensAllTenants } from '../key.js';
import { shuffled } from '../shuffle.js';
import { checkAddresses } from './addresses.js';
import { checkValues } from './values.js';

/** A change of the connection that has the client's subscriptions and presences. */
export interface ConnectionEvent {
  /** `reconnected` follows `disconnected`. `moved` is a change without a break, as in a drain. */
  type: 'disconnected' | 'reconnected' | 'moved';
  /** The name of the lost node for `disconnected`, and otherwise of the new one. */
  node: string;
  /** The cause of `disconnected`. */
  error?: WaxwingError;
}

export interface ConnectOptions extends AppOptions {
  /** Names this program in `waxwing sessions list`. Default: script and host, such as `server@web-3`. */
  name?: string;
  /** Use TLS. Implied by `ca`. Without `ca`, the authorities of Node.js are trusted. */
  tls?: boolean;
  /** File with the authority that signed the nodes' certificates. Default: `WAXWING_CA`. */
  ca?: string;
  /** Files with a certificate and its key, for nodes that require client certificates. */
  cert?: string;
  certKey?: string;
  /** Key or token. Default: `WAXWING_KEY`, or the content of `keyFile`. */
  key?: string;
  /** Default: `WAXWING_KEY_FILE`. */
  keyFile?: string;
  /**
   * The tenant. A session has one namespace, so each tenant needs a client. Without it, a client with
   * the app's key refuses the calls of other tenants' jobs and handlers.
   */
  namespace?: string;
  /** Seconds that presences remain after the connection broke. Default: the setting of the node. */
  linger?: number;
  /** Seconds that a call may take, including new connections, and each try to reach a node. Default: 20. */
  timeout?: number;
  /** Receives problems that no call reports, such as a long interruption. Default: `console.warn`. */
  onWarning?: (text: string) => void;
  /**
   * Receives the number of messages that may be lost when a connection ends: publishes with
   * `confirm: 'none'`, and replies of services. The client also warns.
   */
  onUnconfirmed?: (count: number) => unknown;
  /** Receives each change of the connection between `connect` and `close`, in order. */
  onConnection?: (event: ConnectionEvent) => unknown;
}

/** With `servername`, `ca` is that of the app, and all nodes have this name. */
export interface Tls {
  ca?: Buffer;
  cert?: Buffer;
  key?: Buffer;
  servername?: string;
}

/** The options of a client, with their defaults. */
export interface Settings {
  name: string;
  addresses: string[];
  /** No argument, variable or app names a node. */
  hasDefaultNode: boolean;
  /** These two functions read their files again. */
  tls?: () => Tls;
  headers: () => Record<string, string>;
  namespace?: string;
  /** Neither an option nor an own key has chosen the namespace, so tenants must not share it. */
  checksTenant: boolean;
  linger?: number;
  timeout: number;
  warn: (text: string) => void;
  onUnconfirmed?: (count: number) => unknown;
  onConnection?: (event: ConnectionEvent) => unknown;
}

/** Timers can't wait more seconds. */
export const TIMEOUT_MAX = 2_000_000;
const DEFAULT_NODE = '127.0.0.1:7400';
const CERTIFICATES = /-----BEGIN (TRUSTED )?CERTIFICATE.*?(END \1CERTIFICATE-----|$)/gs;

export function readSettings(addresses: readonly string[], options: ConnectOptions): Settings {
  checkValues(options, ['name', 'linger', 'timeout', 'onUnconfirmed', 'onConnection']);
  const variable = process.env['WAXWING_NODES'];
  const given = checkAddresses(addresses.length > 0 || !variable ? addresses : variable.split(','));
  const ca = options.ca ?? (process.env['WAXWING_CA'] || undefined);
  const namespace = checkTenant(options.namespace?.trim() || undefined);
  const onWarning = options.onWarning ?? ((text) => console.warn(`waxwing: ${text}`));
  // An error of the application's function must not interrupt the session.
  const warn = (text: string) => queueMicrotask(() => inNamespace(namespace, () => onWarning(text)));
  const currentKey = findKey(options, warn);
  const key = currentKey();
  const app = findApp(options.app, given.length > 0 || Boolean(key || ca));
  if (isPublic(app) && !(given.length > 0 && key)) {
    const text = 'WAXWING_APP has a public address, and connect() needs gRPC';
    throw new WaxwingError('invalid', text, 'use http(), or pass a gRPC address and a key');
  }
  // The app's key needs the app's authority at any other address.
  const hasOwnTrust = given.length > 0 ? key && (ca || options.tls !== undefined) : ca && options.tls !== false;
  const pinned = app?.ca && !hasOwnTrust ? { ca: Buffer.from(app.ca), servername: NODE_NAME } : undefined;
  if (app && !key && !pinned) given.forEach((address) => checkPlain(app, `http://${address}`, app.grpc));
  const readTls = ([ca, cert, certKey]: (string | undefined)[], isFirst: boolean): Tls => {
    const found = { ca: read('ca', ca), cert: read('cert', cert), key: read('certKey', certKey), ...pinned };
    check(found);
    // Node.js accepts a damaged authority, and then trusts no node.
    if (!isFirst) found.ca?.toString().match(CERTIFICATES)?.forEach((it) => new X509Certificate(it));
    return found;
  };
  const isSecure = pinned || (options.tls ?? (ca || options.cert));
  const roots = ca || (pinned ? undefined : process.env['GRPC_DEFAULT_SSL_ROOTS_FILE_PATH']); // as gRPC's libraries
  const tls = isSecure ? fromFiles([roots, options.cert, options.certKey], readTls, warn) : undefined;
  return {
    name: wellFormed(options.name || defaultName()),
    addresses: given.length > 0 ? given : shuffled(app?.grpc ?? [DEFAULT_NODE]),
    hasDefaultNode: given.length === 0 && !app,
    tls,
    headers: () => accessHeaders(currentKey() || app?.key, namespace),
    namespace,
    checksTenant: !namespace && opensAllTenants(key, app),
    linger: options.linger,
    onUnconfirmed: options.onUnconfirmed,
    onConnection: options.onConnection,
    timeout: Math.min(options.timeout ?? 20, TIMEOUT_MAX),
    warn,
  };
}

/**
 * Returns the settings with the variables of the command line, if it has any. They only replace a
 * default node that does not accept the client, because they may be set for another cluster.
 */
export function readCommandSettings(options: ConnectOptions): Settings | undefined {
  const { WAXWING_NODE, WAXWING_CA, WAXWING_TLS_CA } = process.env;
  const ca = WAXWING_CA || options.ca !== undefined ? undefined : WAXWING_TLS_CA;
  if (!WAXWING_NODE && !ca) return undefined;
  const addresses = WAXWING_NODE ? WAXWING_NODE.split(',') : [];
  return readSettings(addresses, ca ? { ...options, ca } : options);
}

/** Warns if commands use other nodes than the default one, which has accepted the client. */
export function warnOfOtherNodes({ warn }: Settings): void {
  const nodes = process.env['WAXWING_NODE'];
  const isDefault = (node: string) => /^(127\.0\.0\.1|localhost)(:7400)?$/.test(node.trim());
  if (!nodes || nodes.split(',').some(isDefault)) return;
  warn(`the client uses ${DEFAULT_NODE}, and not WAXWING_NODE; set WAXWING_NODES for other nodes`);
}

/** Returns `PROGRAM@HOST`, without the parts that Deno's permissions hide. */
function defaultName(): string {
  const known = (read: () => string) => {
    try {
      return read();
    } catch {
      return '';
    }
  };
  const program = known(() => parse(process.argv[1] || process.argv0).name);
  return [program, known(hostname)].filter(Boolean).join('@');
}

function check(tls: Tls): void {
  if (tls.ca && !tls.ca.toString().match(CERTIFICATES)) {
    throw new WaxwingError('invalid', 'ca: the file contains no certificate in PEM format');
  }
  try {
    createSecureContext(tls);
  } catch (error) {
    throw new WaxwingError('invalid', `the certificates can't be used: ${(error as Error).message}`);
  }
}

function read(option: string, file: string | undefined): Buffer | undefined {
  if (!file) return undefined;
  try {
    return readFileSync(file);
  } catch (error) {
    throw new WaxwingError('invalid', `${option}: ${(error as Error).message}`);
  }
}
