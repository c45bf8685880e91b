// Tests workers in processes of their own, whose jobs block, hang, leak, fork and crash.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import pg from 'pg';
import { http } from 'waxwing-client';
import { startApp, startPostgres, until } from '../nodes.mjs';

const folder = mkdtempSync(join(tmpdir(), 'waxwing-supervisor-'));
let database, cluster, waxwing;
let count = 0;
before(async () => {
  database = await startPostgres();
  const file = '[[app]]\nname = "shop"\nnamespaces = ["default", "acme"]';
  cluster = await startApp(file, { flags: [`--database-url=${database.url}`] });
  waxwing = http({ app: cluster.variable, timeout: 60 });
});
after(async () => {
  await cluster?.stop();
  await database?.stop();
  rmSync(folder, { recursive: true });
});

/** Enqueues jobs with one attempt, and starts a worker. `open` ends the jobs that wait or block. */
async function start(t, kinds, options, { flags = '', namespace = 'default', wrapper } = {}) {
  const [queue, ids, lines] = [`q${++count}`, [], []];
  const gate = join(folder, queue);
  await database.waxwing(`queue set ${queue} --pull --attempts 1 --namespace ${namespace} ${flags}`.trim());
  for (const kind of kinds) ids.push(await waxwing.enqueue(queue, kind, gate, { namespace }));
  const file = fileURLToPath(new URL('supervised.mjs', import.meta.url));
  const all = JSON.stringify({ queues: [queue], processes: 1, grace: 0, ...options });
  const env = { ...process.env, WAXWING_APP: cluster.variable, pm2_env: JSON.stringify({ pm_exec_path: file }) };
  const child = spawn(process.execPath, [wrapper ?? file, all], { env });
  t.after(() => child.kill('SIGKILL'));
  for (const input of [child.stdout, child.stderr]) createInterface({ input }).on('line', (it) => lines.push(it));
  let isClosed = false;
  child.on('close', () => (isClosed = true));
  return {
    child, queue, ids, lines,
    open: () => writeFileSync(gate, ''),
    starts: (kind) => lines.filter((it) => it === kind).length,
    // All descendants share the worker's output.
    closed: () => until('all processes end', () => isClosed),
  };
}

async function ended(id, options) {
  await until(`job ${id} ends`, async () => /done|failed/.test((await waxwing.job(id, options)).status));
  return waxwing.job(id, options);
}

for (const [kind, options, error] of [['crash', {}, /exit code 3/], ['leak', { memoryMax: 180 }, /memoryMax/]]) {
  test(`${kind} costs its neighbour no attempt`, async (t) => {
    const { ids, open } = await start(t, ['wait', kind], options);
    assert.match((await ended(ids[1])).error, error);
    open();
    const { status, attempt } = await ended(ids[0]);
    assert.deepEqual([status, attempt], ['done', 1]);
  });
}

test('jobs behind a blocked child run once', async (t) => {
  const { child, ids, open, starts, closed } = await start(t, ['block', 'mail', 'mail']);
  for (const id of ids.slice(1)) await ended(id);
  open();
  assert.equal((await ended(ids[0])).status, 'done');
  child.kill();
  await closed();
  assert.deepEqual([starts('block'), starts('mail'), child.exitCode], [1, 2, 0]);
});

for (const cause of ['timeout', 'cancel', 'SIGKILL']) {
  test(`${cause} ends a blocked job's processes`, async (t) => {
    const options = { concurrency: 1, timeout: cause === 'timeout' ? 2 : 0 };
    const { child, ids, starts, closed } = await start(t, ['fork', 'mail'], options);
    await until('the job forks', () => starts('forked'));
    if (cause === 'cancel') await database.waxwing(`job cancel ${ids[0]}`);
    if (cause === 'timeout') assert.match((await ended(ids[0])).error, /timeout of 2 s/);
    if (cause !== 'SIGKILL') await ended(ids[1]);
    child.kill('SIGKILL');
    await closed();
  });
}

