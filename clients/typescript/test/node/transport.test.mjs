// Tests the encoding and the calls of gRPC, with the library's own encoder and a server that plays a node.
import assert from 'node:assert/strict';
import dns from 'node:dns/promises';
import { EventEmitter, once } from 'node:events';
import { constants, createServer } from 'node:http2';
import { syncBuiltinESMExports } from 'node:module';
import { createServer as createTcpServer } from 'node:net';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { loadSync } from '@grpc/proto-loader';
import { Attachment } from '../../dist/esm/node/attachment.js';
import { Nodes } from '../../dist/esm/node/nodes.js';
import { Pool } from '../../dist/esm/node/pool.js';
import { methods } from '../../dist/esm/node/proto.js';
import { Router } from '../../dist/esm/node/router.js';
import { callError, Connection } from '../../dist/esm/node/rpc.js';
import { readSettings } from '../../dist/esm/node/settings.js';
import { decoder, encode } from '../../dist/esm/node/wire.js';
import { within } from '../nodes.mjs';

const options = { includeDirs: ['../../proto'], longs: Number, enums: String };
const { Open } = loadSync('waxwing/v1/session.proto', options)['waxwing.v1.Session'];
const settings = { headers: () => ({}) };
const OK = { 'grpc-status': '0' };

function withPrefix(bytes) {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(bytes.length, 1);
  return Buffer.concat([prefix, bytes]);
}

test('proto-loader decodes encoded requests', () => {
  const publish = { topic: 'é', payload: Buffer.alloc(300, 7), headers: { a: 'b' }, confirm: 'CONFIRM_CLUSTER' };
  const requests = [
    { id: 2 ** 40, publish: { ...publish, excludeSelf: true } },
    { credit: 0 },
    { stopTaking: {} },
    { subscribe: { topics: ['a', ''], since: { a: '5m' } } },
    { untrack: { key: 'k', linger: { seconds: 3, nanos: 5 } } },
  ];
  const frame = encode(methods.open, { requests });
  assert.deepEqual(frame, withPrefix(frame.subarray(5)));
  assert.deepEqual(Open.requestDeserialize(frame.subarray(5)), { requests });
});

test('events survive each split of the stream', () => {
  const headers = JSON.parse('{"__proto__": "x", "a": ""}');
  const message = { id: 'i', seq: 2 ** 40, time: { seconds: -1, nanos: 5 }, event: '', headers, payload: Buffer.from('é') };
  const gap = { topics: ['t'], origin: '', missing: 0, reason: 'LINK', certain: true };
  const frames = [[{ batch: { topic: 't', origin: 'a', messages: [message] } }, { gap }], [], [{ gap: { ...gap, missing: undefined } }]];
  const unknownField = Buffer.from([0x12, 1, 0]);
  const stream = Buffer.concat(frames.map((events) => withPrefix(Buffer.concat([unknownField, Open.responseSerialize({ events })]))));
  const kinds = (event) => Object.fromEntries(Object.entries(event).filter(([, it]) => it));
  for (let size = 1; size <= stream.length; size += 1) {
    const [decode, read] = [decoder(methods.open), []];
    for (let at = 0; at < stream.length; at += size) read.push(...decode(stream.subarray(at, at + size)));
    assert.deepEqual(read.map(({ events }) => events.map(kinds)), frames, `chunks of ${size} bytes`);
  }
});

/** Starts a server that passes each call to `handle`. Returns its port. */
async function serve(t, handle) {
  const server = createServer().listen(0, '127.0.0.1');
  server.on('stream', (stream) => handle(stream.on('error', () => {}).resume()));
  t.after(() => server.close());
  await once(server, 'listening');
  return server.address().port;
}

function connection(t, address) {
  const opened = new Connection(address, settings);
  t.after(() => opened.close());
  return opened;
}

function answer(stream, body, trailers) {
  stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: Boolean(trailers) });
  stream.on('wantTrailers', () => stream.sendTrailers(trailers)).end(body);
}

