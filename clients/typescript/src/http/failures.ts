import { isOtherAuthority, KEY_STEP, OTHER_AUTHORITY } from '../app.js';
import { WaxwingError } from '../errors.js';
import { parseJson } from '../json.js';
import type { Reply } from '../node/pinned.js';

interface Finding {
  reason: string;
  step: string;
}

type Cause = Partial<Error> & { code?: string };

const START = 'start a cluster with `waxwing dev`, or check the addresses';
const PORT = 'check the port: 7402 is for HTTP by default, 7400 for gRPC and 7403 for Redis clients';
const SILENT = {
  reason: 'no answer in time',
  step: `the node may be starting or hang, or another program may use the port; ${PORT}`,
};
const ENDED = `the node may be restarting, so try again; if the error stays, ${PORT}`;
const OTHER_NODE = 'try again, or add the addresses of other nodes';
/** What haproxy, Envoy and Traefik answer with the status 503 if they have no node for a request. */
const NO_SERVER = /No server is available|no healthy upstream|no available server/;

const NO_TLS = { reason: 'the port uses no TLS', step: 'write http://, or check the port' };
/** The failures that show that no node has received the request. */
const FINDINGS: Record<string, Finding> = {
  ECONNREFUSED: { reason: 'connection refused', step: START },
  ENOTFOUND: { reason: 'unknown host name', step: START },
  EAI_AGAIN: { reason: 'the name server does not answer', step: START },
  UND_ERR_CONNECT_TIMEOUT: { reason: 'no answer in time', step: START },
  NOT_HTTP: { reason: 'the port does not speak HTTP', step: `if the nodes use TLS, write https://; ${PORT}` },
  REFUSED_STREAM: { reason: 'the server accepts no request at present (REFUSED_STREAM)', step: OTHER_NODE },
  ERR_SSL_WRONG_VERSION_NUMBER: NO_TLS,
  ERR_SSL_PACKET_LENGTH_TOO_LONG: NO_TLS,
  ERR_TLS_CERT_ALTNAME_INVALID: {
    reason: 'the certificate is for another name',
    step: 'use a name that the certificate has; `waxwing certs show FILE` lists them',
  },
  CERT_HAS_EXPIRED: {
    reason: 'the certificate has expired',
    step: 'renew it: waxwing certs node NAME --replace',
  },
};

/**
 * Returns the code of the system or of Node.js, which `fetch` puts into the cause. Only their messages
 * show NOT_HTTP and REFUSED_STREAM.
 */
