// Tests that clients follow their files of keys and certificates.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { connect, http } from 'waxwing-client';
import { Extender } from '../../dist/esm/node/extender.js';
import { startCluster, until } from '../nodes.mjs';

test('only good files replace the last ones', async (t) => {
  const secure = { nodes: 1, isSecure: true, needsCertificate: true };
  const [cluster, other] = [await startCluster(secure), await startCluster(secure)];
  const [{ ca, cert, certKey, keyFile }, warnings] = [cluster, []];
  const onWarning = (text) => text.includes('last good content') && warnings.push(text);
  const client = await connect(cluster.grpc[0], { ca, cert, certKey, keyFile, onWarning });
  t.after(() => Promise.all([client.close(), cluster.stop(), other.stop()]));
  const fetch = async (_, { headers }) => Response.json({ keys: headers.authorization });
  const web = http(cluster.http[0], { keyFile, fetch });

  await cluster.nodes[0].kill();
  for (const name of ['ca.pem', 'a.pem', 'a.key', 'app.pem', 'app.key', 'app.access', 'access.toml']) {
    copyFileSync(join(dirname(other.ca), name), join(dirname(ca), name));
  }
  await cluster.nodes[0].start();
  await client.publish('t', '');
  assert.equal(await web.count('t'), `Bearer ${readFileSync(keyFile, 'utf8').trim()}`);

  for (const file of [ca, cert, certKey, keyFile]) {
    const good = readFileSync(file);
    const damaged = ['', 'TRUSTED '].map((kind) => `-----BEGIN ${kind}CERTIFICATE-----\ntop secret`);
    for (const bad of ['', ...damaged, undefined]) {
      if (bad === undefined) rmSync(file);
      else writeFileSync(file, bad);
      for (let turn = 0; turn < 2; turn += 1) {
        client.session.current.close();
        await client.publish('t', '');
      }
      assert.doesNotMatch(warnings.join(), /top secret/);
      assert.equal(warnings.splice(0).length, 1, `${file}: ${bad}`);
    }
    writeFileSync(file, good);
  }
});

test('thread of a blocked worker follows the key', async (t) => {
  const [folder, keys] = [mkdtempSync(join(tmpdir(), 'waxwing-client-')), []];
  const keyFile = join(folder, 'key');
  const server = createServer(({ headers }, response) => response.end(String(keys.push(headers.authorization))));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  writeFileSync(keyFile, 'old');
  const endpoints = http(`http://127.0.0.1:${server.address().port}`, { keyFile }).endpoints();
  const extender = new Extender(endpoints, { queues: ['mail'], keyFile });
  t.after(() => {
    extender.close();
    server.close();
    rmSync(folder, { recursive: true });
  });
  extender.setTickets([{ id: 1, ticket: 't' }]);
  await until('the old key', () => keys.includes('Bearer old'));
  writeFileSync(keyFile, 'new');
  await until('the new key', () => keys.includes('Bearer new'));
});
