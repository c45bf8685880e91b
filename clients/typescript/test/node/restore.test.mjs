// Tests the restoring of a session. The tests play the nodes, and so choose the order of events.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { Attachment } from '../../dist/esm/node/attachment.js';
import { Session } from '../../dist/esm/node/session.js';
import { Tracked } from '../../dist/esm/node/tracked.js';

/** Returns a session that watches a topic. Its nodes accept all requests but updates. */
async function start(t, resumed = true) {
  const [streams, sent, events] = [[], [], []];
  t.mock.method(Attachment.prototype, 'connect', async function () {
    streams.push(this);
  });
  t.mock.method(Attachment.prototype, 'hello', async () => ({ resumed, resumeToken: 'token', endpoints: [] }));
  t.mock.method(Attachment.prototype, 'bye', async () => {});
  t.mock.method(Attachment.prototype, 'send', function ({ id, ...body }) {
    sent.push(body);
    const error = body.update && { code: 'not_tracked', message: '' };
    globalThis.queueMicrotask(() => this.receive({ reply: { id, error, topics: [] } }));
  });
  const settings = { addresses: ['127.0.0.1:1'], timeout: 20, warn: assert.fail };
  const session = new Session(settings, { presence: (event) => events.push(event) });
  t.after(() => session.close());
  await session.connect();
  session.presences.watched.add('t');
  const track = async (key) => {
    const tracked = new Tracked('t', key, '', session);
    await tracked.start({});
    return tracked;
  };
  /** Ends the first stream, and returns the requests that follow. */
  const cut = async () => {
    sent.length = 0;
    streams[0].close();
    await turn();
    return sent;
  };
  return { streams, sent, events, track, cut };
}

test('held snapshot undoes no join', async (t) => {
  const { streams, events, cut } = await start(t);
  streams[0].receive({ goAway: { endpoints: [] } });
  await turn();
  streams[1].receive({ presence: 'snapshot' });
  streams.forEach((stream) => stream.receive({ presence: 'join' }));
  await cut();
  assert.deepEqual(events, ['snapshot', 'join']);
});

test('session repeats last untracks', async (t) => {
  const { track, cut } = await start(t, false);
  const clock = t.mock.method(globalThis.performance, 'now');
  for (const [key, time] of Object.entries({ early: 0, late: 4000, back: 5000, last: 6000 })) {
    clock.mock.mockImplementation(() => time);
    await (await track(key)).end();
  }
  await track('back');
  const keys = (await cut()).flatMap(({ untrack }) => untrack?.key ?? []);
  assert.deepEqual(keys, ['late', 'last']);
});

for (const resumed of [true, false]) {
  test(`watch follows track in a ${resumed ? 'resumed' : 'new'} session`, async (t) => {
    const { track, cut } = await start(t, resumed);
    await track('ann');
    assert.deepEqual((await cut()).flatMap(Object.keys), [...(resumed ? ['update'] : []), 'track', 'watch']);
  });
}

for (const resumed of [true, false]) {
  test(`only repeated track restores in a ${resumed ? 'resumed' : 'new'} session`, async (t) => {
    const { sent, track, cut } = await start(t, resumed);
    const ann = await track('ann');
    assert.ok(!sent[0].track.restores);
    await cut();
    await track('bob');
    await ann.end();
    const marks = sent.flatMap((it) => it.track ?? it.update ?? []).map(({ restores }) => Boolean(restores));
    assert.deepEqual(marks, [...(resumed ? [true] : []), true, false]);
    assert.equal(sent.at(-1).untrack.key, 'ann');
  });
}
