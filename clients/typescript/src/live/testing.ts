// Sends the calls of a node to one part, in an application's tests.
import type { Json } from '../model.js';
import { accepted, answerCall, copy, toParams, type Definition } from './answers.js';
import type { LiveAnswer, LiveCall, LiveFields, LivePerson } from './model.js';

/**
 * A part in a test. Each method returns the answer that a node would receive. A refusal throws a
 * `WaxwingError` with the reason as its `code`.
 *
 *     const page = await counter.test('ann');
 *     await page.send('add');
 *     assert.match(page.html, />1</);
 */
export class TestPage<State> {
  /** The last HTML. */
  html: string;
  state: State;
  /** Set it, and call `render`, to test who is online. */
  people: LivePerson[] = [];

  /** @internal */
  constructor(
    private readonly definition: Definition,
    private readonly first: Omit<LiveCall, 'type'>,
    answer: LiveAnswer,
  ) {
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
    options: { target?: string; unused?: string[]; payload?: Json } = {},
  ): Promise<LiveAnswer> {
    const [target] = toParams(form).keys();
    return this.call({ type: 'live_event', event, form, target, ...options });
  }

  /** Submits a form. */
  submit(event: string, form: LiveFields, payload: Json = {}): Promise<LiveAnswer> {
    return this.call({ type: 'live_event', event, form, payload });
  }

  /** Follows a patch link. */
  patch(query: LiveFields): Promise<LiveAnswer> {
    return this.call({ type: 'live_url', query });
  }

  /** Renders the part again, as after a message in one of its topics. */
  render(): Promise<LiveAnswer> {
    return this.call({ type: 'live_render' });
  }

  private async call(members: Omit<LiveCall, 'name'>): Promise<LiveAnswer> {
    const present = { state: this.state, people: this.people, people_count: this.people.length };
    const call = { ...copy<LiveCall>({ ...this.first, ...present }), ...members };
    const answer = accepted(call.name, copy<LiveAnswer>(await answerCall(this.definition, call)));
    this.html = answer.html ?? this.html;
    this.state = (answer.state as State | undefined) ?? this.state;
    return answer;
  }
}