function codeOf(error: unknown): string {
  const { cause, speaksHttp, ...own } = error as { cause?: Cause; speaksHttp?: boolean; code?: unknown };
  const message = cause?.message ?? (error as Error).message;
  // Node.js 26 gives the errors of its parser no code.
  const ofCause = cause?.code ?? (cause?.name === 'HTTPParserError' ? 'HPE_UNKNOWN' : undefined);
  const code = ofCause ?? (typeof own.code === 'string' ? own.code : '');
  if (code.startsWith('HPE_') && !speaksHttp && /Expected HTTP\//.test(message)) return 'NOT_HTTP';
  return code === 'ERR_HTTP2_STREAM_ERROR' && /REFUSED_STREAM/.test(message) ? 'REFUSED_STREAM' : code;
}

/** Whether the node may have received the request, although there is no answer. */
export function wasSent(error: unknown): boolean {
  const { isUnsent, cause } = error as { isUnsent?: boolean; cause?: { syscall?: string } };
  if (isUnsent || cause?.syscall === 'connect') return false;
  const code = codeOf(error);
  return !(code in FINDINGS) && !isUntrusted(code);
}

/**
 * Whether a node or a proxy is missing or not ready, as during a restart. A container that restarts
 * loses its name and its route, and its published port closes connections.
 */
export function isTemporary(error: unknown): boolean {
  if (error instanceof WaxwingError) return true;
  return /^(E(CONN|HOSTUNREACH|NETUNREACH|NOTFOUND|AI_AGAIN)|REFUSED_STREAM)/.test(codeOf(error));
}

function parseObject(body: string): Record<string, unknown> | undefined {
  try {
    const value = parseJson(body);
    return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}

/** Returns the JSON object of an answer. A login page of a proxy can have the status 200, too. */
export function parseAnswer(body: string, member: string | undefined): object {
  const answer = parseObject(body || '{}');
  if (answer && (member === undefined || member in answer)) return answer;
  throw new Error('the answer is not that of a Waxwing node');
}

/** Returns the error of an answer. The answer of a proxy has no code. */
export function refusal(address: string, { status, headers }: Reply, body: string): WaxwingError {
  const seconds = Number(headers.get('retry-after') ?? NaN);
  const retryAfter = Number.isNaN(seconds) ? undefined : seconds;
  const { code, message, hint } = (parseObject(body)?.['error'] ?? {}) as Record<string, unknown>;
  if (typeof code !== 'string' || typeof message !== 'string') {
    const step = [413, 414, 431].includes(status) ? 'the request is too large for a node or a proxy' : '';
    return new WaxwingError('', `${address} answers with the status ${status}`, step, retryAfter);
  }
  const step = status === 401 ? KEY_STEP : (typeof hint === 'string' && hint) || undefined;
  return new WaxwingError(code === 'unknown' ? 'outcome_unknown' : code, message, step, retryAfter);
}

/** Returns the error if a node may have published the message, although there is no answer. */
export function unknownOutcome(address: string, error: unknown): WaxwingError {
  const { reason, step } = diagnose(error);
  const text = `${address}: ${reason}; the message may or may not have been published`;
  return new WaxwingError('outcome_unknown', text, step);
}

/** Whether a proxy may have failed after it has passed the request on. */
export function mayBeForwarded(status: number, body: string): boolean {
  return status === 502 || status === 504 || (status === 503 && !NO_SERVER.test(body));
}

/** Returns the error if no address has answered. */
export function describeFailures(failures: Map<string, unknown>): WaxwingError {
  const found = [...failures].map(([address, error]) => ({ address, ...diagnose(error) }));
  const lines = found.map(({ address, reason }) => `\n  ${address}: ${reason}`);
  const step = found.map((finding) => finding.step).find((it) => it !== START) ?? START;
  const answer = [...failures.values()].find((error) => error instanceof WaxwingError);
  const problem = answer ? 'no Waxwing node accepts the request' : 'no Waxwing node answers';
  return new WaxwingError(answer?.code ?? 'no_node', `${problem}:${lines.join('')}\n${step}`);
}

function diagnose(error: unknown): Finding {
  if (error instanceof WaxwingError) return { reason: error.message, step: OTHER_NODE };
  const code = codeOf(error);
  const { isPinned } = error as { isPinned?: boolean };
  if (isPinned && isOtherAuthority(code)) return OTHER_AUTHORITY;
  if (isPinned && code === 'EPROTO') return { reason: 'the handshake of TLS has failed', step: OTHER_AUTHORITY.step };
  const known = FINDINGS[code];
  if (known) return known;
  if (isUntrusted(code)) {
    const step = 'let Node.js trust the authority of the nodes: NODE_EXTRA_CA_CERTS=ca.pem';
    return { reason: `the certificate is not trusted (${code})`, step };
  }
  if (code.startsWith('HPE_')) return { reason: 'the answer is cut or malformed', step: 'see the log of the proxy' };
  const { name, message } = error as Error;
  if (name === 'TimeoutError') return SILENT;
  if (!wasSent(error)) return { reason: `no connection (${code})`, step: START };
  if (code) return { reason: `the connection ended before the answer (${code})`, step: ENDED };
  return { reason: message, step: PORT };
}

function isUntrusted(code: string): boolean {
  return /SELF_SIGNED|UNABLE_TO|CERT_/.test(code);
}