const EMPTY = withPrefix(Buffer.alloc(0));
const REFUSAL = { 'grpc-status': '7', 'grpc-message': 'no%20%C3%A9', 'waxwing-code': 'forbidden' };

for (const [name, handle, code, message] of [
  ['refusal in the trailers', (it) => answer(it, '', REFUSAL), 'forbidden', /no é/],
  ['refusal in the headers', (it) => it.respond(REFUSAL, { endStream: true }), 'forbidden', /no é/],
  ['page of a proxy', (it) => (it.respond({ ':status': 502 }), it.end('<html>')), 'no_node', /502/],
  ['answer without trailers', (it) => answer(it, EMPTY), 'no_node', /broke/],
  ['half of an answer', (it) => answer(it, EMPTY.subarray(1), OK), 'no_node', /broke/],
  ['answer that is no gRPC', (it) => answer(it, '<html>', OK), 'no_node', /no message of gRPC/],
  ['compressed answer', (it) => answer(it, Buffer.from([1, 0, 0, 0, 0]), OK), 'no_node', /compressed/],
  ['reset', (it) => it.close(2), 'no_node', /broke/],
  ['lost connection', (it) => it.session.destroy(), 'no_node', /broke/],
]) {
  test(`${name} fails the call`, async (t) => {
    const call = connection(t, `127.0.0.1:${await serve(t, handle)}`).call('list', {}, 60_000);
    await assert.rejects(within(10, call.catch((error) => Promise.reject(callError(error)))), { code, message });
  });
}

test('call without an answer times out', async (t) => {
  const call = connection(t, `127.0.0.1:${await serve(t, () => {})}`).call('list', {}, 50);
  await assert.rejects(within(10, call), { code: 'timeout' });
});

test('call tries the next node after a timeout', async (t) => {
  const addresses = [await serve(t, () => {}), await serve(t, (it) => answer(it, EMPTY, OK))].map((it) => `127.0.0.1:${it}`);
  const nodes = new Nodes(settings, { addresses: () => addresses, connection() {} });
  t.after(() => nodes.close());
  assert.deepEqual((await within(10, nodes.call('list', {}, 2000))).entries, []);
});

test('read is repeated after a refused stream', async (t) => {
  let calls = 0;
  const port = await serve(t, (it) => ((calls += 1) < 3 ? it.close(constants.NGHTTP2_REFUSED_STREAM) : answer(it, EMPTY, OK)));
  const session = { addresses: () => [`127.0.0.1:${port}`], connection() {}, newBackoff: () => ({ pause: turn }) };
  const nodes = new Nodes({ ...settings, timeout: 60 }, session);
  t.after(() => nodes.close());
  assert.deepEqual((await within(10, nodes.repeat('list', {}))).entries, []);
});

/** Returns calls with a timeout of 10 minutes, for nodes at these ports. */
function nodesAt(t, ...ports) {
  const addresses = () => ports.map((port) => `127.0.0.1:${port}`);
  const session = { addresses, connection() {}, newBackoff: () => ({ pause: turn }) };
  const nodes = new Nodes({ ...settings, timeout: 600 }, session);
  t.after(() => ((session.isClosed = true), nodes.close()));
  return nodes;
}

const only = (headers) => (stream) => stream.respond(headers, { endStream: true });

for (const [headers, code, message] of [
  [{ ':status': 403 }, 'forbidden', /a proxy at 127.0.0.1:\d+ refuses .* HTTP status 403/],
  [{ ':status': 401 }, 'unauthenticated', /a proxy .* HTTP status 401/],
  [{ 'grpc-status': '7', 'grpc-message': 'denied' }, 'forbidden', /a proxy .* denied/],
]) {
  test(`proxy's ${JSON.stringify(headers)} ends a read`, async (t) => {
    const nodes = nodesAt(t, await serve(t, only(headers)));
    await assert.rejects(within(10, nodes.repeat('list', {})), { code, message });
    // Leases and the catch-up of history repeat their calls after this code.
    await assert.rejects(within(10, nodes.call('list', {}, 60_000)), { code: 'no_node' });
  });
}

