// Changes live parts without a render: streamed output of long work, and single rows of a list.
//
// Invariant: the pieces of an output leave in order, and a repeated piece keeps its number.
import { findApp, type App, type AppOptions } from '../app.js';
import { callNamespace, inNamespace } from '../call-namespace.js';
import { WaxwingError } from '../errors.js';
import { readSecret } from '../http/calls.js';
import { http, type Http, type TenantOptions } from '../http/http.js';
import type { Routes } from '../http/routes.js';
import { brief, reasonOf, wellFormed } from '../input.js';
import { toStorable, type JobOptions } from '../jobs.js';
import { parseJson } from '../json.js';
import { encode, type Json } from '../model.js';
import { checkOptions } from '../options.js';
import { runtime } from '../runtime.js';
import { html, isHtml, type Html } from './html.js';
import { toHex } from './uploads.js';

/** `namespace` defaults to that of the part, route or job. In a view, pass it. */
export interface PieceOptions extends TenantOptions, AppOptions {}

/** Appends to the elements with `data-waxwing-output`. No call waits for a node. */
export interface Output {
  text(text: string): void;
  /** Appends complete elements. A value that is no `Html` is escaped. */
  html(markup: Html | string): void;
  /** Sets the elements with `data-waxwing-progress` to a number from 0 to 1. */
  progress(value: number): void;
}

/** The result of `capturePieces`. */
export interface CapturedPieces {
  /** The text and the HTML of the topic's last output. */
  text(topic: string): string;
  rows: { topic: string; list: string; html?: string; at?: string; remove?: string }[];
}

type Addition = { text?: string; html?: string };
type Row = Omit<CapturedPieces['rows'][number], 'topic'>;
type Content = { add: Addition[]; progress?: number; failed?: true };
type Piece = Row | ({ run: number; n: number } & Content);
/** Without a piece, it publishes a plain message, which causes a render. */
type Send = (piece?: Piece) => Promise<unknown>;
type Capture = { texts: Map<string, string>; rows: CapturedPieces['rows'] };

const GATHER_MS = 100;
const RETRY_MS = 30_000;
const PAUSE_MS = 250;
/** An output starts another piece at this size. With the largest HTML, a node still accepts it. */
const SPLIT_BYTES = 16 << 10;
const HTML_BYTES_MAX = 100 << 10;
const OUTPUT_BYTES_MAX = 512 << 10;
const CALLS_MAX = 50_000;
const LOCAL_JOBS_MAX = 100;
/** Codes of errors that a repeat does not mend. */
const FINAL = /^(invalid.*|bad_.*|forbidden|unauthenticated|other_namespace|.*_too_large)$/;

const captures = runtime.createStorage<Capture>();
/** A client remembers which node answers. */
const clients = new WeakMap<App, Http>();
let hasWarned = false;
let localJobs = 0;
let runningJobs = 0;

/**
 * Streams output to the parts that have this topic, which begins with `lv:`. These parts render
 * when `write` ends, so store the result inside it. Another output on the topic replaces the text.
 * If `write` throws, the pages show a notice.
 *
 *     await output(`lv:answer:${id}`, { namespace }, async (out) => {
 *       for await (const word of words) out.text(word);
 *     });
 */
export async function output<Result>(
  topic: string,
  options: PieceOptions,
  write: (out: Output) => Result | Promise<Result>,
): Promise<Result> {
  checkOptions('output(topic, options, write)', options, ['namespace', 'app']);
  const writer = new Writer(senderTo(topic, options));
  let result: Result;
  try {
    result = await write(writer);
  } catch (error) {
    await writer.end(!isStop(error)).catch((other: unknown) => {
      if (other !== error) console.error(`waxwing: output to ${topic} is lost: ${reasonOf(other)}`);
    });
    throw error;
  }
  await writer.end();
  return result;
}

/** Whether a job was cancelled or handed to another worker. Node.js wraps a signal's reason. */
function isStop(error: unknown): boolean {
  const reason = error instanceof Error && error.name === 'AbortError' ? error.cause : error;
  return reason instanceof WaxwingError && ['cancelled', 'closed'].includes(reason.code);
}

class Writer implements Output {
  private readonly run = Date.now();
  private readonly waiting: Addition[] = [];
  private value?: number;
  private next = 0;
  private calls = 0;
  private bytes = 0;
  private isDue = true;
  private timer?: ReturnType<typeof setTimeout>;
  private sending: Promise<void>;
  private failure?: Error;
  private hasEnded = false;

