// Opens HTTP/2 connections to nodes.
import type { LookupAddress } from 'node:dns';
import { lookup } from 'node:dns/promises';
import { connect, type ClientHttp2Session } from 'node:http2';
import { connect as connectTcp, isIP, type Socket } from 'node:net';
import { checkServerIdentity, connect as connectTls } from 'node:tls';
import { reasonOf } from '../input.js';
import { hostOf } from './addresses.js';
import type { Tls } from './settings.js';
import { within } from './time.js';

/** A node can continue to send while the updates of the window wait behind publishes. */
const WINDOW = 4 << 20;
/** Seconds after which the next address is tried too. */
export const NEXT_ADDRESS = 0.25;
/** The running lookups by host. Node.js has only two threads for them. */
const lookups = new Map<string, Promise<LookupAddress[]>>();

interface Dialed {
  http2: ClientHttp2Session;
  socket: Socket;
}

/** The node does not accept a connection. `diagnose` finds out why. */
export class NoConnection extends Error {}
export class LateLookup extends NoConnection {}

function ipsOf(host: string): Promise<LookupAddress[]> {
  const running = lookups.get(host) ?? lookup(host, { all: true }).finally(() => lookups.delete(host));
  lookups.set(host, running);
  return running;
}

/** Connects to the first IP address of the host that speaks HTTP/2. `signal` ends the connection. */
export async function dial(
  address: string,
  tls: Tls | undefined,
  signal: AbortSignal,
  onAddress: () => void,
): Promise<ClientHttp2Session> {
  const host = hostOf(address) ?? '';
  const sockets = new Set<Socket>();
  const tries: Promise<Dialed>[] = [];
  try {
    for (const { address: ip } of isIP(host) ? [{ address: host }] : await ipsOf(host)) {
      signal.throwIfAborted();
      onAddress();
      const socket = openSocket(host, ip, Number(address.split(':').at(-1)), tls);
      sockets.add(socket);
      tries.push(handshake(`${tls ? 'https' : 'http'}://${address}`, socket, signal));
      const next = Promise.race([Promise.any(tries), tries.at(-1)]);
      if (await within(NEXT_ADDRESS, next, () => new Error()).catch(() => false)) break;
    }
    const dialed = await Promise.any(tries);
    sockets.delete(dialed.socket);
    return dialed.http2;
  } catch (error) {
    const cause: unknown = error instanceof AggregateError ? error.errors[0] : error;
    throw new NoConnection(`no connection to ${address}: ${reasonOf(cause)}`, { cause });
  } finally {
    sockets.forEach((socket) => socket.destroy());
  }
}

function openSocket(host: string, ip: string, port: number, tls: Tls | undefined): Socket {
  if (!tls) return connectTcp({ host: ip, port });
  const name = tls.servername ?? host;
  return connectTls({
    ...tls,
    host: ip,
    port,
    ALPNProtocols: ['h2'],
    // Server names are for host names only, and Node.js warns about others.
    servername: isIP(name) ? 'waxwing' : name,
    checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
    // NODE_TLS_REJECT_UNAUTHORIZED must not turn the check off.
    rejectUnauthorized: true,
    ciphers: process.env['GRPC_SSL_CIPHER_SUITES'],
  });
}

function handshake(url: string, socket: Socket, signal: AbortSignal): Promise<Dialed> {
  return new Promise((resolve, reject) => {
    const end = () => socket.destroy();
    signal.addEventListener('abort', end);
    socket.on('error', reject).once('close', () => {
      signal.removeEventListener('abort', end);
      reject(new Error('the other side has closed it'));
    });
    socket.once('encrypted' in socket ? 'secureConnect' : 'connect', () => {
      // The client limits its queue itself. The limit of Node.js would refuse calls beside a large message.
      const options = { settings: { initialWindowSize: WINDOW }, maxSessionMemory: 1 << 20 };
      const http2 = connect(url, { ...options, createConnection: () => socket }).on('error', reject);
      // Bun would end the open streams, unless the connection is closing already.
      http2.on('goaway', (code) => code === 0 && http2.close());
      http2.once('remoteSettings', () => {
        http2.setLocalWindowSize(WINDOW);
        resolve({ http2, socket });
      });
    });
  });
}
