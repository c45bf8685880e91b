// Tests the HTTP client with real nodes.
import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { connect as connectHttp2, constants, createServer as createHttp2Server } from 'node:http2';
import { once } from 'node:events';
import { after, before, test } from 'node:test';
import { connect, http, token } from 'waxwing-client';
import { plainFetch } from '../../dist/esm/node/pinned.js';
import { startCluster, unusedAddress, until, within } from '../nodes.mjs';

let [plain, secure] = [];
before(async () => {
  plain = await startCluster({ nodes: 2 });
  secure = await startCluster({ nodes: 1, isSecure: true });
});
after(() => Promise.all([plain, secure].map((cluster) => cluster?.stop())));

/** Starts a server with this request listener. Returns its address. */
async function serve(t, listener) {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  return `http://127.0.0.1:${server.address().port}`;
}

test('published messages reach subscribers', async () => {
  const waxwing = http(...plain.http);
  const client = await connect(plain.grpc[1]);
  const events = client.subscribe(['http:café/1', 'http:2']);
  await events.ready;
  const published = await waxwing.publish('http:café/1', { a: 1 }, { event: 'größe', confirm: 'cluster' });
  assert.equal(published.subscriptions, 1);
  await waxwing.publish('http:2', 'x', { headers: { from: 'test' } });
  const results = await waxwing.publishMany([
    { topic: 'http:2', data: Buffer.from([0, 255]) },
    { topic: '', data: 'refused' },
    { topic: 'http:2', data: 'last', event: 'end' },
  ]);
  assert.deepEqual(
    results.map((it) => it.code ?? typeof it.id),
    ['string', 'topic_empty', 'string'],
  );
  const received = [];
  for await (const { event, data, headers } of events) {
    received.push([event, Buffer.from(data).toString('latin1'), headers]);
    if (event === 'end') break;
  }
  assert.deepEqual(received, [
    ['größe', '{"a":1}', {}],
    ['', 'x', { from: 'test' }],
    ['', '\0ÿ', {}],
    ['end', 'last', {}],
  ]);
  await client.close();
});

test('people are present until absent', async () => {
  const waxwing = http(plain.http[0]);
  await waxwing.present('http:who', 'ann/1', { seat: 'w' }, { id: 'phone', ttl: 60 });
  await waxwing.present('http:who', 'ann/1', 'text', { id: 'desk' });
  const [person, ...others] = await waxwing.who('http:who');
  assert.deepEqual(others, []);
  assert.deepEqual(
    [person.key, person.presences.map(({ id, meta }) => [id, meta])],
    [
      'ann/1',
      [
        ['desk', 'text'],
        ['phone', { seat: 'w' }],
      ],
    ],
  );
  assert.equal(await waxwing.count('http:who'), 1);
  await waxwing.absent('http:who', 'ann/1', { id: 'phone' });
  await waxwing.absent('http:who', 'ann/1', { id: 'desk' });
  await until('no client is left', async () => (await waxwing.count('http:who')) === 0);
});

test('history is read in parts', async () => {
  const waxwing = http(plain.http[1]);
  for (const data of ['a', Buffer.from([255]), 'c']) await waxwing.publish('history:http', data);
  const first = await waxwing.history('history:http', { limit: 2 });
  assert.deepEqual(
    [first.messages.map(({ data }) => data[0]), first.more, first.recovered],
    [[97, 255], true, true],
  );
  const rest = await waxwing.history('history:http', { since: first.position });
  assert.deepEqual([rest.messages.map(({ text }) => text), rest.more], [['c'], false]);
  await assert.rejects(waxwing.history('http:plain'), { code: 'no_history' });
});

test('time limit is shared by any number of addresses', async () => {
  const [address] = plain.http;
  // No share is a whole number of milliseconds.
  for (const timeout of [64, 63.9999, Infinity]) {
    assert.equal(await http(address, address, address, { timeout }).count('http:none'), 0);
  }
  const hanging = http(address, { timeout: 0.1, fetch: () => new Promise(() => {}) });
  await assert.rejects(hanging.count('http:none'), /no answer in time/);
});

test('any topic and event can be published', async () => {
  const client = await connect(plain.grpc[0]);
  const events = client.subscribe(['.', '..', 'http:any']);
  await events.ready;
  const cases = [
    ['.', 'dot'],
    ['..', 'dots'],
    ['http:any', 'two\nlines'],
    ['http:any', ' spaces '],
    ['http:any', 'half \ud83d', 'half \ufffd'],
  ];
  for (const [topic, event, received = event] of cases) {
    await http(plain.http[0]).publish(topic, new Uint8Array([1, 2]).buffer, { event });
    const { value } = await events[Symbol.asyncIterator]().next();
    assert.deepEqual([value.topic, value.event, [...value.data]], [topic, received, [1, 2]]);
  }
  await client.close();
});

