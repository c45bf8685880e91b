// Receives the file that a page posts, and returns its reference.
//
// Invariant: a request that is refused or interrupted leaves nothing in the storage.
import { WaxwingError } from '../errors.js';
import { encode } from '../model.js';
import { standardType } from './file-type.js';
import { declaredName } from './upload-name.js';
import { ageOf, FILES_MAX, newKey, readSigned, REFERENCE_SECONDS, ROOT } from './uploads.js';
import { signUpload, type Uploads } from './uploads.js';

const REFUSALS = {
  upload_forbidden: [403, 'This page may not upload the file. Reload the page.'],
  bad_file_name: [400, 'The name of the file is not valid. Rename the file.'],
  file_too_large: [413, 'The file is too large. Choose a smaller one.'],
  too_many_files: [429, 'Too many files are waiting. Try again in an hour.'],
  bad_file_type: [415, 'The file does not have an accepted type. Choose another one.'],
  upload_failed: [400, 'The upload has failed. Please try again.'],
} as const;
const HEAD_BYTES = 12;
const HEADS = new Map([
  ['image/png', /^\x89PNG\r\n.\n/],
  ['image/jpeg', /^\xff\xd8\xff/],
  ['image/gif', /^GIF8[79]a/],
  ['image/webp', /^RIFF.{4}WEBP/s],
  ['application/pdf', /^%PDF-/],
]);

type Reason = keyof typeof REFUSALS;
type Result = { status: number; body: { reference: string } | { reason: Reason; message: string } };

/** The keys that this process is writing. A storage may list them only when they are complete. */
const writing = new Set<string>();

function refusal(reason: Reason): Result {
  const [status, message] = REFUSALS[reason];
  return { status, body: { reason, message } };
}

function isAccepted(type: string, types: readonly string[]): boolean {
  if (!/^[a-z-]{1,32}\/[\w.+-]{1,127}$/.test(type)) return false;
  if (types.length === 0 || types.includes(type)) return true;
  const family = type.replace(/\/.*/, '/*');
  // An SVG image can contain scripts.
  return types.includes(family) && (family !== 'image/*' || HEADS.has(type));
}

export async function receiveUpload(
  { secret, storage }: Uploads,
  query: URLSearchParams,
  header: (name: string) => string,
  body: AsyncIterable<Uint8Array> | Uint8Array[],
): Promise<Result> {
  const [field, name] = [query.get('field') ?? '', query.get('name') ?? ''];
  const ticket = readSigned(secret, 'ticket', header('x-upload-ticket'));
  const declared = declaredName(ticket?.fields ?? {}, field);
  if (!ticket || !declared) return refusal('upload_forbidden');
  if (/^\.{0,2}$|[/\\\p{Cc}]/u.test(name) || encode(name).length > 255) return refusal('bad_file_name');
  const limits = ticket.fields[declared]!;
  const size = Number(/^\d+$/.exec(header('content-length'))?.[0]);
  if (!(size <= limits.max_size)) return refusal('file_too_large');
  const label = header('x-upload-type').replace(/;.*/, '').toLowerCase() || 'application/octet-stream';
  const type = standardType(label, name, limits.types);

  // A storage may replace the error of the chunks with its own.
  let reason: Reason | undefined;
  const stop = (why: Reason) => new WaxwingError((reason ??= why), REFUSALS[why][1]);
  /** Yields nothing until the first bytes have passed their check. */
  async function* checked() {
    const held: Uint8Array[] = [];
    let [head, length] = ['', 0];
    const release = () => {
      if (HEADS.get(type)?.test(head) === false) throw stop('bad_file_type');
      return held.splice(0);
    };
    try {
      for await (const chunk of body) {
        if ((length += chunk.length) > size) throw stop('file_too_large');
        head += String.fromCharCode(...chunk.subarray(0, HEAD_BYTES - head.length));
        held.push(chunk);
        if (length >= HEAD_BYTES) yield* release();
      }
    } catch (error) {
      // The browser has closed the connection.
      throw (error as { code?: string }).code === 'ECONNRESET' ? stop('upload_failed') : error;
    }
    if (length < size) throw stop('upload_failed');
    yield* release();
  }
  const [folder, key] = [`${ROOT}${ticket.folder}/`, newKey(ticket.folder)];
  const earlier = [...writing].filter((it) => it.startsWith(folder));
  writing.add(key);
  try {
    const keys = new Set([...earlier, ...(await storage.list(folder))]);
    const waiting = [...keys].filter((it) => ageOf(it) < REFERENCE_SECONDS);
    if (waiting.length >= FILES_MAX) return refusal('too_many_files');
    if (!isAccepted(type, limits.types)) return refusal('bad_file_type');
    await storage.put(key, checked());
  } catch (error) {
    // The first error names the cause, and `cleanUploads` deletes what remains.
    await storage.delete(key).catch(() => {});
    if (!reason) throw error;
    return refusal(reason);
  } finally {
    writing.delete(key);
  }
  const file = { owner: ticket.owner, field, key, name, type, size };
  return { status: 200, body: { reference: signUpload(secret, 'file', file, REFERENCE_SECONDS) } };
}
