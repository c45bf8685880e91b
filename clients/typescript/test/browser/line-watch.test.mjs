// When a page gives its connection up, on a simulated device.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LineWatch } from '../../dist/esm/browser/line.js';

/** Returns the seconds of the heartbeats and of the end, during two minutes. `at` runs each second. */
function watch(context, { at = () => {}, answerAfter = Infinity, timersRun = () => true }) {
  const [seen, timers, answers] = [{ heartbeats: [], end: undefined }, new Set(), new Map()];
  let now = 0;
  context.mock.method(globalThis.performance, 'now', () => now * 1000);
  context.mock.method(globalThis, 'clearTimeout', (timer) => timers.delete(timer));
  context.mock.method(globalThis, 'setTimeout', (callback, ms) => {
    const timer = { callback, due: now + ms / 1000 };
    timers.add(timer);
    return timer;
  });
  const socket = {
    onOpen: (callback) => (socket.open = callback),
    onMessage: (callback) => (socket.receive = callback),
    encode: (frame, send) => send(frame),
    ping: (callback) => seen.heartbeats.push(now) && answers.set(now + answerAfter, callback),
    isConnected: () => seen.end === undefined,
    triggerChanError() {},
    disconnect: () => (seen.end = now),
  };
  new LineWatch(socket);
  socket.open();
  for (; now <= 120; now += 1) {
    at(now, socket);
    for (const timer of [...timers]) if (timersRun(now) && timer.due <= now && timers.delete(timer)) timer.callback();
    if (!answers.has(now)) continue;
    socket.receive({ event: 'phx_reply' });
    answers.get(now)();
  }
  context.mock.restoreAll();
  return seen;
}

const large = (bytes) => ({ topic: 'phoenix', event: 'phx_large', payload: { bytes } });
const each = (step) => Array.from({ length: Math.floor(120 / step) }, (_, at) => (at + 1) * step);

for (const [name, device, heartbeats, end] of [
  ['dead line ends after 17 s', {}, [10], 17],
  ['idle page sends a heartbeat in 10 s', { answerAfter: 0 }, each(10), undefined],
  ['any frame answers a heartbeat', { at: (now, socket) => now % 15 || socket.receive({}) }, each(15).map((it) => it - 5), undefined],
  ['busy page sends a heartbeat in 30 s', { at: (_, socket) => socket.receive({}) }, each(30), undefined],
  ['hidden tab stays connected', { answerAfter: 1, timersRun: (now) => now % 60 === 0 }, [60, 120], undefined],
  ['blocked page first reads its frames', { at: (now, socket) => now === 41 && socket.receive({}), timersRun: (now) => now <= 10 || now >= 40 }, [10, 40, 51], 58],
  ['large download gets its time', { at: (now, socket) => now || socket.receive(large(200_000)) }, [10], 25],
  ['large upload gets a minute at most', { at: (now, socket) => now || socket.encode('x'.repeat(1e6), () => {}) }, [10, 40], 60],
]) {
  test(name, (context) => assert.deepEqual(watch(context, device), { heartbeats, end }));
}