  constructor(private readonly send: Send) {
    this.sending = this.flush();
  }

  text(text: string): void {
    if (typeof text !== 'string') {
      throw new WaxwingError('invalid', 'the output is no text', "write out.text(value ?? '')");
    }
    this.add(text, (text.match(/.{1,4096}/gsu) ?? []).map((text) => ({ text })));
  }

  html(markup: Html | string): void {
    const text = checkSize(String(html`${markup}`));
    this.add(text, [{ html: text }]);
  }

  progress(value: number): void {
    if (!(typeof value === 'number' && value >= 0 && value <= 1)) {
      throw new WaxwingError('invalid', 'progress is no number from 0 to 1', 'pass done / total');
    }
    this.plan();
    this.value = value;
  }

  async end(hasThrown = false): Promise<void> {
    this.hasEnded = true;
    clearTimeout(this.timer);
    await this.sending;
    await this.flush();
    if (hasThrown && !this.failure) await this.sendNext({ add: [], failed: true });
    if (!this.failure) return repeat(() => this.send());
    await this.send().catch(() => {});
    throw this.failure;
  }

  private add(content: string, additions: Addition[]): void {
    this.plan();
    this.bytes += encode(content).length;
    if (++this.calls > CALLS_MAX || this.bytes > OUTPUT_BYTES_MAX) {
      const text = 'the output has more than 50,000 calls or 512 KiB';
      throw new WaxwingError('output_too_large', text, 'store the result, and show a link to it');
    }
    for (const addition of additions) {
      const last = this.waiting.at(-1);
      if (addition.text && last?.text && last.text.length < 4096) last.text += addition.text;
      else this.waiting.push(addition);
    }
  }

  private plan(): void {
    if (this.failure) throw this.failure;
    if (this.hasEnded) {
      throw new WaxwingError('closed', 'the output has ended', 'await the work inside output()');
    }
    if (this.isDue) return;
    this.isDue = true;
    const flush = () => void (this.sending = this.sending.then(() => this.flush()));
    this.timer = setTimeout(flush, GATHER_MS);
  }

  private async flush(): Promise<void> {
    for (let more = this.isDue; more && !this.failure; ) {
      let size = 0;
      const last = this.waiting.findIndex((it) => (size += sizeOf(it)) >= SPLIT_BYTES);
      const add = this.waiting.splice(0, last < 0 ? Infinity : last + 1);
      more = this.isDue = this.waiting.length > 0;
      await this.sendNext({ add, progress: this.value });
    }
  }

  private async sendNext(content: Content): Promise<void> {
    const piece = { run: this.run, n: this.next++, ...content };
    await repeat(() => this.send(piece)).catch((error: Error) => (this.failure = error));
  }
}

/**
 * Adds a row to the element with the id `list`, or replaces the row that has the same id. Call it
 * after the commit. All parts with the topic get this HTML, so it must not depend on a user.
 */
export async function putRow(
  topic: string,
  list: string,
  row: Html,
  options: PieceOptions & { at?: 'start' | 'end' } = {},
): Promise<void> {
  checkOptions('putRow(topic, list, row, options)', options, ['at', 'namespace', 'app']);
  const { at = 'end' } = options;
  if (!isHtml(row)) {
    throw new WaxwingError('invalid', 'the row is no Html', 'write html`<li id="card-7">…</li>`');
  }
  if (at !== 'start' && at !== 'end') {
    throw new WaxwingError('invalid', 'the option at is invalid', "write 'start' or 'end'");
  }
  await senderTo(topic, options)({ list: checkId(list), html: checkSize(String(row)), at });
}

/** Removes the row with this `id` attribute from the element with the id `list`. */
export async function removeRow(
  topic: string,
  list: string,
  id: string,
  options: PieceOptions = {},
): Promise<void> {
  checkOptions('removeRow(topic, list, id, options)', options, ['namespace', 'app']);
  await senderTo(topic, options)({ list: checkId(list), remove: checkId(id) });
}

