// Tests the errors of a client that can't connect, and connections with TLS and keys.
import assert from 'node:assert/strict';
import dns from 'node:dns/promises';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import net, { createServer } from 'node:net';
import { after, before, test } from 'node:test';
import { connect, http } from 'waxwing-client';
import { startCluster, unusedAddress, VECTORS, within } from '../nodes.mjs';

let [plain, secure, strict] = [];
before(async () => {
  plain = await startCluster({ nodes: 1 });
  secure = await startCluster({ nodes: 3, isSecure: true });
  strict = await startCluster({ nodes: 1, isSecure: true, needsCertificate: true });
});
after(() => Promise.all([plain, secure, strict].map((cluster) => cluster?.stop())));

/** Returns the error text of a connection that fails within 5 s after its `timeout`, if any. */
async function failure(...args) {
  const error = await within(5 + (args.at(-1)?.timeout ?? 0), connect(...args)).then(
    (client) => client.close().then(() => assert.fail('the client has connected')),
    (failed) => failed,
  );
  assert.equal(error.name, 'WaxwingError', error.stack);
  return error;
}

/** Starts a server that does not answer. Returns its address, and a function that ends it. */
async function startSilent() {
  const sockets = [];
  const server = createServer((socket) => sockets.push(socket)).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const stop = () => {
    sockets.forEach((socket) => socket.destroy());
    server.close();
  };
  return { address: `127.0.0.1:${server.address().port}`, stop };
}

test('error names each address, the reason and the next step', async (t) => {
  const silent = await startSilent();
  const unused = await unusedAddress();
  t.after(silent.stop);
  const {
    grpc: [grpc],
    http: [url],
    nodes: [{ redis }],
  } = plain;
  const [tls] = secure.grpc;
  const { ca, keyFile } = secure;
  const web = url.replace('http://', '');
  for (const [args, code, reason, step] of [
    [[unused], 'no_node', 'connection refused', 'start a cluster with `waxwing dev`'],
    [[unused, web], 'no_node', 'this is no gRPC port', '7400 is for gRPC'],
    [[redis], 'no_node', 'this is no gRPC port', '7400 is for gRPC'],
    [[silent.address, { timeout: 4 }], 'no_node', 'no answer in time', 'another program may use the port'],
    [[silent.address, { ca, timeout: 4 }], 'no_node', 'no answer in time', 'another program may use the port'],
    [[tls], 'no_node', 'the port uses TLS', 'ca: "ca.pem"'],
    [[grpc, { ca }], 'no_node', 'the port uses no TLS', 'leave out tls and ca'],
    [[tls, { tls: true }], 'no_node', 'the certificate is not trusted', 'ca: "ca.pem"'],
    [
      [strict.grpc[0], { ca: strict.ca }],
      'no_node',
      'the node refuses the TLS connection',
      'cert and certKey',
    ],
    [[tls, { ca }], 'unauthenticated', 'key', 'pass a valid key'],
    [[tls, { ca, key: 'wrong' }], 'unauthenticated', 'key', 'pass a valid key'],
    [[tls, { ca, keyFile: '/missing' }], 'invalid', "can't read the key", '/missing'],
    [[tls, { ca: '/missing' }], 'invalid', 'ca: ', '/missing'],
    [[tls, { ca: keyFile }], 'invalid', 'certificate', ''],
  ]) {
    const error = await failure(...args);
    const names = code === 'invalid' ? [] : args.filter((it) => typeof it === 'string');
    for (const text of [...names, reason, step]) {
      assert.ok(error.message.includes(text), `expected ${text}:\n${error.message}`);
    }
    assert.equal(error.code, code, error.message);
  }
});

test('closed connection suggests a restart first', async (t) => {
  // A container's published port closes connections while its node restarts.
  for (const close of ['end', 'resetAndDestroy']) {
    const server = createServer((it) => it.on('error', () => {}).once('data', () => it[close]()));
    server.listen(0, '127.0.0.1');
    t.after(() => server.close());
    await once(server, 'listening');
    const address = `127.0.0.1:${server.address().port}`;
    const ofHttp = await http(`http://${address}`).who('room').catch((error) => error);
    const ofGrpc = [await failure(address), await failure(address, { tls: true })];
    for (const { message } of [...ofGrpc, ofHttp]) {
      assert.match(message, /before the answer.*\nthe node may be restarting/);
    }
  }
});

test('slow lookup is awaited, or named in the error', async (t) => {
  const address = plain.grpc[0].replace('127.0.0.1', 'nodes.invalid');
  let answer;
  const lookup = t.mock.method(dns, 'lookup', () => new Promise((resolve) => (answer = resolve)));
  syncBuiltinESMExports();
  t.after(() => (lookup.mock.restore(), syncBuiltinESMExports()));
  const connecting = connect(address, { timeout: 600 });
  assert.match((await failure(address, { timeout: 4 })).message, /the name lookup has not finished in time/);
  answer([{ address: '127.0.0.1' }]);
  await (await within(30, connecting)).close();
});

