// The variable `WAXWING_APP`, which is all that a backend needs to know about its cluster. No error
// contains a part of its value.
import { WaxwingError } from './errors.js';
import { encode } from './model.js';
import { runtime } from './runtime.js';

/** The parts of the variable, and the secrets that follow from it. */
export interface App {
  name: string;
  grpc: string[];
  http: string[];
  pages: string[];
  /** The authorities in PEM format. Empty: the address is public, or the nodes use no TLS. */
  ca: string;
  key: string;
  tokenSecret: string;
  handlerSecret: string;
}

export interface AppOptions {
  /** Replaces the value of `WAXWING_APP`. With `''`, the variable is ignored. */
  app?: string;
}

/** Every certificate of the derived authority has this name. */
export const NODE_NAME = 'node.waxwing.internal';
export const SET_APP = 'set WAXWING_APP to the complete value that `waxwing app env` or `waxwing dev` prints';
export const KEY_STEP = `pass a valid key: key, keyFile, WAXWING_KEY or WAXWING_KEY_FILE; or ${SET_APP}`;
export const OTHER_AUTHORITY = {
  reason: 'the node has another authority than WAXWING_APP',
  step: 'check the address, or get the present value with `waxwing app env`',
};

const HOST = String.raw`(?:[\w.-]+|\[[\da-fA-F:.]+\])`;
const NODE = new RegExp(`^${HOST}:(\\d+)$`);
const PAGES = new RegExp(`^https?://${HOST}(?::(\\d+))?(?:/[\\w.~%/-]*)?$`);
const DOTENV_LINE = /^[ \t\ufeff]*(?:export[ \t]+)?WAXWING_APP[ \t]*=[ \t]*("[^"]*"|'[^']*'|[^#\r\n]*)/gm;

let last: { value: string; app: App } | undefined;

/** Returns the app of the option or the variable, or of `.env` if nothing else is configured. */
export function findApp(option?: string, isConfigured = false): App | undefined {
  const value = option ?? (runtime.variable('WAXWING_APP')?.trim() || (isConfigured ? '' : readDotenv()));
  if (!value) return undefined;
  if (last?.value !== value) last = { value, app: parse(value) };
  return last.app;
}

/** Whether `http` has a certificate that the system trusts, and there is no gRPC. */
export function isPublic(app: App | undefined): boolean {
  return app?.grpc.length === 0;
}

/** Whether an error of TLS with the app's authorities means that the node has another one. */
export function isOtherAuthority(code: string): boolean {
  return /SELF_SIGNED|UNABLE_TO|SIGNATURE|ALTNAME/.test(code);
}

/** Refuses to send the app's key to a URL whose authority is not checked. `own` are the app's addresses. */
export function checkPlain(app: App, url: string, own: string[]): void {
  const { host, hostname, origin } = new URL(url);
  if (app.ca) throw new WaxwingError('invalid', 'the key of WAXWING_APP needs TLS', `write https://${host}`);
  // Any host can have a public certificate.
  const isAllowed = isPublic(app)
    ? own.some((address) => new URL(`https://${address}`).origin === origin)
    : own.includes(host) || /^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname);
  if (isAllowed) return;
  const text = `WAXWING_APP has ca=${isPublic(app) ? 'public' : 'none'}, so its key is not sent to ${origin}`;
  throw new WaxwingError('invalid', text, 'leave out the address, or pass a key');
}

export function toBase64Url(bytes: Uint8Array): string {
  return runtime.toBase64(bytes).replace(/=+$/, '').replaceAll('+', '-').replaceAll('/', '_');
}

function readDotenv(): string {
  let text;
  try {
    text = runtime.readFile('.env');
  } catch {
    return '';
  }
  // In UTF-16, which PowerShell writes, each ASCII character has a zero beside it.
  const lines = text.replace(/^\ufffd+|\0/g, '').matchAll(DOTENV_LINE);
  return unquote([...lines].at(-1)?.[1]?.trim() ?? '');
}

const unquote = (text: string) => text.replace(/^["']+|["']+$/g, '');
const fromBase64Url = (text: string) => runtime.fromBase64(text.replaceAll('-', '+').replaceAll('_', '/'));

function parse(value: string): App {
  const parts = unquote(unquote(value.replace(/\s/g, '')).replace(/^WAXWING_APP=/, '')).split(',');
  /** Returns the items of a part. */
  const read = (name: string, form: string, isValid: (item: string) => boolean, itemsMax = Infinity) => {
    const [part, again] = parts.filter((it) => it.split('=')[0] === name);
    const items = part?.slice(name.length + 1).split('+') ?? [];
    if (part && !again && items.length <= itemsMax && items.every(isValid)) return items;
    const fault = again ? 'occurs twice' : part ? `is cut or wrong: it must be ${form}` : 'is missing';
    throw new WaxwingError('invalid', `WAXWING_APP: the part ${name} ${fault}`, SET_APP);
  };
  const [name = ''] = read('app', 'a name with 1 to 28 of a-z, 0-9 and -', (it) => /^[a-z\d-]{1,28}$/.test(it), 1);
  const hasGrpc = !parts.includes('grpc=none');
  const grpc = read('grpc', 'addresses of the form host:port', (it) => !hasGrpc || isAddress(NODE, it));
  const http = read('http', 'addresses of the form host:port', (it) => isAddress(NODE, it));
  const pages = read('pages', 'addresses that begin with http:// or https://', (it) => isAddress(PAGES, it));
  const isPinned = hasGrpc && !parts.includes('ca=none');
  const ca = hasGrpc
    ? read('ca', 'certificates in base64url, or none', (it) => !isPinned || isCertificate(it))
    : read('ca', 'public, with grpc=none', (it) => it === 'public', 1);
  const [secret = ''] = read('secret', '43 characters of base64url', (it) => /^[\w-]{43}$/.test(it), 1);
  const derive = (label: string) => runtime.hmacSha256(fromBase64Url(secret), encode(`${label}\x01`));
  return {
    name,
    grpc: hasGrpc ? grpc : [],
    http,
    pages: pages.map((url) => url.replace(/\/+$/, '')),
    ca: isPinned ? ca.map(toPem).join('') : '',
    key: `wx_app-${name}_${toBase64Url(derive('key'))}`,
    tokenSecret: toBase64Url(derive('token')),
    handlerSecret: `whsec_${runtime.toBase64(derive('handler'))}`,
  };
}

function isAddress(form: RegExp, text: string): boolean {
  const [address, port = '80'] = form.exec(text) ?? [];
  return Boolean(address) && Number(port) >= 1 && Number(port) <= 65535;
}

/** Whether this is one complete value of DER, whose length has one or two bytes. */
function isCertificate(text: string): boolean {
  if (!/^[\w-]{8,}$/.test(text) || text.length % 4 === 1) return false;
  const der = fromBase64Url(text);
  const length = { 0x81: der[2]! + 3, 0x82: der[2]! * 256 + der[3]! + 4 }[der[1]!];
  return der[0] === 0x30 && length === der.length;
}

function toPem(text: string): string {
  const lines = runtime.toBase64(fromBase64Url(text)).replace(/.{1,64}/g, '$&\n');
  return `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`;
}
