// The clusters of the tests: real nodes on loopback, open or with TLS and keys.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

import { HOST, PORTS_PER_NODE, freePorts, run, startNodes } from '../../../scripts/checks/nodes.mjs';

export { until } from '../../../scripts/checks/nodes.mjs';

/** The program to test: `WAXWING_BIN`, or the one that cargo has built. */
const program =
  process.env.WAXWING_BIN ?? fileURLToPath(new URL('../../../target/debug/waxwing', import.meta.url));

/** Values of `WAXWING_APP`, and the cluster secret that they come from. */
export const VECTORS = JSON.parse(readFileSync(new URL('../../../testdata/app-variable.json', import.meta.url), 'utf8'));

/** Returns an address that no program listens on. */
export async function unusedAddress() {
  return `${HOST}:${await freePorts(1)}`;
}

/**
 * Starts nodes like those of `waxwing dev`. Topics that begin with `history:` have history. With
 * `isSecure`, clients need TLS and a key instead: `ca` and `keyFile` of the result. `handler` is the
 * address of a handler for all topics. `flags` are further ones for each node.
 */
export async function startCluster({
  nodes: count = 3,
  isSecure = false,
  needsCertificate = false,
  handler,
  flags = [],
} = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'waxwing-client-'));
  const names = ['a', 'b', 'c'].slice(0, count);
  const access = isSecure ? await createAccess(folder, names, needsCertificate) : [];
  const flagsOf = (name) => {
    if (!isSecure) return ['--development', ...(handler ? ['--development-handler', handler] : [])];
    const tls = ['--tls-cert', `${name}.pem`, '--tls-key', `${name}.key`, '--access-file', 'access.toml'];
    return needsCertificate ? [...tls, '--tls-client-ca', 'ca.pem'] : tls;
  };
  const allFlagsOf = (name) => [...flagsOf(name), ...flags];
  const ports = await freePorts(count * PORTS_PER_NODE);
  const nodes = await startNodes({ program, folder, ports, names, flagsOf: allFlagsOf, access }).catch((error) => {
    rmSync(folder, { recursive: true });
    throw error;
  });
  const all = (front) => nodes.map((node) => node[front]);
  const stop = async () => {
    await Promise.all(nodes.map((node) => node.kill()));
    rmSync(folder, { recursive: true });
  };
  const file = (name) => join(folder, name);
  return {
    nodes,
    grpc: all('grpc'),
    http: all('http').map((address) => `http${isSecure ? 's' : ''}://${address}`),
    web: all('web'),
    ca: file('ca.pem'),
    keyFile: file('app.access'),
    cert: file('app.pem'),
    certKey: file('app.key'),
    stop,
  };
}

/**
 * Starts nodes as in production, with this application's file. `variable` is what `waxwing app env`
 * prints. `pages` is the address of a load balancer.
 */
export async function startApp(content, { nodes: count = 1, pages, flags = [] } = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'waxwing-client-'));
  writeFileSync(join(folder, 'waxwing.app.toml'), content);
  writeFileSync(join(folder, 'cluster.secret'), VECTORS.cluster.secret, { mode: 0o600 });
  const names = ['a', 'b', 'c'].slice(0, count);
  const flagsOf = () => ['--app-file=waxwing.app.toml', '--secret-file=cluster.secret', '--tls-derive', ...flags];
  const access = ['--cluster-secret-file=cluster.secret'];
  const ports = await freePorts(count * PORTS_PER_NODE);
  const nodes = await startNodes({ program, folder, ports, names, flagsOf, access });
  const all = (front, scheme = '') => nodes.map((node) => scheme + node[front]);
  const pagesUrl = pages ?? all('web', 'http://');
  const addresses = [`--grpc=${all('grpc')}`, `--http=${all('http')}`, `--pages=${pagesUrl}`];
  const variable = await run(program, ['app', 'env', ...access, ...addresses], folder);
  const stop = async () => {
    await Promise.all(nodes.map((node) => node.kill()));
    rmSync(folder, { recursive: true });
  };
  const http = all('http', 'https://');
  return { nodes, variable, grpc: all('grpc'), http, web: all('web'), stop };
}

/** Returns the application's file that `waxwing init` writes, for pages at this address. */
export async function initialFile(url) {
  const folder = mkdtempSync(join(tmpdir(), 'waxwing-client-'));
  await run(program, ['init', '--name', 'shop'], folder);
  const content = readFileSync(join(folder, 'waxwing.app.toml'), 'utf8');
  rmSync(folder, { recursive: true });
  return content.replaceAll('${APP_URL}', url);
}

/** Starts a temporary PostgreSQL with the schema `waxwing`. It ends with `stop`, or with this process. */
export async function startPostgres() {
  const code = `from postgres import temporary_postgres
import sys
with temporary_postgres(fsync="off") as server:
    print(server.url, flush=True)
    sys.stdin.read()`;
  const cwd = fileURLToPath(new URL('../../../scripts/checks', import.meta.url));
  const child = spawn(process.env.PYTHON ?? 'python3', ['-c', code], { cwd, stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = once(child, 'exit');
  const stop = async () => {
    child.stdin.end();
    await ended;
  };
  try {
    const [line] = await Promise.race([once(child.stdout, 'data'), ended]);
    if (!Buffer.isBuffer(line)) throw new Error('PostgreSQL has not started; the reason is above');
    const url = String(line).trim();
    const waxwing = (command) => run(program, [...command.split(' '), '--database', url], tmpdir());
    await waxwing('database migrate');
    return { url, stop, waxwing };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Creates certificates and a key. Returns the flags for the command line. */
async function createAccess(folder, names, needsCertificate) {
  const waxwing = (command) => run(program, ['-q', ...command.split(' ')], folder);
  await waxwing('certs ca');
  for (const name of names) await waxwing(`certs node ${name}`);
  await waxwing('certs client app');
  const rights = '--admin --publish * --subscribe * --presence * --lease *';
  const key = await waxwing(`key create --file access.toml ${rights}`);
  writeFileSync(join(folder, 'app.access'), key, { mode: 0o600 });
  const access = ['--tls-ca', 'ca.pem', '--key-file', 'app.access'];
  return needsCertificate ? [...access, '--client-cert', 'app.pem', '--client-key', 'app.key'] : access;
}

/**
 * Returns the result of a promise, and fails if it takes longer than `seconds`. Counts steps of
 * 50 ms, so a stalled process or a blocked event loop uses only one step.
 */
export function within(seconds, promise) {
  return new Promise((resolve, reject) => {
    let steps = seconds * 20;
    const timer = setInterval(() => {
      steps -= 1;
      if (steps <= 0) reject(new Error(`no result within ${seconds} s`));
    }, 50).unref();
    promise.then(resolve, reject).finally(() => clearInterval(timer));
  });
}