test('answer of another program is an error', async (t) => {
  const cases = [
    [200, '<html>Please log in</html>', 'no_node', /not that of a Waxwing node/],
    [200, 'null', 'no_node', /not that of a Waxwing node/],
    [200, '{"ok":true}', 'no_node', /not that of a Waxwing node/],
    [502, '{"error":"Bad Gateway"}', '', /answers with the status 502/],
    [413, '<html>', '', /status 413 .*too large/],
  ];
  for (const [status, body, code, message] of cases) {
    const waxwing = http(await serve(t, (_, response) => response.writeHead(status).end(body)));
    await assert.rejects(waxwing.who('x'), { code, message });
    await assert.rejects(waxwing.publish('x', 'x'), { name: 'WaxwingError', message });
  }
});

test('only an answer without HTTP repeats a publish', async (t) => {
  const next = await serve(t, (_, response) => response.end('{"id":"again"}'));
  for (const [answer, expected] of [
    ['-ERR unknown command\r\n', 'again'],
    ['HTTP/1.1 200 OK\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n5\r\n{"id"\r\n', 'outcome_unknown'],
    ['HTTP/1.1 200 OK\r\nbad header\r\n\r\n', 'outcome_unknown'],
    ['HTTP/1.1 200 OK\r\ncontent-length: 1\r\n\r\n{"id":"1"}', 'outcome_unknown'],
  ]) {
    const first = await serve(t, (request) => request.resume().on('end', () => request.socket.end(answer)));
    for (const send of [fetch, plainFetch(10)]) {
      const result = await http(first, next, { fetch: send, timeout: 30 }).publish('x', 'x').catch((error) => error);
      assert.equal(result.code ?? result.id, expected, answer);
    }
  }
});

test('refused stream is repeated, unlike other resets', async (t) => {
  const server = createHttp2Server().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const session = connectHttp2(`http://127.0.0.1:${server.address().port}`);
  t.after(() => (session.destroy(), server.close()));
  for (const [reset, expected] of [['REFUSED_STREAM', 'again'], ['INTERNAL_ERROR', 'outcome_unknown']]) {
    server.once('stream', (stream) => stream.on('error', () => {}).close(constants[`NGHTTP2_${reset}`]));
    // `fetch` uses HTTP/2 only with TLS, and then fails with this cause.
    const [cause] = await once(session.request({ ':method': 'POST' }), 'error');
    let tries = 0;
    const fetch = async () => {
      if (tries++ === 0) throw new TypeError('fetch failed', { cause });
      return new globalThis.Response('{"id":"again"}');
    };
    const result = await http(plain.http[0], { fetch, timeout: 30 }).publish('x', 'x').catch((error) => error);
    assert.equal(result.code ?? result.id, expected);
  }
});

test('draining and missing nodes are skipped', async (t) => {
  const draining = await serve(t, (_, response) => {
    response.writeHead(503).end(JSON.stringify({ error: { code: 'draining', message: 'drains', hint: '' } }));
  });
  const waxwing = http(`http://${await unusedAddress()}`, draining, plain.http[0]);
  assert.ok((await waxwing.publish('http:next', 'x')).id);
  await assert.rejects(http(draining).publish('http:next', 'x'), { code: 'draining' });
});

test('publish is repeated for a limited time', async (t) => {
  let [requests, refusals, now] = [0, 2, Date.now()];
  t.mock.method(Date, 'now', () => now);
  const restarting = await serve(t, (_, response) => {
    now += 500;
    requests += 1;
    if (requests > refusals) response.end('{"id":"1"}');
    else response.writeHead(503).end(JSON.stringify({ error: { code: 'draining', message: 'drains' } }));
  });
  const waxwing = http(restarting, { timeout: 60 });
  assert.deepEqual([(await waxwing.publish('http:again', 'x')).id, requests], ['1', 3]);
  // An outage delays only the first publish.
  for (const isFirst of [true, false]) {
    [requests, refusals] = [0, Infinity];
    await assert.rejects(waxwing.publish('http:again', 'x'), { code: 'draining' });
    assert.equal(requests > 1, isFirst);
    assert.ok(requests < 10, `${requests} requests`);
  }
});