test("silent address does not hide a proxy's refusal", async (t) => {
  const silent = createTcpServer((socket) => socket.resume()).listen(0, '127.0.0.1');
  t.after(() => silent.close());
  await once(silent, 'listening');
  const nodes = nodesAt(t, await serve(t, only({ ':status': 403 })), silent.address().port);
  await assert.rejects(within(30, nodes.repeat('list', {})), { code: 'forbidden' });
});

test("read waits for another node despite a proxy's refusal", async (t) => {
  const notReady = only({ 'grpc-status': '14', 'waxwing-code': 'not_ready' });
  let calls = 0;
  const node = await serve(t, (it) => ((calls += 1) < 3 ? notReady(it) : answer(it, EMPTY, OK)));
  const nodes = nodesAt(t, await serve(t, only({ ':status': 403 })), node);
  assert.deepEqual((await within(10, nodes.repeat('list', {}))).entries, []);
});

test('data before the headers is kept', async () => {
  const [stream, received] = [new EventEmitter(), []];
  const opened = Object.assign(new Connection('127.0.0.1:1', settings), { opened: { request: () => stream } });
  opened.stream(methods.open, (frame) => received.push(frame), assert.fail);
  stream.emit('data', EMPTY);
  stream.emit('response', { ':status': 200 });
  assert.deepEqual(received, [{ events: [] }]);
});

test('gap visits only the subscriptions of its names', () => {
  const [router, visits] = [new Router(), []];
  const names = { one: [['a', 'b'], []], other: [['c'], []], both: [['a'], ['a*']], pattern: [[], ['[x]']] };
  for (const [name, [topics, patterns]] of Object.entries(names)) {
    router.add({ topics, patterns, lose: (lost) => visits.push([name, ...lost]) });
  }
  router.gap(['a', 'b', 'ab', '[x]'], 'reconnected');
  assert.deepEqual(visits, [['one', 'a', 'b'], ['both', 'a', 'ab'], ['pattern', '[x]']]);
});

test('calls have 20 s by default', () => {
  assert.equal(readSettings(['127.0.0.1:1'], {}).timeout, 20);
});

test('call after a GOAWAY opens another connection', async (t) => {
  const sessions = new Set();
  const port = await serve(t, (stream) => {
    sessions.add(stream.session);
    stream.session.goaway();
    answer(stream, EMPTY, OK);
  });
  const opened = connection(t, `127.0.0.1:${port}`);
  for (let calls = 0; calls < 2; calls += 1) await opened.call('list', {}, 60_000);
  assert.equal(sessions.size, 2);
});

test('connection skips addresses that refuse or hang', { skip: process.platform !== 'linux' && 'needs 127.0.0.3' }, async (t) => {
  const port = await serve(t, (stream) => answer(stream, EMPTY, OK));
  const silent = createTcpServer((socket) => socket.resume()).listen(port, '127.0.0.3');
  t.after(() => silent.close());
  await once(silent, 'listening');
  const lookup = t.mock.method(dns, 'lookup', async () => [2, 3, 1].map((it) => ({ address: `127.0.0.${it}` })));
  syncBuiltinESMExports();
  t.after(() => (lookup.mock.restore(), syncBuiltinESMExports()));
  assert.deepEqual((await connection(t, `nodes.invalid:${port}`).call('list', {}, 60_000)).entries, []);
});

test('each request fails at its own deadline', async (t) => {
  const attachment = new Attachment('127.0.0.1:1', settings, new Pool(settings, () => []));
  t.after(() => attachment.close());
  const failed = [];
  const ask = (name, isRepeatable, milliseconds) =>
    attachment.ask({ credit: 1 }, isRepeatable, globalThis.performance.now() + milliseconds).catch(({ code }) => failed.push([name, code]));
  const [, ...early] = [ask('last', true, 600_000), ask('second', true, 200), ask('first', false, 10)];
  await within(10, Promise.all(early));
  await turn();
  assert.deepEqual(failed.sort(), [['first', 'outcome_unknown'], ['second', 'timeout']]);
});
