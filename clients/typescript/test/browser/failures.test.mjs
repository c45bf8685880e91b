// Pages whose node fails while they send, and a page that returns after its copy has taken over.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, before, test } from 'node:test';
import WebSocket from 'ws';
import { startCluster, until, within } from '../nodes.mjs';
import { enter, page } from './pages.mjs';

let cluster;
before(async () => {
  cluster = await startCluster();
});
after(() => cluster?.stop());

function open(context, nodes, user, options) {
  const client = page(nodes.map((at) => `ws://${cluster.web[at]}`).join('+'), user, options);
  context.after(() => client.close());
  return client;
}

/** While `line.isDeaf`, the page receives nothing, not even the end of its connection. */
function stallable() {
  const line = { isDeaf: false, held: [] };
  line.transport = class extends WebSocket {
    constructor(...all) {
      super(...all);
      line.socket = this;
    }
    emit(...event) {
      return line.isDeaf ? line.held.push(() => super.emit(...event)) : super.emit(...event);
    }
  };
  line.resume = () => {
    line.isDeaf = false;
    line.held.splice(0).forEach((emit) => emit());
  };
  return line;
}

const textsUpTo = (count) => Array.from({ length: count }, (_, n) => `{"n":${n}}`);

for (const user of ['ann', undefined]) {
  test(`lost answers of ${user ?? 'a guest'} cause no duplicate`, async (context) => {
    const [topic, line] = [`history:${randomUUID()}`, stallable()];
    const room = await enter(open(context, [0, 1], user, { transport: line.transport }), topic);
    const other = await enter(open(context, [2], 'bob'), topic);
    line.isDeaf = true;
    const sends = [room.send('chat', { n: 0 }), room.send('chat', Buffer.from('{"n":1}'))];
    await until('both messages arrive', () => other.seen.messages.length === 2);
    line.held = [];
    line.resume();
    line.socket.terminate();
    await within(30, Promise.all([...sends, room.send('chat', { n: 2 })]));
    await until('the last message arrives', () => other.seen.messages.includes('{"n":2}'));
    assert.deepEqual(other.seen.messages, textsUpTo(3));
  });
}

for (const [nodeOfCopy, isCut] of [[0, true], [1, true], [0, false], [1, false]]) {
  const name = `${isCut ? 'closed' : 'silent'} socket, ${nodeOfCopy ? 'other' : 'same'} node`;
  test(`returning page leaves its copy online: ${name}`, async (context) => {
    const [topic, tab, line] = [`room:${randomUUID()}`, randomUUID(), stallable()];
    const watcher = await enter(open(context, [2], 'bob'), topic);
    const seats = () => watcher.people.flatMap(({ presences }) => presences.map(({ meta }) => meta.seat)).join();
    const shows = (seat) => until(() => `the list has ${seat}, not "${seats()}"`, () => seats().includes(seat));
    const first = open(context, [0], 'ann', { tab, transport: line.transport });
    const stalled = await enter(first, topic, { presence: { seat: 'first' } });
    await shows('first');
    line.isDeaf = true;
    // A page that answers the node's ping would keep its session.
    if (isCut) line.socket.terminate();
    else line.socket.pause();
    const copy = await enter(open(context, [nodeOfCopy], 'ann', { tab }), topic, { presence: { seat: 'copy' } });
    await shows('copy');
    const lists = [];
    watcher.onPeople(() => lists.push(seats()));

    line.resume();
    line.socket.terminate();
    await until('the first page is back', () => stalled.seen.states.length >= 3 && stalled.state === 'joined');
    await first.close();
    // This presence follows the leave from the same node.
    await enter(open(context, [0], 'eve'), topic, { presence: { seat: 'mark' } });
    await shows('mark');
    await until(() => `only the copy is listed, not "${seats()}"`, () => seats().split(',').sort().join() === 'copy,mark');
    assert.deepEqual([lists.filter((list) => !list.includes('copy')), copy.seen.states], [[], ['joined']]);
  });
}

for (const signal of ['SIGKILL', 'SIGTERM', 'SIGSTOP']) {
  test(`events arrive once and in order through ${signal}`, { timeout: 120_000 }, async (context) => {
    const [topic, [node]] = [`history:${randomUUID()}`, cluster.nodes];
    const room = await enter(open(context, [0, 1], 'ann'), topic, { self: true });
    const other = await enter(open(context, [2], 'bob'), topic);
    context.after(() => node.kill().then(() => node.start()));
    const sends = [];
    const sendMore = () => Array.from({ length: 20 }, () => sends.push(room.send('chat', { n: sends.length })));
    sendMore();
    await sends[0];
    node.process.kill(signal);
    sendMore();
    room.onState((state) => state === 'left' || sendMore());
    await until('the page has moved', () => room.seen.states.length >= 3, 60);
    await within(30, Promise.all(sends));
    const texts = textsUpTo(sends.length);
    for (const { seen } of [room, other]) {
      await until(() => `the last message arrives: ${JSON.stringify(seen)}`, () => seen.messages.includes(texts.at(-1)), 40);
      assert.deepEqual(seen.messages, texts);
    }
  });
}
