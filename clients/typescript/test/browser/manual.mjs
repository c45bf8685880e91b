// Runs the code and the commands of the manual in an empty folder.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { PORTS_PER_NODE, freePorts, run, until } from '../../../../scripts/checks/nodes.mjs';

export const REPOSITORY = fileURLToPath(new URL('../../../../', import.meta.url));
const PROGRAMS = {
  waxwing: resolve(process.env.WAXWING_BIN ?? join(REPOSITORY, 'target/debug/waxwing')),
  python: process.env.PYTHON ?? 'python3',
  node: process.execPath,
  php: 'php',
};

const hasDjango = await run(PROGRAMS.python, ['-c', 'import django, waxwing_client']).then(() => true, () => false);
export const noDjango = !hasDjango && !process.env.CI && 'set PYTHON to a Python with django and waxwing-client';

export const read = (path) => readFileSync(join(REPOSITORY, path), 'utf8');

/** The code blocks of a page in one language. */
export function blocks(page, language) {
  const block = new RegExp(`^ *\`\`\`${language}\n(.*?)^ *\`\`\`$`, 'gms');
  return [...read(page).matchAll(block)].map(([, code]) => code);
}

/** Creates an empty folder. `start` runs a command of the manual there, until the test ends. */
export function emptyFolder(context) {
  const parent = mkdtempSync(join(tmpdir(), 'waxwing-first-app-'));
  const folder = join(parent, 'first-app');
  mkdirSync(folder);
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('WAXWING')));
  const ends = [];
  context.after(async () => {
    await Promise.all(ends.map((end) => end()));
    rmSync(parent, { recursive: true });
  });
  function start(command, variables = {}) {
    const [program, ...args] = command.split(' ');
    const child = spawn(PROGRAMS[program], args, { cwd: folder, env: { ...env, ...variables } });
    const closed = once(child, 'close');
    const end = () => {
      child.kill();
      return closed;
    };
    const type = (text) => child.stdin.write(`${text}\n`);
    const started = { output: '', stdout: '', type, closed, end };
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (started.output += data));
    child.stdout.on('data', (data) => (started.stdout += data));
    ends.push(end);
    return started;
  }
  const edit = (name, change) => writeFileSync(join(folder, name), change(readFileSync(join(folder, name), 'utf8')));
  return { folder, start, edit };
}

/** Runs `waxwing init` and `waxwing dev` on free ports. `port` is that of the backend. */
export async function startDev({ start, edit }, initCommand, devCommand) {
  const base = await freePorts(3 * PORTS_PER_NODE + 1);
  const port = base + 3 * PORTS_PER_NODE;
  const init = start(initCommand);
  assert.equal((await init.closed)[0], 0, init.output);
  edit('.env', (text) => text.replace(':8000', `:${port}`).replace(/:(74\d\d)\b/g, (_, old) => `:${base + (old - 7400)}`));
  const dev = start(`${devCommand} --base-port ${base}`);
  await until(() => `the nodes are ready:\n${dev.output}`, () => dev.output.includes('status page:'), 90);
  return { dev, port };
}

/** Installs Express and the client as links to the packages of the tests. */
export function linkPackages(folder) {
  mkdirSync(join(folder, 'node_modules'));
  for (const [name, path] of [['waxwing-client', '.'], ['express', 'node_modules/express']])
    symlinkSync(join(REPOSITORY, 'clients/typescript', path), join(folder, 'node_modules', name));
}
