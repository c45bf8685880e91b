// Makes a socket of phoenix.js keep the digits of large integers, such as 64-bit ids.
import { parseJson } from '../json.js';
import type { Socket } from './phoenix.js';
import { randomText } from './storage.js';

/** Writes a `bigint` as its digits, also without `JSON.rawJSON`, which React Native lacks. */
export function stringify(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    const mark = randomText();
    const text = JSON.stringify(value, (_, it: unknown) => (typeof it === 'bigint' ? `${mark}${it}` : it));
    return text.replace(new RegExp(`"${mark}(-?\\d+)"`, 'g'), '$1');
  }
}

/** Call this before other code wraps `encode`. Long polling would ignore the options of phoenix.js. */
export function keepDigits(socket: Socket): void {
  const [encode, decode] = [socket.encode.bind(socket), socket.decode.bind(socket)];
  socket.encode = (message, send) => {
    const { join_ref, ref, topic, event, payload } = message;
    if ((payload as object).constructor === ArrayBuffer) encode(message, send);
    else send(stringify([join_ref, ref, topic, event, payload]));
  };
  socket.decode = (frame, receive) => {
    if (typeof frame !== 'string') return decode(frame, receive);
    const [join_ref, ref, topic, event, payload] = parseJson(frame) as [string, string, string, string, unknown];
    receive({ join_ref, ref, topic, event, payload });
  };
}
