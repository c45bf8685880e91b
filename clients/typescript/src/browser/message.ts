import { parseJson } from '../json.js';
import { platform } from './platform.js';

/** What a node sends as the `ref` of a message, if the client requests it. */
export type Details = [id: string, time: number, sender: string | null, position: string | null, isReplayed: boolean];

/** A message of a topic. */
export class Message<Payload = unknown> {
  /**
   * Unique, and the same for all receivers and in history. Empty if the message has no details: a
   * handler has pushed it to this page alone, or `details` is off.
   */
  readonly id: string;
  /** When a node has accepted the message, by its clock. Without details, when the message has arrived. */
  readonly time: Date;
  /**
   * The user in the sender's token, which the node has checked. `~` for a page whose token names no
   * user. `undefined` for a message of a backend or of a handler, and without details.
   */
  readonly sender: string | undefined;
  /** Whether the message comes from history, because of `since` or because the page has missed it. */
  readonly replayed: boolean;

  constructor(
    readonly topic: string,
    /** `message` if the publisher has set no event. */
    readonly event: string,
    /** An object if the publisher has sent a JSON object, and otherwise an `ArrayBuffer`. */
    readonly payload: Payload,
    details?: Details,
  ) {
    this.id = details?.[0] ?? '';
    this.time = new Date(details?.[1] ?? Date.now());
    this.sender = details?.[2] ?? undefined;
    this.replayed = details?.[4] ?? false;
  }

  /** The payload as text. */
  get text(): string {
    const { payload } = this;
    return payload instanceof ArrayBuffer
      ? new platform.TextDecoder().decode(new Uint8Array(payload))
      : toText(payload);
  }

  /** The payload as bytes. */
  get data(): Uint8Array {
    const { payload } = this;
    return payload instanceof ArrayBuffer
      ? new Uint8Array(payload)
      : new platform.TextEncoder().encode(toText(payload));
  }

  /** The payload as JSON, which can also be a list, a text or a number. */
  json(): unknown {
    return this.payload instanceof ArrayBuffer ? parseJson(this.text) : this.payload;
  }
}

/** The JSON of a parsed value. `JSON.stringify` refuses a `bigint`, and a value that a page has nested deeply. */
function toText(payload: unknown): string {
  try {
    return JSON.stringify(payload);
  } catch {
    let text = '';
    // A text is part of the result, and a list holds a value that is still to write.
    const rest: (string | [unknown])[] = [[payload]];
    for (let next = rest.pop(); next !== undefined; next = rest.pop()) {
      const value = next[0];
      if (typeof next === 'string') text += next;
      else if (typeof value === 'bigint') text += `${value}`;
      else if (typeof value !== 'object' || value === null) text += JSON.stringify(value);
      else {
        const isList = Array.isArray(value);
        text += isList ? '[' : '{';
        rest.push(isList ? ']' : '}');
        const members: [string, unknown][] = Object.entries(value);
        for (let at = members.length - 1; at >= 0; at -= 1) {
          const [name, member] = members[at]!;
          rest.push([member], `${at > 0 ? ',' : ''}${isList ? '' : `${JSON.stringify(name)}:`}`);
        }
      }
    }
    return text;
  }
}

/** Messages are missing. Load the current state from your backend. */
export interface Gap {
  topic: string;
  /**
   * `reconnected`: the topic has no history, and the page was not connected for a moment. The others
   * are in the documentation, such as `evicted` and `slow_subscriber`.
   */
  reason: string;
  /** How many messages are missing, if the node knows it. */
  missing?: number;
}