test('repeats return after 10 s or an answer', async (t) => {
  let [requests, isUp, now] = [0, false, Date.now()];
  t.mock.method(Date, 'now', () => now);
  const waxwing = http(await serve(t, (_, response) => {
    now += 1000;
    requests += 1;
    if (isUp) response.end('{"id":"1"}');
    else response.writeHead(503).end(JSON.stringify({ error: { code: 'draining', message: 'drains' } }));
  }), { timeout: 60 });
  // Each request takes a second.
  for (const [pause, answers, tries] of [[0, false, 2], [8900, false, 1], [200, false, 2], [0, true, 1], [0, false, 2]]) {
    [now, isUp, requests] = [now + pause, answers, 0];
    const isPublished = await waxwing.publish('http:again', 'x').then(() => true, () => false);
    assert.deepEqual([pause, isPublished, requests], [pause, answers, tries]);
  }
});

test('publish is repeated after a refused connection', { timeout: 60_000 }, async (t) => {
  const now = Date.now();
  t.mock.method(Date, 'now', () => now);
  const address = await unusedAddress();
  const server = createServer((_, response) => response.end('{"id":"1"}'));
  t.after(() => server.close().closeAllConnections());
  const startAfterFailure = (error) => {
    if (!server.listening) server.listen(address.split(':')[1], '127.0.0.1');
    throw error;
  };
  const waxwing = http(`http://${address}`, { timeout: 60, fetch: (...args) => fetch(...args).catch(startAfterFailure) });
  assert.equal((await waxwing.publish('http:again', 'x')).id, '1');
});

test('silent port is reported within 5 s', async (t) => {
  const silent = await serve(t, () => {});
  await Promise.all([
    assert.rejects(within(5, http(silent).who('x')), /no answer in time[^]*another program may use the port/),
    assert.rejects(within(5, http(silent).publish('x', 'x')), /may or may not[^]*another program may use the port/),
  ]);
});

test('message is never published twice', async (t) => {
  let requests = 0;
  const silent = await serve(t, (request) => {
    requests += 1;
    request.socket.destroy();
  });
  const waxwing = http(silent, silent.replace('127.0.0.1', 'localhost'));
  await assert.rejects(waxwing.publish('http:once', 'x'), { code: 'outcome_unknown' });
  assert.equal(requests, 1);
});

test('publish is repeated only if a proxy has no node', async (t) => {
  for (const [status, body, code] of [
    [503, 'No server is available to handle this request.', undefined],
    [503, 'upstream connect error or disconnect/reset before headers', 'outcome_unknown'],
    [502, '', 'outcome_unknown'],
    [504, '', 'outcome_unknown'],
  ]) {
    const proxy = await serve(t, (_, response) => response.writeHead(status).end(body));
    const published = http(proxy, plain.http[0]).publish('http:proxy', 'x');
    assert.equal(await published.then(() => undefined, (error) => error.code), code, `${status} ${body}`);
  }
});

test('error names each address, the reason and the next step', async () => {
  const [address] = plain.http;
  const {
    nodes: [{ redis }],
  } = plain;
  for (const [url, code, reason, step] of [
    [
      `http://${await unusedAddress()}`,
      'no_node',
      'connection refused',
      'start a cluster with `waxwing dev`',
    ],
    [`http://${redis}`, 'no_node', 'the port does not speak HTTP', '7402 is for HTTP'],
    [secure.http[0].replace('https', 'http'), 'no_node', 'the port does not speak HTTP', 'write https://'],
    [address.replace('http', 'https'), 'no_node', 'the port uses no TLS', 'write http://'],
    [secure.http[0], 'no_node', 'the certificate is not trusted', 'NODE_EXTRA_CA_CERTS=ca.pem'],
  ]) {
    const error = await http(url)
      .publish('http:error', 'x')
      .catch((failed) => failed);
    for (const text of [url, reason, step])
      assert.ok(error.message.includes(text), `expected ${text}:\n${error.message}`);
    assert.equal(error.code, code);
  }
  assert.throws(() => http('127.0.0.1:7402'), /write http:\/\/127.0.0.1:7402/);
});

test('nodes accept only valid tokens', async () => {
  const options = {
    issuer: 'development',
    secret: 'waxwing-development-secret-known-to-everybody',
    user: 'ann',
  };
  const headers = (key) => ({ headers: { authorization: `Bearer ${key}` } });
  const watch = (topic, key) =>
    fetch(`http://${plain.web[0]}/v1/topics/${topic}/presence/count`, headers(key));
  const good = token({ ...options, presence: 'room:*', subscribe: ['room:*'], info: { name: 'Ann' } });
  assert.equal((await watch('room:1', good)).status, 200);
  assert.equal((await watch('other', good)).status, 403);
  assert.equal((await watch('room:1', token({ ...options, expires: -60, presence: '*' }))).status, 401);
});
