// Pieces change a part without a render: streamed output, and single rows of a list.
//
// Invariant: an element shows either the pieces 0 to n of one run, or its rendered content.
import { LOCK } from './drafts.js';
import { IGNORED } from './fields.js';
import { emit, isJoined, on, onPhx, patchElement, privateOf, request, showError } from './page.js';
import { report, type Failure } from './report.js';

interface OutputPiece {
  run: number;
  n: number;
  add?: { text?: string; html?: string }[];
  progress?: number;
  failed?: boolean;
}

interface RowPiece {
  list: string;
  html?: string;
  at?: 'start' | 'end';
  remove?: string;
  locale?: string;
}

interface Delivery {
  part: string;
  topic: string;
  pieces: (OutputPiece | RowPiece)[];
}

interface Replay {
  pieces?: OutputPiece[];
  position?: string;
  more?: boolean;
  reason?: string;
}

/** The members of LiveView's view that start and end hooks. */
interface View {
  maybeAddNewHook(element: Element): void;
  maybeMounted(element: Element): void;
  afterElementsRemoved(elements: Element[]): void;
}

const OUTPUT = 'data-waxwing-output';
const PROGRESS = 'data-waxwing-progress';
const LENGTH_MAX = 1 << 20;
const PIECES_MAX = 50_000;
/** How often a replay may leave a hole, and the pause before the next replay. */
const TRIES = 3;
const PAUSE_MS = 1000;
/** The next step for refusals of a replay that a repeat does not mend. */
const HINTS = new Map([
  ['no_history', 'add `history` and `history_events` to the rule "lv:*" in waxwing.app.toml'],
  ['unknown_topic', 'add the topic to the `topics` of the part'],
  ['invalid_event', 'upgrade the nodes'],
]);

/** The streams of each part by their topics, and the part's last request. */
const parts = new WeakMap<Element, Map<string, Stream>>();
const requests = new WeakMap<Element, Promise<unknown>>();
/** The parts that request a render, and whether a row has arrived since the request. */
const outdated = new WeakMap<Element, boolean>();
/** The elements that show pieces, with the content that their last render had. */
const shown = new WeakMap<Element, { run: Run; topic: string; count: number; rendered: string }>();

/** The output of one attempt of the work. */
class Run {
  readonly pieces: OutputPiece[] = [];
  /** Pieces behind a hole. */
  readonly held = new Map<number, OutputPiece>();
  /** The last piece that has progress. */
  newest: OutputPiece | undefined;
  private length = 0;
  private isLost = false;

  constructor(readonly id: number) {}

  add(piece: OutputPiece): void {
    const { pieces, held } = this;
    if (Number.isFinite(piece.progress) && piece.n > (this.newest?.n ?? -1)) this.newest = piece;
    if (this.isLost || piece.n < pieces.length || held.has(piece.n)) return;
    for (const { text, html } of piece.add ?? []) this.length += (html ?? text ?? '').length;
    if (this.length > LENGTH_MAX || piece.n >= PIECES_MAX) {
      report('an output has more than 1 MiB or 50,000 pieces, so only renders show it; send less');
      return this.giveUp();
    }
    held.set(piece.n, piece);
    for (let next; (next = held.get(pieces.length)); held.delete(next.n)) pieces.push(next);
  }

  giveUp(): void {
    this.isLost = true;
    this.pieces.length = 0;
    this.held.clear();
  }
}

/** The output of one topic in one part. It lives as long as an element names the topic. */
class Stream {
  outputs: Element[] = [];
  bars: Element[] = [];
  run = new Run(-1);
  isReplaying = false;
  private isDue = false;
  private hasReported = false;
  private position = '';

  constructor(
    private readonly root: HTMLElement,
    private readonly topic: string,
  ) {}

  add(piece: OutputPiece): void {
    if (piece.run > this.run.id) this.run = new Run(piece.run);
    if (piece.run === this.run.id && Number.isInteger(piece.n)) this.run.add(piece);
  }

