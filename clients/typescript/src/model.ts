import { bytesOf, toJson } from './input.js';
import { parseJson } from './json.js';

/** What `publish` accepts: text, bytes, or anything that JSON can hold. */
export type Data = string | Uint8Array | Json;
/** A `bigint` is written as its digits. An integer arrives as one if a number would change its digits. */
export type Json =
  null | boolean | number | bigint | string | readonly Json[] | { readonly [name: string]: Json | undefined };

/** What the node knows about a message that it has published. */
export interface Published {
  id: string;
  /** Nodes that have put the message into the queues of subscribers. */
  members: number;
  subscriptions: number;
  /** Nodes that have not confirmed the message. */
  unknown: number;
  /** Nodes that keep the message for later readers. 0: the topic has no history. */
  copies: number;
  /** The message is on the disk or in the database. Needs `confirm: 'cluster'` and `store = true`. */
  stored?: boolean;
  /** The node knew the key `once`, so its subscribers have received nothing new. */
  repeated?: boolean;
}

export class Message {
  readonly type = 'message';

  constructor(
    readonly topic: string,
    readonly data: Uint8Array,
    readonly event: string,
    readonly headers: Readonly<Record<string, string>>,
    /** Unique. The ids of messages that one node has accepted rise. */
    readonly id: string,
    readonly time: Date,
  ) {}

  get text(): string {
    return new TextDecoder().decode(this.data);
  }

  /** The parsed data, which must be JSON. */
  json(): unknown {
    return parseJson(this.text);
  }
}

/** Messages are missing, or may be. Load the current state from your database. */
export interface Gap {
  type: 'gap';
  /** Empty: all topics of the subscription. */
  topics: string[];
  /**
   * `slow_subscriber`, `link`, `member_lost` or `reconnected`. For topics with history, also
   * `evicted`, `unknown_start`, `no_answer`, `rule_is_newer`, `invalid_position` or `no_history`.
   */
  reason: string;
  /** Absent: unknown. */
  missing?: number;
}

/** One device or browser tab of a person. */
export interface Presence {
  id: string;
  /** Parsed, if it is JSON. Otherwise text, or bytes if it is not UTF-8. */
  meta: unknown;
  /** The node that the presence belongs to. */
  node: string;
  since: Date;
  /** Changes only with the metadata. */
  ref: string;
}

export interface Person {
  key: string;
  presences: Presence[];
}

/** A person has joined or left, or the person's devices or metadata have changed. */
export interface PersonEvent {
  type: 'joined' | 'left' | 'changed';
  topic: string;
  person: Person;
}

export function encode(data: Data | undefined): Uint8Array {
  return bytesOf(data) ?? new TextEncoder().encode(textOf(data));
}

/** The text that stands for data other than bytes. */
export function textOf(data: Data = ''): string {
  return typeof data === 'string' ? data : toJson(data);
}

/** Returns the metadata of a presence. */
export function decode(data: Uint8Array): unknown {
  if (data.length === 0) return null;
  let text;
  try {
    text = new TextDecoder('utf-8', { fatal: true }).decode(data);
  } catch {
    return data;
  }
  try {
    return parseJson(text);
  } catch {
    return text;
  }
}