/** Enqueues a job of `routes`. If the nodes have no database, the job runs once in this process. */
export async function startWork(
  routes: Routes,
  queue: string,
  kind: string,
  payload: Json = {},
  { app, ...options }: JobOptions & AppOptions = {},
): Promise<void> {
  const namespace = (options.namespace ??= callNamespace());
  const place = { ...(namespace && { namespace }), group: String(options.group ?? '') };
  if (captures?.getStore()) return void (await routes.testJob(queue, kind, payload, place));
  try {
    await clientOf(app).enqueue(queue, kind, payload, options);
  } catch (error) {
    if (!(error instanceof WaxwingError) || error.code !== 'no_database') throw error;
    if (!hasWarned) {
      const text = 'the nodes have no database, so work runs at once in this process';
      console.warn(`waxwing: ${text}, without retries or options; set database.url to get jobs`);
    }
    hasWarned = true;
    if (runningJobs >= LOCAL_JOBS_MAX) {
      const text = `this process already runs ${LOCAL_JOBS_MAX} jobs`;
      throw new WaxwingError('busy', text, 'try again later, or set database.url to get a queue');
    }
    const job = { namespace: 'default', ...place, id: `job_local_${++localJobs}`, time: Date.now(), queue, kind };
    const stored = parseJson(toStorable(payload)) as Json;
    runningJobs += 1;
    const ended = routes.runLocalJob({ ...job, type: 'job', attempt: 1, payload: stored }, namespace);
    void ended.finally(() => (runningJobs -= 1));
  }
}

/** Collects output and rows in a test, without nodes. `startWork` waits for its job. */
export async function capturePieces(run: () => unknown): Promise<CapturedPieces> {
  if (!captures) throw new WaxwingError('invalid', 'capturePieces needs Node.js', 'test there');
  const capture: Capture = { texts: new Map(), rows: [] };
  await captures.run(capture, run);
  return { text: (topic) => capture.texts.get(topic) ?? '', rows: capture.rows };
}

function senderTo(topic: string, { namespace = callNamespace(), app }: PieceOptions = {}): Send {
  if (typeof topic !== 'string' || !topic.startsWith('lv:')) {
    const text = `the topic '${brief(String(topic))}' does not begin with lv:`;
    throw new WaxwingError('invalid', text, "use one such as 'lv:answer:7', also in the part");
  }
  const capture = captures?.getStore();
  if (capture) return (piece) => Promise.resolve(piece && record(capture, topic, piece));
  const [key, client] = [readSecret(undefined, app), clientOf(app)];
  const options = { confirm: 'cluster', namespace } as const;
  const send: Send = (value) => {
    if (!value) return client.publish(topic, '', options);
    const mend = (_: string, it: unknown) => (typeof it === 'string' ? wellFormed(it) : it);
    const piece = JSON.stringify(value, mend);
    const mac = toHex(runtime.hmacSha256(key, encode(`waxwing.piece\n${topic}\n${piece}`)));
    const event = 'list' in value ? 'waxwing:rows' : 'waxwing:output';
    return client.publish(topic, { piece, mac }, { ...options, event });
  };
  // A tenant's code may write to an output that has no namespace.
  return (value) => inNamespace(namespace, () => send(value));
}

function record({ texts, rows }: Capture, topic: string, piece: Piece): void {
  if ('list' in piece) return void rows.push({ topic, ...piece });
  const before = piece.n > 0 ? texts.get(topic) : '';
  texts.set(topic, before + piece.add.map((it) => it.text ?? it.html).join(''));
}

async function repeat(send: () => Promise<unknown>): Promise<void> {
  for (const end = Date.now() + RETRY_MS; ; ) {
    try {
      return void (await send());
    } catch (error) {
      const isFinal = !(error instanceof WaxwingError) || FINAL.test(error.code);
      if (isFinal || Date.now() > end) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

function clientOf(option?: string): Http {
  const app = findApp(option);
  const client = (app && clients.get(app)) ?? http({ app: option });
  if (app) clients.set(app, client);
  return client;
}

const sizeOf = (value: unknown) => encode(JSON.stringify(value)).length;

function checkSize(markup: string): string {
  if (sizeOf(markup) <= HTML_BYTES_MAX) return markup;
  const text = 'the HTML has more than 100 KiB';
  throw new WaxwingError('piece_too_large', text, 'send smaller elements');
}

function checkId(id: string): string {
  if (typeof id === 'string' && /^[^#\s]\S{0,254}$/.test(id)) return id;
  const hint = "pass the element's id attribute, such as 'card-7'";
  throw new WaxwingError('invalid', `'${brief(String(id))}' is no id of an element`, hint);
}
