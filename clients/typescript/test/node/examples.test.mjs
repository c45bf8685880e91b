// Runs the programs in `examples/node`, as a newcomer does.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { startCluster, unusedAddress } from '../nodes.mjs';

const FOLDER = fileURLToPath(new URL('../../../../examples/node/', import.meta.url));
const LINK = `${FOLDER}node_modules/waxwing-client`;

let cluster;
before(async () => {
  // As `npm install` does, but without building the package again.
  mkdirSync(`${FOLDER}node_modules`, { recursive: true });
  if (!existsSync(LINK)) symlinkSync(fileURLToPath(new URL('../../', import.meta.url)), LINK);
  cluster = await startCluster({ nodes: 2 });
});
after(() => cluster?.stop());

/** Runs an example. */
const start = (t, name, ...args) => run(t, `${FOLDER}${name}.js`, ...args);

/** Runs Node.js. `next` returns the next line that it prints. */
function run(t, ...args) {
  const child = spawn(process.execPath, args);
  t.after(() => child.kill('SIGKILL'));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const errors = text(child.stderr);
  const interrupt = async () => {
    child.kill('SIGINT');
    await once(child, 'exit');
    assert.equal(await errors, '');
  };
  return { child, errors, interrupt, next: async () => (await lines.next()).value };
}

test('two people chat', async (t) => {
  const [ann, bob] = cluster.grpc.map((address, at) =>
    start(t, 'chat', ['ann', 'bob'][at], 'room:1', address),
  );
  for (const { next } of [ann, bob]) assert.equal(await next(), '* you are in room:1');
  bob.child.stdin.write('hello\n');
  for (const { next } of [ann, bob]) assert.equal(await next(), 'bob: hello');
  await ann.interrupt();
  bob.child.stdin.end();
  assert.deepEqual(await once(bob.child, 'exit'), [0, null]);
});

test('room shows who comes and goes', async (t) => {
  const ann = start(t, 'room', 'ann', 'room:2', cluster.grpc[0]);
  assert.equal(await ann.next(), '+ ann');
  const bob = start(t, 'room', 'bob', 'room:2', cluster.grpc[1]);
  assert.deepEqual([await bob.next(), await bob.next()], ['+ ann', '+ bob']);
  assert.equal(await ann.next(), '+ bob');
  await bob.interrupt();
  assert.equal(await ann.next(), '- bob');
});

test('Ctrl-C in the program of the documentation ends the presence at once', { timeout: 60_000 }, async (t) => {
  const page = readFileSync(new URL('../../../../docs/clients.md', import.meta.url), 'utf8');
  const [, program] = page.match(/Save this as `app.mjs`:\n\n```js\n(.*?)^```$/ms);
  // A presence that lingers outlasts the test.
  const here = program.replace('connect()', `connect('${cluster.grpc[0]}', { linger: 600 })`);
  const bob = start(t, 'room', 'bob', 'room:1', cluster.grpc[1]);
  assert.equal(await bob.next(), '+ bob');
  const alice = run(t, '--input-type=module', '-e', here);
  assert.equal(await bob.next(), '+ alice');
  assert.match(await alice.next(), /^here: .*'alice'/);
  assert.equal(await alice.next(), 'hello');
  await alice.interrupt();
  assert.equal(alice.child.exitCode, 0);
  let line = '';
  while (line !== undefined && line !== '- alice') line = await bob.next();
  assert.equal(line, '- alice');
});

test('second process leads when the first one ends', async (t) => {
  const fence = async ({ next }) =>
    Number((await next()).match(/^running the job with the fencing token (\d+)$/)[1]);
  const first = start(t, 'leader', 'job', '0.1', cluster.grpc[0]);
  const token = await fence(first);
  const second = start(t, 'leader', 'job', '0.1', cluster.grpc[1]);
  assert.equal(await fence(first), token);
  await first.interrupt();
  assert.ok((await fence(second)) > token);
});

test('examples explain a missing node', async (t) => {
  const { child, errors } = start(t, 'chat', 'ann', 'room:1', await unusedAddress());
  assert.deepEqual(await once(child, 'exit'), [1, null]);
  assert.match(
    await errors,
    /^no Waxwing node answers:\n.*: connection refused\nstart a cluster with `waxwing dev`/,
  );
});