  show(): void {
    const { run, topic } = this;
    const progress = run.newest?.progress;
    for (const bar of progress === undefined ? [] : this.bars) {
      bar.setAttribute('value', String(progress! * Number(bar.getAttribute('max') ?? 1)));
    }
    for (const element of this.outputs) {
      const before = shown.get(element);
      if (run.pieces.length === 0) {
        if (before) element.innerHTML = before.rendered;
        shown.delete(element);
        continue;
      }
      const rendered = before?.rendered ?? element.innerHTML;
      const count = before?.run === run ? before.count : 0;
      if (count === 0) element.replaceChildren();
      for (const { text = '', html } of run.pieces.slice(count).flatMap(({ add }) => add ?? [])) {
        if (html !== undefined) element.append(parse(html));
        else if (element.lastChild instanceof Text) element.lastChild.appendData(text);
        else element.append(text);
      }
      shown.set(element, { run, topic, count: run.pieces.length, rendered });
    }
  }

  /** Reads the topic's history until no piece is missing. */
  async replay(): Promise<void> {
    this.isDue = true;
    if (this.isReplaying) return;
    this.isReplaying = true;
    for (let tries = 0; this.isUsed && (this.isDue || this.run.held.size > 0); ) {
      this.isDue = false;
      const reason = await this.read();
      const hint = HINTS.get(reason ?? '');
      if (reason && !hint) {
        this.isDue = true;
      } else if (this.run.held.size > 0) {
        this.position = '';
        if (++tries % TRIES === 0) this.run.giveUp();
      }
      this.show();
      if (reason || this.run.held.size > 0) await new Promise((end) => setTimeout(end, PAUSE_MS));
      // The render that has dropped the topic may also have removed the element by now.
      if (hint && this.isUsed && !this.hasReported) {
        this.hasReported = true;
        report(`${this.root.id} can't read the output of ${this.topic} (${reason}); ${hint}`);
      }
    }
    this.isReplaying = false;
  }

  get isUsed(): boolean {
    return this.root.isConnected && this.outputs.length + this.bars.length > 0;
  }

  /** Adds all pages of the history, or returns the reason of a failure. */
  private async read(): Promise<string | undefined> {
    const { root, topic } = this;
    for (let more = true; more && this.isUsed; ) {
      const send = () =>
        isJoined(root) ? request(root, 'replay', { topic, since: this.position }) : undefined;
      // A node serves one replay of a part at a time.
      const sent = Promise.resolve(requests.get(root)).then(send);
      requests.set(root, sent);
      const page: Replay | undefined = await sent;
      if (!page?.pieces) return page?.reason ?? 'busy';
      for (const piece of page.pieces) this.add(piece);
      this.position = page.position ?? '';
      more = page.more ?? false;
    }
    return undefined;
  }
}

export function startPieces(): void {
  on('joined', (root) => findStreams(root, true));
  on('patched', (root) => findStreams(root, false));
  on('element', keepOutput);
  onPhx<Delivery>('waxwing:pieces', ({ part, topic, pieces }) => {
    const root = document.getElementById(part);
    if (!root) return;
    const stream = parts.get(root)?.get(topic);
    for (const piece of pieces) {
      if ('list' in piece) changeRow(root, piece);
      else stream?.add(piece);
      if ('failed' in piece && piece.failed && piece.run >= (stream?.run.id ?? 0)) {
        showError({ reason: 'work_failed' });
      }
    }
    stream?.show();
    if (stream?.run.held.size && !stream.isReplaying) void stream.replay();
  });
}