test('client publishes and subscribes with TLS and a key', async () => {
  const { ca, keyFile } = secure;
  const client = await connect(...secure.grpc, { ca, keyFile });
  const events = client.subscribe('connect:tls');
  await events.ready;
  await client.publish('connect:tls', 'secret');
  for await (const { text } of events) {
    assert.equal(text, 'secret');
    break;
  }
  await client.track('connect:tls', 'alice');
  assert.equal((await client.who('connect:tls')).length, 1);
  await client.close();
});

test('error names the right that a key lacks', async () => {
  const rights = ['--publish', 'room:*', '--subscribe', 'room:*'];
  const key = await secure.nodes[0].run('-q', 'key', 'create', ...rights);
  const client = await connect(secure.grpc[0], { ca: secure.ca, key });
  await assert.rejects(client.join('room:1', 'alice'), /--presence 'PATTERN'/);
  await client.close();
});

test('client sends its certificate', async () => {
  const { ca, keyFile, cert, certKey } = strict;
  const client = await connect(strict.grpc[0], { ca, keyFile, cert, certKey });
  assert.ok((await client.publish('connect:certificate', 'x')).id);
  await client.close();
});

test('settings come from the environment', async () => {
  const { ca, keyFile, grpc } = secure;
  const variables = {
    WAXWING_NODES: grpc.join(),
    WAXWING_CA: ca,
    WAXWING_KEY: readFileSync(keyFile, 'utf8'),
  };
  for (const { WAXWING_KEY, ...rest } of [variables, { ...variables, WAXWING_KEY_FILE: keyFile }]) {
    const used = 'WAXWING_KEY_FILE' in rest ? rest : { ...rest, WAXWING_KEY };
    Object.assign(process.env, used);
    try {
      const client = await connect();
      assert.ok((await client.publish('connect:environment', 'x')).id);
      await client.close();
    } finally {
      Object.keys(used).forEach((name) => delete process.env[name]);
    }
  }
});

/** Sets variables, and leads connections to the default node to `local`, until the test ends. */
function surround(t, variables, local) {
  const [port, open] = [Number(local.split(':')[1]), net.connect];
  const mock = t.mock.method(net, 'connect', (to) => open(to.port === 7400 ? { ...to, port } : to));
  syncBuiltinESMExports();
  Object.assign(process.env, variables);
  t.after(() => {
    Object.keys(variables).forEach((name) => delete process.env[name]);
    mock.mock.restore();
    syncBuiltinESMExports();
  });
}

const ofCommands = () => ({ WAXWING_NODE: secure.grpc.join(), WAXWING_TLS_CA: secure.ca });

test('variables of commands replace an absent default node', async (t) => {
  surround(t, ofCommands(), await unusedAddress());
  const client = await connect({ keyFile: secure.keyFile });
  await assert.doesNotReject(client.publish('connect:commands', 'x').finally(() => client.close()));
});

test('default node stays despite variables of commands', async (t) => {
  surround(t, ofCommands(), plain.grpc[0]);
  const warnings = [];
  await (await connect({ onWarning: (text) => warnings.push(text) })).close();
  assert.match(warnings.join(), /not WAXWING_NODE.*set WAXWING_NODES/);
});

test('named nodes ignore variables of commands', async (t) => {
  const unused = await unusedAddress();
  surround(t, { ...ofCommands(), WAXWING_NODES: '' }, unused);
  const { keyFile } = secure;
  await (await connect(plain.grpc[0])).close();
  assert.match((await failure(unused, { keyFile })).message, /connection refused/);
  const app = VECTORS.value.replace(/grpc=[^,]*/, `grpc=${unused}`);
  assert.match((await failure({ app, keyFile })).message, /connection refused/);
  process.env.WAXWING_NODES = unused;
  assert.match((await failure({ keyFile })).message, /connection refused/);
});

test("gRPC's file of roots replaces a missing authority", async (t) => {
  const file = `${secure.ca}.trusted`;
  writeFileSync(file, readFileSync(secure.ca, 'utf8').replaceAll(' CERTIFICATE-', ' TRUSTED CERTIFICATE-'));
  t.after(() => delete process.env.GRPC_DEFAULT_SSL_ROOTS_FILE_PATH);
  for (const [roots, ca] of [[secure.ca], [secure.ca, ''], [file]]) {
    process.env.GRPC_DEFAULT_SSL_ROOTS_FILE_PATH = roots;
    const client = await connect(secure.grpc[0], { tls: true, ca, keyFile: secure.keyFile });
    await assert.doesNotReject(client.publish('news', 'hello').finally(() => client.close()));
  }
});

test('environment turns no check of a certificate off', async (t) => {
  process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0';
  t.after(() => delete process.env.NODE_TLS_REJECT_UNAUTHORIZED);
  const { message } = await failure(secure.grpc[0], { tls: true, keyFile: secure.keyFile });
  assert.match(message, /the certificate is not trusted/);
});
