// Uploaded files: their storage, the ticket that lets a page store them, and their references.
//
// Invariant: an event receives only files that its user has stored for this part and this field.
import { toBase64Url } from '../app.js';
import { WaxwingError } from '../errors.js';
import { isEqual, refuse, type Answer } from '../http/calls.js';
import { toJson } from '../input.js';
import { encode, type Json } from '../model.js';
import { checkOptions, optionsError } from '../options.js';
import { runtime } from '../runtime.js';
import type { LiveCall, LiveFile, UploadLimits, UploadStorage } from './model.js';
import { declaredName } from './upload-name.js';

/** The app's secret and the configured storage, or those of a test. */
export interface Uploads {
  secret: string;
  storage: UploadStorage;
}

type Limits = Record<string, { max_size: number; max_files: number; types: readonly string[] }>;
type Owner = Pick<LiveCall, 'namespace' | 'user' | 'name' | 'args'>;
interface Signed {
  ticket: { owner: string; folder: string; fields: Limits };
  file: { owner: string; field: string; key: string; name: string; type: string; size: number };
}

export const ROOT = 'waxwing-uploads/';
export const FIELD_PREFIX = '_upload:';
export const REFERENCE_SECONDS = 3600;
export const FILES_MAX = 100;
const KEY = /^waxwing-uploads\/[\da-f]{32}\/(\d+)-[\da-f]{32}$/;
/** A registered symbol, because a program can load both builds of the package. */
const SETTINGS = Symbol.for('waxwing.uploads');

export function uploadSettings(): { url: string; storage: UploadStorage } {
  const global = globalThis as { [SETTINGS]?: ReturnType<typeof uploadSettings> };
  return (global[SETTINGS] ??= { url: '/waxwing/upload', storage: diskStorage('uploads') });
}

/**
 * Sets the address of `uploadHandler`, by default `/waxwing/upload`, and the storage, by default
 * `diskStorage('uploads')`. All backends of an application need the same storage.
 */
export function configureUploads(options: { url?: string; storage?: UploadStorage }): void {
  checkOptions('configureUploads(options)', options, ['url', 'storage']);
  const settings = uploadSettings();
  const { url = settings.url, storage = settings.storage } = options;
  for (const name of ['put', 'get', 'delete', 'list'] as const) {
    if (typeof storage[name] === 'function') continue;
    const hint = 'add it, or pass diskStorage(folder)';
    throw new WaxwingError('invalid', `the storage has no function ${name}`, hint);
  }
  Object.assign(settings, { url, storage });
}

/** Returns a storage that keeps uploads below a folder. Don't serve this folder. */
export function diskStorage(folder: string): UploadStorage {
  return {
    put: async (key, chunks) => (await runtime.loadDisk()).put(folder, key, chunks),
    get: async (key) => (await runtime.loadDisk()).get(folder, key),
    delete: async (key) => (await runtime.loadDisk()).remove(folder, key),
    list: async (prefix) => (await runtime.loadDisk()).list(folder, prefix),
  };
}

/** Deletes the uploads that no event has taken within 2 hours, and returns their number. */
export async function cleanUploads(): Promise<number> {
  const { storage } = uploadSettings();
  const old = (await storage.list(ROOT)).filter((key) => ageOf(key) > 2 * REFERENCE_SECONDS);
  for (const key of old) await storage.delete(key);
  return old.length;
}

const now = () => Math.floor(Date.now() / 1000);
export const toHex = (bytes: Uint8Array) =>
  Array.from(bytes, (it) => it.toString(16).padStart(2, '0')).join('');
export const newKey = (folder: string) => `${ROOT}${folder}/${now()}-${toHex(runtime.randomBytes(16))}`;
/** Seconds, or NaN for a file that is no upload. */
export const ageOf = (key: string) => now() - Number(KEY.exec(key)?.[1]);

function withMac(secret: string, purpose: string, text: string): string {
  const mac = runtime.hmacSha256(encode(secret), encode(`waxwing.upload.${purpose}\n${text}`));
  return `${text}.${toBase64Url(mac)}`;
}

export function signUpload<Purpose extends keyof Signed>(
  secret: string,
  purpose: Purpose,
  value: Signed[Purpose],
  seconds: number,
): string {
  const json = toJson({ ...value, exp: now() + Math.floor(seconds) });
  return withMac(secret, purpose, runtime.toBase64(encode(json)));
}

