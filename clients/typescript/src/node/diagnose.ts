import { connect as connectTcp, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { isOtherAuthority, KEY_STEP, OTHER_AUTHORITY } from '../app.js';
import { WaxwingError } from '../errors.js';
import { hostOf } from './addresses.js';
import { LateLookup, NoConnection } from './dial.js';
import { callError } from './rpc.js';
import type { Settings, Tls } from './settings.js';

/** Why an address does not work, and what to do. */
interface Finding {
  reason: string;
  step: string;
}

const START = 'start a cluster with `waxwing dev`, or check the addresses';
const PORT = 'check the port: 7400 is for gRPC by default, 7402 for HTTP and 7403 for Redis clients';
const NAME_SERVERS = 'check the name servers of this host, or raise timeout';
const NOT_GRPC = { reason: 'this is no gRPC port', step: PORT };
/** A node that ends closes connections without a byte, as does its container's published port. */
const ENDED = {
  reason: 'the connection ended before the answer',
  step: `the node may be restarting, so try again; if the error stays, ${PORT}`,
};
const SILENT = {
  reason: 'no answer in time, although the port accepts connections',
  step: `the node may be starting or hang, or another program may use the port; ${PORT}`,
};
const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0'; // how gRPC begins a connection
const HTTP_REQUEST = 'GET / HTTP/1.0\r\n\r\n';
const SETTINGS = 4; // the type of the first HTTP/2 frame

/**
 * Returns the error if no address accepts the client. If there was no connection, the function may
 * connect once more to find out why.
 */
export async function explain(failures: Map<string, Error>, settings: Settings): Promise<WaxwingError> {
  const found = await Promise.all(
    [...failures].map(async ([address, error]) => ({ address, ...(await findingOf(address, error, settings)) })),
  );
  const lines = found.map(({ address, reason }) => `\n  ${address}: ${reason}`);
  const step = found.map((finding) => finding.step).find((it) => it !== START) ?? START;
  const [answer] = [...failures.values()].filter((error) => !(error instanceof NoConnection)).map(callError);
  const problem = answer ? 'no Waxwing node accepts the client' : 'no Waxwing node answers';
  return new WaxwingError(answer?.code ?? 'no_node', `${problem}:${lines.join('')}\n${step}`);
}

async function findingOf(address: string, error: Error, settings: Settings): Promise<Finding> {
  if (!(error instanceof NoConnection)) return ofNode(callError(error));
  if (error instanceof LateLookup) return { reason: error.message, step: NAME_SERVERS };
  const cause = error.cause as NodeJS.ErrnoException | undefined;
  const isCertain = cause?.syscall === 'getaddrinfo' || cause?.code === 'ECONNREFUSED';
  if (isCertain) return ofError(cause);
  const finding = await diagnose(address, settings.tls?.(), PREFACE);
  // An HTTP port also closes the connection after the preface, but it answers a request.
  return finding === ENDED ? diagnose(address, settings.tls?.(), HTTP_REQUEST) : finding;
}

function ofNode(error: WaxwingError): Finding {
  const isAboutKey = error.code === 'unauthenticated' || error.code === 'key_expired';
  const step = isAboutKey ? KEY_STEP : 'try again, or add the addresses of other nodes';
  return { reason: error.message, step };
}

function diagnose(address: string, tls: Tls | undefined, request: string): Promise<Finding> {
  const host = hostOf(address) ?? '';
  const port = Number(address.split(':').at(-1));
  return new Promise((resolve) => {
    const socket: Socket = tls
      ? connectTls({
          host,
          port,
          servername: isIP(host) ? '' : host,
          ALPNProtocols: ['h2'],
          rejectUnauthorized: true,
          ...tls,
        })
      : connectTcp({ host, port });
    const end = (finding: Finding) => {
      socket.destroy();
      resolve(finding);
    };
    let isOpen = false;
    socket.once('connect', () => {
      isOpen = true;
    });
    socket.once(tls ? 'secureConnect' : 'connect', () => socket.write(request, 'latin1'));
    socket.once('data', (data: Buffer) => end(ofAnswer(data)));
    socket.once('error', (error: NodeJS.ErrnoException) =>
      end(tls?.servername && isOtherAuthority(error.code ?? '') ? OTHER_AUTHORITY : ofError(error)),
    );
    socket.once('close', () => end(ENDED));
    socket.setTimeout(1000, () => end(isOpen ? SILENT : { reason: 'no TCP connection in time', step: START }));
  });
}

/** Recognises the protocol of a port by its first bytes. */
function ofAnswer(data: Buffer): Finding {
  if (data[0] === 0x15 && data[1] === 3)
    return { reason: 'the port uses TLS', step: 'pass the authority of the nodes: ca: "ca.pem"' };
  if (data[3] === SETTINGS && data[0] === 0)
    return { reason: 'the node answers, but too late', step: 'try again' };
  return NOT_GRPC;
}

function ofError({ code = '', message }: NodeJS.ErrnoException): Finding {
  const known: Record<string, Finding> = {
    ECONNREFUSED: { reason: 'connection refused', step: START },
    ENOTFOUND: { reason: 'unknown host name', step: START },
    EAI_AGAIN: { reason: 'the name server does not answer', step: NAME_SERVERS },
    ECONNRESET: ENDED,
    EPIPE: ENDED,
    ERR_SSL_WRONG_VERSION_NUMBER: {
      reason: 'the port uses no TLS',
      step: 'leave out tls and ca, or check the port',
    },
    ERR_TLS_CERT_ALTNAME_INVALID: {
      reason: 'the certificate is for another name',
      step: 'use a name that the certificate has; `waxwing certs show FILE` lists them',
    },
    CERT_HAS_EXPIRED: {
      reason: 'the certificate has expired',
      step: 'renew it: waxwing certs node NAME --replace',
    },
  };
  if (known[code]) return known[code];
  if (code.startsWith('ERR_SSL')) {
    return {
      reason: 'the node refuses the TLS connection',
      step: 'if the nodes require client certificates, pass cert and certKey',
    };
  }
  if (/CERT|SIGNATURE/.test(code)) {
    return {
      reason: `the certificate is not trusted (${message})`,
      step: 'pass the authority that has signed it: ca: "ca.pem"',
    };
  }
  return { reason: message, step: START };
}
