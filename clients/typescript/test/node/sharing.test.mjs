// Tests which streams of a client share a connection.
import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { after, before, test } from 'node:test';
import { connect } from 'waxwing-client';
import { startCluster, until } from '../nodes.mjs';

const LIMIT = { timeout: 60_000 };

let cluster;
before(async () => {
  cluster = await startCluster({ nodes: 1 });
});
after(() => cluster?.stop());

/** Returns a function that counts the open TCP connections that begin from now on. */
function countConnections(t) {
  const sockets = [];
  const note = ({ socket }) => sockets.push(socket);
  subscribe('net.client.socket', note);
  t.after(() => unsubscribe('net.client.socket', note));
  return () => sockets.filter(({ destroyed }) => !destroyed).length;
}

async function start(t, address, count) {
  const client = await connect(address, { onWarning: assert.fail });
  t.after(() => client.close());
  await client.subscribe('news').ready;
  const services = await Promise.all(Array.from({ length: count }, (_, at) => client.serve(`echo${at}`, ({ text }) => text)));
  const echo = async () => assert.equal((await client.request('echo0', 'hi', { timeout: 30 })).text, 'hi');
  await echo();
  return { client, services, echo };
}

for (const [name, host, count, expected] of [
  ['advertised address needs one connection', '127.0.0.1', 2, 1],
  ['other address needs a connection per stream', 'localhost', 2, 4],
  ['33 streams need two connections', '127.0.0.1', 31, 2],
]) {
  test(name, LIMIT, async (t) => {
    const connections = countConnections(t);
    const { client, services, echo } = await start(t, cluster.grpc[0].replace('127.0.0.1', host), count);
    await until(() => `${expected} connections, not ${connections()}`, () => connections() === expected, 10);
    await services[1].close();
    await echo();
    await client.close();
    await until('all connections are closed', () => connections() === 0);
  });
}

test('low limits.streams refuses no service', LIMIT, async (t) => {
  const { grpc, stop } = await startCluster({ nodes: 1, flags: ['--limits-streams=2'] });
  await start(t, grpc[0], 4).then(({ client }) => client.close()).finally(stop);
});
