// Encodes messages of protobuf, with the functions that `proto.ts` has for each type.
import protobuf from 'protobufjs/minimal.js';

export type Reader = protobuf.Reader;
export type Writer = protobuf.Writer;

/** A message to send. Fields that are missing have their default values. */
export type DeepPartial<T> = T extends Buffer | string | number | boolean | null
  ? T
  : { [Name in keyof T]?: DeepPartial<T[Name]> };

export interface Method<Request, Answer> {
  path: string;
  write: (writer: Writer, request: DeepPartial<Request>) => Writer;
  read: (reader: Reader, end: number) => Answer;
}

/** A message of gRPC begins with one byte of flags and four of its length. */
export const PREFIX = 5;
const MESSAGE_MAX = 64 << 20;
export const EMPTY = Buffer.alloc(0);
/** The tags of the key and the value in an entry of a map. */
const [KEY, VALUE] = [10, 18];

/** Returns the message with its prefix. */
export function encode<Request>({ write }: Method<Request, unknown>, request: DeepPartial<Request>): Buffer {
  const bytes = write(protobuf.Writer.create().bool(false).fixed32(0), request).finish() as Buffer;
  bytes.writeUInt32BE(bytes.length - PREFIX, 1);
  return bytes;
}

/** Returns a function that takes the next chunk of a stream, and returns the messages that it completes. */
export function decoder<Answer>({ read }: Pick<Method<unknown, Answer>, 'read'>): (chunk: Buffer) => Answer[] {
  let [chunks, length, needed] = [[] as Buffer[], 0, PREFIX];
  return (chunk) => {
    const answers: Answer[] = [];
    chunks.push(chunk);
    length += chunk.length;
    if (length < needed) return answers;
    const bytes = chunks.length === 1 ? chunk : Buffer.concat(chunks, length);
    const reader = new protobuf.BufferReader(bytes);
    for (let at = 0; ; at += needed) {
      needed = length - at < PREFIX ? PREFIX : PREFIX + bytes.readUInt32BE(at + 1);
      if (needed > PREFIX + MESSAGE_MAX) throw new Error('the answer is too large, or no message of gRPC');
      if (at + needed > length) {
        chunks = at < length ? [bytes.subarray(at)] : [];
        length -= at;
        return answers;
      }
      if (bytes[at] !== 0) throw new Error('the answer is compressed; turn that off in the proxy');
      reader.pos = at + PREFIX;
      answers.push(read(reader, at + needed));
    }
  };
}

/** Returns a copy, because a slice would keep the complete chunk in memory. */
export function readBytes(reader: Reader): Buffer {
  const length = reader.uint32();
  reader.skip(length);
  const bytes = Buffer.allocUnsafe(length);
  (reader.buf as Buffer).copy(bytes, 0, reader.pos - length, reader.pos);
  return bytes;
}

export function toNumber(long: protobuf.Long | number): number {
  return typeof long === 'number' ? long : long.high * 2 ** 32 + (long.low >>> 0);
}

export function writeMap(writer: Writer, tag: number, map: Partial<Record<string, string>>): void {
  for (const [key, value] of Object.entries(map)) {
    writer.uint32(tag).fork().uint32(KEY).string(key).uint32(VALUE).string(String(value)).ldelim();
  }
}

export function readEntry(reader: Reader, map: Record<string, string>): void {
  let [key, value] = ['', ''];
  for (const end = reader.uint32() + reader.pos; reader.pos < end;) {
    const tag = reader.uint32();
    if (tag === KEY) key = reader.string();
    else if (tag === VALUE) value = reader.string();
    else reader.skipType(tag & 7);
  }
  // An assignment would drop the key `__proto__`.
  Object.defineProperty(map, key, { value, enumerable: true, writable: true, configurable: true });
}
