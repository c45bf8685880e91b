// Sends the calls of a node to one part, in an application's tests.
import { WaxwingError } from '../errors.js';
import type { Json } from '../model.js';
import { answerCall, type Definition } from './answers.js';
import { joinState, splitState } from './component.js';
import { isKept, NAVIGATE, pushesOf } from './events.js';
import { findTimer } from './markup.js';
import type { LiveAnswer, LiveCall, LiveFields, LivePerson, UploadStorage } from './model.js';
import { receiveUpload } from './upload-route.js';
import { FIELD_PREFIX, limitsOf, ticketOf, type Uploads } from './uploads.js';
import { accepted, copy, toParams, type Values } from './values.js';

/**
 * A part in a test. Each method returns the answer that a node would receive. A refusal throws a
 * `WaxwingError` with the reason as its `code`. A component's event has its path, as in
 * `Editor:7/save`, or without an id `Picker/choose`.
 *
 *     const page = await counter.test('ann');
 *     await page.send('add');
 *     assert.match(page.html, />1</);
 */
export class TestPage<State> {
  /** The last HTML. */
  html: string;
  state: State;
  /** The state that differs from the default, for each component: `{ 'Editor:7': { … } }`. */
  components: Record<string, Record<string, Json>> = {};
  /** The query of the address. It follows `patch`, and events receive it. */
  query: URLSearchParams;
  /** The addresses of all calls of `navigate`. */
  navigations: string[] = [];
  /** The topic that lists the user as online. */
  track: string | null;
  /** Set it, and call `render`, to test who is online. A new `track` clears it. */
  people: LivePerson[] = [];
  /** The texts of all calls of `flash`. */
  flashes: string[] = [];
  /** Whether the last answer has kept the form. */
  kept = false;
  /** Whether the last answer has replaced the entry in the browser's history. */
  replaced = false;
  private readonly uploads: Uploads = { secret: 'test', storage: memoryStorage() };

  /** @internal */
  constructor(
    private readonly definition: Definition,
    private readonly first: Omit<LiveCall, 'type'>,
    answer: LiveAnswer,
    query: LiveFields = '',
  ) {
    this.query = toParams(query);
    this.track = answer.track ?? null;
    this.html = answer.html ?? '';
    this.state = first.state as State;
  }

  /** Sends a click, a key or the event of a hook. The attributes `phx-value-*` are texts. */
  send(event: string, payload: Json = {}): Promise<LiveAnswer> {
    return this.call({ type: 'live_event', event, payload });
  }

  /** Changes a field of a form: `target`, by default the first. */
  change(
    event: string,
    form: LiveFields,
    options: { target?: string; used?: string[]; unused?: string[]; payload?: Json } = {},
  ): Promise<LiveAnswer> {
    const [target] = toParams(form).keys();
    return this.call({ type: 'live_event', event, form, target, ...options });
  }

  /** Submits a form. A `File` among the fields passes the checks of `uploadHandler`, and stays in memory. */
  async submit(event: string, form: LiveFields, payload: Json = {}): Promise<LiveAnswer> {
    const fields = toParams(form);
    for (const [field, values] of typeof form === 'string' ? [] : Object.entries(form)) {
      for (const file of [values].flat()) {
        if (file instanceof Blob) fields.append(FIELD_PREFIX + field, await this.upload(field, file));
      }
    }
    return this.call({ type: 'live_event', event, form: fields, payload });
  }

  /** Sends the event of the timer with this id. A missing or invalid timer throws `invalid_timer`. */
  async tick(id: string): Promise<LiveAnswer> {
    return this.call({ type: 'live_event', ...findTimer(this.html, id) });
  }

  /** Follows a patch link. */
  patch(query: LiveFields): Promise<LiveAnswer> {
    return this.call({ type: 'live_url', query });
  }

  /** Renders the part again, as after a message in one of its topics. */
  render(): Promise<LiveAnswer> {
    return this.call({ type: 'live_render' });
  }

  private async upload(field: string, file: Blob & { name?: string }): Promise<string> {
    const limits = limitsOf(this.first.name, this.definition.uploads);
    const headers: Record<string, string> = {
      'x-upload-ticket': ticketOf(this.uploads.secret, this.first, limits),
      'x-upload-type': file.type,
      'content-length': String(file.size),
    };
    const query = toParams({ field, name: file.name });
    const bytes = new Uint8Array(await file.arrayBuffer());
    const { body } = await receiveUpload(this.uploads, query, (it) => headers[it]!, [bytes]);
    if ('reference' in body) return body.reference;
    const hint = Object.hasOwn(limits, field) ? body.message : 'add the field to `uploads`';
    throw new WaxwingError(body.reason, `the upload '${field}' is refused: ${body.reason}`, hint);
  }

  private async call(members: Omit<LiveCall, 'name'>): Promise<LiveAnswer> {
    const state = joinState(this.state as Values, this.components);
    const present = { state, people: this.people, people_count: this.people.length, track: this.track ?? undefined };
    const query = toParams(members.query ?? this.query);
    const call = { ...copy<LiveCall>({ ...this.first, ...present }), ...members, query, may_skip_render: true };
    const result = await answerCall(this.definition, call, { uploads: () => this.uploads });
    const answer = accepted(call.name, copy<LiveAnswer>(result));
    this.flashes.push(...pushesOf(answer, 'waxwing:flash').map((it) => (it as { text: string }).text));
    this.kept = isKept(answer);
    const navigations = pushesOf(answer, NAVIGATE) as { to: string; replace: boolean }[];
    this.navigations.push(...navigations.map(({ to }) => to));
    this.replaced = answer.replace === true || navigations.some(({ replace }) => replace);
    this.query = toParams(answer.url ?? query);
    this.html = answer.html ?? this.html;
    if (answer.state) [this.state, this.components] = splitState(answer.state) as [State, typeof this.components];
    const { track = this.track } = answer;
    if (track !== this.track) [this.track, this.people] = [track, []];
    return answer;
  }
}

function memoryStorage(): UploadStorage {
  const files = new Map<string, Blob>();
  return {
    async put(key, chunks) {
      const all = [];
      for await (const chunk of chunks) all.push(new Uint8Array(chunk));
      files.set(key, new Blob(all));
    },
    get: async (key) => new Uint8Array(await files.get(key)!.arrayBuffer()),
    delete: (key) => Promise.resolve(files.delete(key)),
    list: (prefix) => Promise.resolve([...files.keys()].filter((key) => key.startsWith(prefix))),
  };
}