function findStreams(root: HTMLElement, hasJoined: boolean): void {
  const known = parts.get(root);
  const streams = new Map<string, Stream>();
  for (const stream of known?.values() ?? []) Object.assign(stream, { outputs: [], bars: [] });
  for (const element of root.querySelectorAll(`[${OUTPUT}], [${PROGRESS}]`)) {
    const topic = element.getAttribute(OUTPUT) || element.getAttribute(PROGRESS);
    if (!topic) continue;
    const stream = streams.get(topic) ?? known?.get(topic) ?? new Stream(root, topic);
    streams.set(topic, stream);
    (element.getAttribute(OUTPUT) ? stream.outputs : stream.bars).push(element);
  }
  parts.set(root, streams);
  for (const [topic, stream] of streams) {
    stream.show();
    if (hasJoined || (!known?.has(topic) && isJoined(root))) void stream.replay();
  }
}

/** Lets a patch find no difference in the output, so a selection in the text stays. */
function keepOutput(from: Element, to: Element): void {
  const entry = shown.get(from);
  if (!entry) return;
  if (to.getAttribute(OUTPUT) !== entry.topic) return void shown.delete(from);
  entry.rendered = to.innerHTML;
  to.replaceChildren();
  for (const child of from.childNodes) to.append(child.cloneNode(true));
}

/** Requests at most one render a second, and fewer after failures. A join also renders. */
async function renderAgain(root: HTMLElement): Promise<void> {
  const isRunning = outdated.has(root);
  outdated.set(root, true);
  if (isRunning) return;
  for (let pause = PAUSE_MS; outdated.get(root) && root.isConnected; ) {
    if (isJoined(root)) {
      outdated.set(root, false);
      const event = { type: 'timer', event: 'waxwing:render', value: {} };
      const answer: Failure | undefined = await request(root, 'event', event);
      if (answer?.reason) {
        report(`${root.id} can't render a row in its locale (${answer.reason}), and tries again`);
        outdated.set(root, true);
      }
      pause = answer?.reason ? Math.min(2 * pause, 30 * PAUSE_MS) : PAUSE_MS;
    }
    await new Promise((end) => setTimeout(end, pause));
  }
  outdated.delete(root);
}

function changeRow(root: HTMLElement, piece: RowPiece): void {
  const { list: listId, html = '', at, remove, locale } = piece;
  const list = find(root, listId);
  if (!list) return;
  const isForeign = locale !== undefined && locale !== (root.dataset.waxwingLocale ?? '');
  // No render reaches an ignored list.
  if (isForeign && !list.closest(IGNORED)) return void renderAgain(root);
  const { children } = parse(html);
  const row = children.length === 1 ? children[0] : undefined;
  const id = remove ?? row?.getAttribute('id');
  if (!id) return report(`a row for #${listId} is dropped; send exactly one element, with an id`);
  const insert = at === 'start' ? 'prepend' : 'append';
  // While an element waits for its event, LiveView patches a copy, and shows that copy later.
  const copy = privateOf(list.closest(`[${LOCK}]`) ?? list)[LOCK];
  if (copy instanceof Element) {
    const [twin, rows] = [find(copy, id), row ? [row.cloneNode(true)] : []];
    if (twin) twin.replaceWith(...rows);
    else (copy.id === listId ? copy : find(copy, listId))?.[insert](...rows);
  }
  const old = find(list, id);
  // Outputs, timers and uploads search the whole part, which plain rows must not cause.
  const hasFeatures = /data-waxwing-(output|progress|event|upload)/.test(html + old?.outerHTML);
  const view = privateOf(root).view as View;
  if (old && row) {
    patchElement(old, row);
  } else if (old) {
    old.remove();
    view.afterElementsRemoved([old]);
  } else if (row) {
    list[insert](row);
    for (const element of [row, ...row.querySelectorAll('*')]) {
      emit('added', element);
      view.maybeAddNewHook(element);
      view.maybeMounted(element);
    }
  }
  if (hasFeatures) emit('patched', root);
}

function find(parent: Element, id: string): Element | null {
  return id ? parent.querySelector(`#${CSS.escape(id)}`) : null;
}

/** A template accepts any element, also a `<tr>`, and its scripts never run. */
function parse(html: string): DocumentFragment {
  return Object.assign(document.createElement('template'), { innerHTML: html }).content;
}