test('cancelled job is killed after its healthy neighbour', async (t) => {
  const { ids, lines, open, starts } = await start(t, ['hang', 'wait'], {});
  await until('both jobs start', () => starts('hang') && starts('wait'));
  await database.waxwing(`job cancel ${ids[0]}`);
  await until('the child is retired', () => /replaces its process/.test(lines));
  await ended(await waxwing.enqueue((await waxwing.job(ids[1])).queue, 'mail'));
  open();
  await until('the child is killed', () => /does not end.*its jobs/.test(lines));
  assert.deepEqual([(await ended(ids[1])).status, starts('wait')], ['done', 1]);
});

test("children start under PM2's cluster mode", async (t) => {
  // These are the steps of PM2's wrapper that concern a supervisor.
  const wrapper = join(folder, 'ProcessContainer.js');
  writeFileSync(wrapper, `
    Object.assign(process.env, JSON.parse(process.env.pm2_env));
    delete process.env.pm2_env;
    process.stdout.write = (text) => require('node:fs').writeSync(1, 'logged ' + text);
    import(process.env.pm_exec_path);`);
  const { ids, starts } = await start(t, ['mail'], {}, { wrapper });
  assert.equal((await ended(ids[0])).status, 'done');
  await until('the log has the output', () => starts('logged mail'));
});

test('unstorable result repeats no job', async (t) => {
  const { ids } = await start(t, ['deep', 'binary', 'mail'], {});
  for (const id of ids) assert.equal((await ended(id)).status, 'done');
});

test('child that cannot start ends the worker', async (t) => {
  const { child, lines, closed } = await start(t, [], { memoryMax: 1 });
  await closed();
  assert.match(`${child.exitCode} ${lines}`, /^1 .*can't start.*memoryMax/);
});

test('blocked worker without children keeps its tickets', async (t) => {
  const { queue, ids, open, starts } = await start(t, ['block'], { processes: 0 }, { flags: '--timeout 5s' });
  await until('the job blocks', () => starts('block'));
  ids.push(await waxwing.enqueue(queue, 'mail'));
  const clock = await waxwing.enqueue(queue, 'mail', {}, { after: 8 });
  await until('a ticket would have expired', async () => (await waxwing.job(clock)).status !== 'scheduled');
  open();
  for (const id of [...ids, clock]) assert.equal((await ended(id)).status, 'done');
  assert.deepEqual([starts('block'), starts('mail')], [1, 2]);
});

test('hung job without children frees its slot', async (t) => {
  const { ids } = await start(t, ['hang', 'mail'], { processes: 0, concurrency: 1, timeout: 0.1 });
  assert.equal((await ended(ids[1])).status, 'done');
});

test('known kinds leave records in their namespace', async (t) => {
  const tenant = { namespace: 'acme' };
  const { child, ids } = await start(t, ['unknown', 'fail', 'follow'], {}, tenant);
  assert.match((await ended(ids[1], tenant)).errors[0].traceback, /outer.*supervised\.mjs.*Caused by: Error: inner/s);
  const { uid, result, worker } = await ended((await ended(ids[2], tenant)).result, tenant);
  assert.deepEqual([result, worker.split(':').at(-1)], [{ uid }, `${child.pid}`]);
  assert.equal((await waxwing.job(ids[0], tenant)).status, 'ready');
});

test('job keeps the digits of a 64-bit id', async (t) => {
  const { queue } = await start(t, []);
  const id = await waxwing.enqueue(queue, 'next', JSON.rawJSON(`${2n ** 60n + 1n}`));
  await until('the job ends', async () => /done|failed/.test((await waxwing.job(id)).status));
  assert.equal((await waxwing.job(id)).result, 2n ** 60n + 2n);
});

test('payload that JSON cannot hold fails alone', async (t) => {
  const { queue } = await start(t, []);
  const payload = `${'['.repeat(5000)}${2n ** 60n}${']'.repeat(5000)}`;
  const pool = new pg.Pool({ connectionString: database.url });
  const { rows: [{ id }] } = await pool.query("SELECT waxwing.enqueue($1, 'mail', $2) AS id", [queue, payload]);
  await pool.end();
  await until('the job fails', async () => /JSON can't hold/.test((await waxwing.job(id)).error), 20);
});