/** Returns nothing for a forged or expired text. */
export function readSigned<Purpose extends keyof Signed>(
  secret: string,
  purpose: Purpose,
  signed: string,
): Signed[Purpose] | undefined {
  const [text = ''] = signed.split('.', 1);
  if (!isEqual(signed, withMac(secret, purpose, text))) return undefined;
  const json = new TextDecoder().decode(runtime.fromBase64(text));
  const value = JSON.parse(json) as Signed[Purpose] & { exp: number };
  return value.exp > now() ? value : undefined;
}

export function sortKeys(value: Json): Json {
  if (Array.isArray(value)) return value.map(sortKeys);
  if (typeof value !== 'object' || value === null) return value;
  const names = Object.keys(value).sort();
  return Object.fromEntries(names.map((name) => [name, sortKeys((value as Record<string, Json>)[name]!)]));
}

function ownerOf({ namespace, user, name, args = {} }: Owner): string {
  const owner = toJson([String(namespace ?? ''), user ?? '', sortKeys(args as Json)]);
  return toHex(runtime.hmacSha256(encode(name), encode(owner))).slice(0, 32);
}

/** Checks the member `uploads` of a part, and adds the defaults. */
export function limitsOf(name: string, declared: Record<string, UploadLimits> = {}): Limits {
  const entries = Object.entries(declared).map(([field, limits]) => {
    // A misspelled limit would accept more than the application wants.
    const error = optionsError(`uploads.${field}`, limits, ['maxSize', 'maxFiles', 'types']);
    if (error) throw error;
    const { maxSize = 10_000_000, maxFiles = 1, types = [] } = limits;
    const areNumbers = [maxSize, maxFiles].every((it) => Number.isSafeInteger(it) && it > 0);
    const isType = (it: string) => /^[a-z]+\/([\w.+-]+|\*)$/.test(it);
    if (!areNumbers || maxFiles > FILES_MAX || !Array.isArray(types) || !types.every(isType)) {
      const hint = `write { maxSize: 1_000_000, types: ['image/png'] }, and at most ${FILES_MAX} maxFiles`;
      throw new WaxwingError('invalid', `the part '${name}' has an invalid uploads.${field}`, hint);
    }
    const lower = types.map((it: string) => it.toLowerCase());
    return [field, { max_size: maxSize, max_files: maxFiles, types: lower }] as const;
  });
  return Object.fromEntries(entries);
}

export function ticketOf(secret: string, call: Owner, fields: Limits, seconds = 3600): string {
  const owner = ownerOf(call);
  // Guests have the same owner, and one must not fill the folder of the others.
  const folder = call.user ? owner : toHex(runtime.randomBytes(16));
  return signUpload(secret, 'ticket', { owner, folder, fields }, seconds);
}

/** Removes the references from a form. Returns their files and keys, or a refusal. */
export async function takeFiles(
  call: Owner,
  form: URLSearchParams,
  limits: Limits,
  uploads?: () => Uploads,
): Promise<{ files: Record<string, LiveFile[]>; keys: string[] } | { refusal: Answer }> {
  const files = Object.fromEntries(Object.keys(limits).map((it) => [it, [] as LiveFile[]]));
  const keys: string[] = [];
  const bad = { refusal: refuse('bad_upload', 'the upload is invalid or has expired; submit again') };
  for (const [member, reference] of [...form].filter(([it]) => it.startsWith(FIELD_PREFIX))) {
    const field = member.slice(FIELD_PREFIX.length);
    const declared = declaredName(limits, field);
    if (!uploads || !declared) return bad;
    const { secret, storage } = uploads();
    const file = readSigned(secret, 'file', reference);
    if (file?.field !== field || keys.includes(file.key)) return bad;
    // The nodes choose the namespace of a token without one, so its ticket can't name it.
    if (![call, { ...call, namespace: undefined }].map(ownerOf).includes(file.owner)) return bad;
    const { key, name, type, size } = file;
    const most = limits[declared]!.max_files;
    if ((files[field] ??= []).push({ name, type, size, bytes: () => storage.get(key) }) > most) {
      return { refusal: refuse('too_many_files', `choose at most ${most} for the field '${field}'`) };
    }
    keys.push(key);
    form.delete(member);
  }
  for (const folder of new Set(keys.map((key) => key.replace(/[^/]+$/, '')))) {
    const stored = await uploads!().storage.list(folder);
    if (keys.some((key) => key.startsWith(folder) && !stored.includes(key))) return bad;
  }
  return { files, keys };
}
