// What the package uses of Node.js. In the build for edge functions, `runtime.edge.ts` replaces this
// file. No other file outside `node/` may import a module of Node.js, or use `Buffer` or `process`.
import { AsyncLocalStorage } from 'node:async_hooks';
import { createHmac, createPrivateKey, randomBytes, sign } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Client } from './node/client.js';
import type * as Disk from './node/disk.js';
import { pinnedFetch, plainFetch } from './node/pinned.js';
import type { runWorker } from './node/worker.js';

export interface Runtime {
  /** A variable of the environment. */
  variable(name: string): string | undefined;
  readFile(path: string): string;
  /** The absolute path of a file that can be read again, unlike a pipe. */
  regularFile?(path: string): string | undefined;
  fromBase64(text: string): Uint8Array;
  toBase64(bytes: Uint8Array): string;
  /** The length of a text in UTF-8. */
  byteLength(text: string): number;
  /** The value with which `fetch` sends a text as UTF-8. `undefined` if there is none. */
  toHeader(text: string): string | undefined;
  randomBytes(length: number): Uint8Array;
  hmacSha256(key: Uint8Array, ...parts: Uint8Array[]): Uint8Array;
  /** `undefined` if the key is of another kind. Throws if the key can't be read. */
  signEd25519(pem: string, data: Uint8Array): Uint8Array | undefined;
  /** Without it, each request of `pinnedFetch` fails. */
  canPin: boolean;
  pinnedFetch: typeof pinnedFetch;
  /** Needs less CPU time than the platform's `fetch`. */
  plainFetch?: typeof plainFetch;
  loadClient(): Promise<typeof Client>;
  loadDisk(): Promise<typeof Disk>;
  loadWorker(): Promise<typeof runWorker>;
  /** `undefined` on edge platforms without `AsyncLocalStorage`. */
  createStorage<Value>(): Storage<Value> | undefined;
}

/** A value that follows asynchronous calls. */
export interface Storage<Value> {
  run<Result>(value: Value, run: () => Result): Result;
  getStore(): Value | undefined;
}

export const runtime: Runtime = {
  variable: (name) => process.env[name],
  readFile: (path) => readFileSync(path, 'utf8'),
  regularFile(path) {
    if (!existsSync(path) || !statSync(path).isFile()) return undefined;
    return typeof path === 'string' ? resolve(path) : path; // JavaScript may pass a URL
  },
  fromBase64: (text) => Buffer.from(text, 'base64'),
  toBase64: (bytes) => Buffer.from(bytes).toString('base64'),
  byteLength: (text) => Buffer.byteLength(text),
  toHeader: (text) => Buffer.from(text).toString('latin1'),
  randomBytes,
  hmacSha256: (key, ...parts) => parts.reduce((hmac, part) => hmac.update(part), createHmac('sha256', key)).digest(),
  signEd25519(pem, data) {
    const key = createPrivateKey(pem);
    return key.asymmetricKeyType === 'ed25519' ? sign(null, data, key) : undefined;
  },
  createStorage: () => new AsyncLocalStorage(),
  canPin: true,
  pinnedFetch,
  plainFetch,
  // Loaded late, because functions that only use HTTP start faster without gRPC.
  loadClient: async () => (await import('./node/client.js')).Client,
  loadDisk: () => import('./node/disk.js'),
  loadWorker: async () => (await import('./node/worker.js')).runWorker,
};
