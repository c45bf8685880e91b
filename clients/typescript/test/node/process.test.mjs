// Tests programs that use the package: how they load it, and how they end.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { startCluster } from '../nodes.mjs';

let cluster;
before(async () => {
  cluster = await startCluster({ nodes: 1 });
});
after(() => cluster?.stop());

/** Runs a program. `signal` ends it after its first output. */
async function run(program, { type = 'module', signal } = {}) {
  const env = { ...process.env, WAXWING_NODES: cluster.grpc[0], WAXWING_URL: cluster.http[0] };
  const child = spawn(process.execPath, [`--input-type=${type}`, '-e', program], { env, timeout: 20_000 });
  const [output, errors, ended] = [text(child.stdout), text(child.stderr), once(child, 'exit')];
  if (signal) {
    await once(child.stdout, 'data');
    child.kill(signal);
  }
  const [code, ending] = await ended;
  return { output: await output, errors: await errors, code, ending };
}

const publish =
  "connect().then(async (client) => { await client.publish('t', 'x'); console.log('done'); await client.close(); })";

test('program ends after close', async () => {
  for (const [program, type] of [
    [`import { connect } from 'waxwing-client'; await ${publish};`, 'module'],
    [`const { connect } = require('waxwing-client'); ${publish};`, 'commonjs'],
  ]) {
    const { output, errors, code } = await run(program, { type });
    assert.deepEqual({ output, errors, code }, { output: 'done\n', errors: '', code: 0 }, type);
  }
});

test('Ctrl-C ends a loop without an error', async () => {
  const program = `
    import { connect } from 'waxwing-client';
    const client = await connect();
    const room = await client.join('t', 'alice');
    console.log('listeners: ' + process.listenerCount('SIGINT'));
    for await (const event of room);`;
  const { output, errors, ending } = await run(program, { signal: 'SIGINT' });
  // Without a listener, the signal ends the process at once.
  assert.deepEqual([output, errors, ending], ['listeners: 0\n', '', 'SIGINT']);
});

test('HTTP client does not load gRPC', async () => {
  const program = `
    const { http } = require('waxwing-client');
    http().publish('t', 'x').then(() => console.log(Object.keys(require.cache).filter((file) => file.includes('protobuf')).length));`;
  assert.deepEqual(await run(program, { type: 'commonjs' }).then(({ output, errors }) => [output, errors]), [
    '0\n',
    '',
  ]);
});
