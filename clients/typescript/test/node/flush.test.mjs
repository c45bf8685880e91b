// Tests the reports of publishes without confirmation, over a line that swallows bytes and breaks.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createConnection, createServer } from 'node:net';
import { after, before, test } from 'node:test';
import { connect } from 'waxwing-client';
import { startCluster, until } from '../nodes.mjs';

const NONE = { confirm: 'none' };

let cluster;
before(async () => {
  cluster = await startCluster({ nodes: 1 });
});
after(() => cluster?.stop());

async function behindLine(t) {
  const [[host, port], sockets] = [cluster.grpc[0].split(':'), []];
  const line = { isFrozen: false, swallowed: '', reports: [], warnings: [] };
  line.cut = () => {
    sockets.splice(0).forEach((socket) => socket.destroy());
    line.isFrozen = false;
  };
  const server = createServer((near) => {
    const far = createConnection(port, host);
    for (const [from, to] of [[near, far], [far, near]]) {
      sockets.push(from.on('error', () => {}));
      from.on('data', (data) => (line.isFrozen ? (line.swallowed += data) : to.write(data)));
    }
  }).listen(0, host);
  await once(server, 'listening');
  const client = await connect(`${host}:${server.address().port}`, {
    onWarning: (text) => line.warnings.push(text),
    onUnconfirmed: (count) => {
      line.reports.push(count);
      throw new Error('a fault of the application');
    },
  });
  t.after(async () => {
    await client.close();
    line.cut();
    server.close();
  });
  return [client, line];
}

for (const running of [0, 2]) {
  test(`loss fails ${running ? 'the running flushes and the next one' : 'the next flush'}`, async (t) => {
    const [client, line] = await behindLine(t);
    const fails = () => assert.rejects(client.flush(), { code: 'outcome_unknown' });
    await Promise.all([client.publish('t', 'kept', NONE), client.flush()]);
    line.isFrozen = true;
    for (const number of [1, 2, 3]) void client.publish('t', number, NONE);
    const flushes = Array.from({ length: running }, fails);
    // The client refuses this itself, which confirms nothing.
    await assert.rejects(client.publish('t', new Uint8Array(20 << 20)), { code: 'payload_too_large' });
    line.cut();
    await until('a report', () => line.reports.length > 0);
    await Promise.all(flushes);
    await fails(); // No flush has followed the last publish yet.
    await Promise.all([client.publish('t', 'kept', NONE), client.flush()]);
    await client.close();
    assert.deepEqual([line.reports, line.warnings.join().match(/up to \d+ messages/g)], [[3], ['up to 3 messages']]);
    await assert.rejects(client.flush(), { code: 'closed' });
  });
}

test('quiet client confirms its last publish', async (t) => {
  const [client] = await behindLine(t);
  await client.publish('t', '', NONE);
  await until('a confirmation', () => client.session.current.unconfirmed === 0);
});

test('messages to a superseded stream are reported', async (t) => {
  const [client, line] = await behindLine(t);
  await client.publish('t', '', NONE);
  client.session.current.receive({ reply: { id: 0, error: { code: 'superseded' }, topics: [] } });
  await client.publish('t', '');
  await client.close();
  assert.deepEqual(line.reports, [1]);
});

test('lost reply is reported', async (t) => {
  const [client, line] = await behindLine(t);
  await client.serve('ask', () => {
    line.isFrozen = true;
    return 'lost';
  });
  const request = assert.rejects(client.request('ask', '', { timeout: 60 }));
  await until('the reply is sent', () => line.swallowed.includes('lost'));
  line.cut();
  await request;
  assert.deepEqual(line.reports, [1]);
});

test('refusals fail one flush, with few warnings', async (t) => {
  const [client, { warnings }] = await behindLine(t);
  for (let number = 0; number < 100; number += 1) await client.publish('', '', NONE);
  const { code } = await client.publish('', '').catch((error) => error);
  assert.ok(warnings.length > 0 && warnings.length < 10, `${warnings.length} warnings`);
  await assert.rejects(client.flush(), { code });
  await client.flush();
});
