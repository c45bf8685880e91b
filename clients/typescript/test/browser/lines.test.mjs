// Pages with many rooms, and pages on slow or dead lines.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import { after, before, describe, test } from 'node:test';
import WebSocket from 'ws';
import { startCluster, until } from '../nodes.mjs';
import { startLine } from './line.mjs';
import { enter, page, publish, tokenOf } from './pages.mjs';

let cluster;
before(async () => {
  cluster = await startCluster({ nodes: 1 });
});
after(() => cluster?.stop());

/** A page behind a line of its own. `seen` has its connections, its frames and the node's pings. */
async function open(context, options = {}, address = cluster.web[0]) {
  const line = await startLine(address);
  const seen = { connections: 0, sent: [], pings: 0 };
  class Observed extends WebSocket {
    constructor(...all) {
      super(...all);
      seen.connections += 1;
      this.on('ping', () => (seen.pings += 1));
    }
    send(frame) {
      seen.sent.push({ frame: JSON.parse(frame), at: performance.now() });
      super.send(frame);
    }
  }
  const client = page(line.address, 'ann', { transport: Observed, ...options });
  context.after(() => client.close().then(line.stop));
  const sent = (name) => seen.sent.filter(({ frame }) => frame[3] === name);
  return { client, line, seen, sent };
}

const joinMany = (client) => Array.from({ length: 300 }, (_, at) => client.join(`pump:${at}`, { watch: 'none' }));
const allJoined = (rooms) => until('all rooms are joined', () => rooms.every(({ state }) => state === 'joined'), 60);
const tokensIn = ({ sent }) => sent.map(({ frame }) => frame[4].access_token).filter((it) => typeof it === 'string');

describe('rooms and lines', { concurrency: true }, () => {
  test('300 rooms send each token once', async (context) => {
    let calls = 0;
    const token = () => tokenOf('ann', (calls += 1) === 1 ? 15 : 3600);
    const { client, seen } = await open(context, { token });
    const rooms = joinMany(client);
    await allJoined(rooms);
    await until('the page has renewed its token', () => new Set(tokensIn(seen)).size === 2, 60);
    await rooms.at(-1).send('typing', {});
    assert.deepEqual([tokensIn(seen).length, client.problems], [2, []]);
  });

  test('expired token is refused for all rooms alike', async (context) => {
    let calls = 0;
    const { client } = await open(context, { token: () => tokenOf('ann', (calls += 1) === 1 ? -10 : 3600) });
    await allJoined(joinMany(client));
    assert.deepEqual([calls, client.problems], [2, []]);
  });

  test('token follows a join that was dropped', async (context) => {
    const { client } = await open(context);
    client.join('first').leave();
    await enter(client, 'second');
    assert.deepEqual(client.problems, []);
  });

  test('refused joins back off', async (context) => {
    const small = await startCluster({ nodes: 1, flags: ['--limits-web-channels', '1'] });
    const { client, sent } = await open(context, {}, small.web[0]);
    context.after(() => small.stop());
    await enter(client, 'first');
    const topics = Array.from({ length: 10 }, (_, at) => client.join(`pump:${at}`).topic);
    const joinsOf = (topic) => sent('phx_join').filter(({ frame }) => frame[2] === topic);
    await until('each room has joined five times', () => topics.every((it) => joinsOf(it).length >= 5), 90);
    // The usual pause is 10 s, and the node delays a refusal by up to 4 s.
    const pauses = topics.map(joinsOf).map((joins) => joins[4].at - joins[3].at);
    assert.ok(Math.max(...pauses) > 14_500, String(pauses));
  });

  test('pattern gets one warning', async (context) => {
    const warn = context.mock.method(console, 'warn', () => {});
    const { client } = await open(context);
    for (const topic of ['pump:*', 'pump:*', 'pump:7']) await enter(client, topic);
    assert.deepEqual(warn.mock.calls.map((call) => /pump:\*: pages have no patterns/.test(call.arguments[0])), [true]);
  });

  test('dead line is replaced', async (context) => {
    const { client, line, seen } = await open(context);
    const room = await enter(client, randomUUID());
    line.kill();
    // phoenix.js would need a minute.
    await until('the room is joined again', () => seen.connections === 2 && room.state === 'joined', 45);
  });

  test('slow large message keeps its connection', async (context) => {
    const { client, line, seen } = await open(context);
    const room = await enter(client, randomUUID());
    line.bytesPerSecond = 20_000;
    await publish(cluster, room.topic, JSON.stringify({ text: 'x'.repeat(450_000) }));
    await until('the message arrives', () => room.seen.messages.length === 1, 60);
    assert.equal(seen.connections, 1);
  });

  test('idle page has only its heartbeats', async (context) => {
    const { client, seen, sent } = await open(context);
    await enter(client, randomUUID());
    await until('the page has sent three heartbeats', () => sent('heartbeat').length >= 3, 60);
    const [first, , third] = sent('heartbeat');
    assert.deepEqual([third.at - first.at >= 20_000, seen.pings], [true, 0]);
  });
});
