// Follows docs/first-app.md from an empty folder, with its files and commands. Only the ports differ,
// and the packages are those of the tests. scripts/packages/install-test.sh checks their installation.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { PORTS_PER_NODE, freePorts, run, until } from '../../../../scripts/nodes.mjs';
import { launch, skip as noBrowser } from './chromium.mjs';

const REPOSITORY = fileURLToPath(new URL('../../../../', import.meta.url));
const PROGRAMS = {
  waxwing: resolve(process.env.WAXWING_BIN ?? join(REPOSITORY, 'target/debug/waxwing')),
  python: process.env.PYTHON ?? 'python3',
  node: process.execPath,
};
const LINES_MAX = 40;

const read = (path) => readFileSync(join(REPOSITORY, path), 'utf8');
const example = (name) => read(`examples/first-app/${name}`);
const linesOf = (text) => text.trimEnd().split('\n');

/** The code blocks of a page in one language. */
function blocks(page, language) {
  const block = new RegExp(`^ *\`\`\`${language}\n(.*?)^ *\`\`\`$`, 'gms');
  return [...read(page).matchAll(block)].map(([, code]) => code);
}

const manual = (language) => blocks('docs/first-app.md', language);
const [SETUP, DJANGO, EXPRESS] = manual('sh').map(linesOf);

test('first application has the code of its page', () => {
  assert.deepEqual(manual('html'), [example('page.html')]);
  for (const [language, name] of [['python', 'app.py'], ['js', 'server.mjs']]) {
    assert.deepEqual(manual(language), [example(name)]);
    const { length } = linesOf(example('page.html') + example(name));
    assert.ok(length <= LINES_MAX, `page.html and ${name} have ${length} lines`);
  }
});

test('README has ten lines of the first application', () => {
  const shown = [['js', 'page.html'], ['python', 'app.py']].flatMap(([language, name]) => {
    const lines = blocks('README.md', language).flatMap(linesOf).filter(Boolean);
    assert.deepEqual(linesOf(example(name)).filter((line) => lines.includes(line)), lines);
    return lines;
  });
  assert.equal(shown.length, 10);
});

/** Creates an empty folder. `start` runs a command of the manual there, until the test ends. */
function emptyFolder(context) {
  const parent = mkdtempSync(join(tmpdir(), 'waxwing-first-app-'));
  const folder = join(parent, 'first-app');
  mkdirSync(folder);
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('WAXWING')));
  const ends = [];
  context.after(async () => {
    await Promise.all(ends.map((end) => end()));
    rmSync(parent, { recursive: true });
  });
  function start(command) {
    const [program, ...args] = command.split(' ');
    const child = spawn(PROGRAMS[program], args, { cwd: folder, env });
    const closed = once(child, 'close');
    const started = { output: '', type: (text) => child.stdin.write(`${text}\n`), closed };
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (data) => (started.output += data));
    ends.push(() => {
      child.kill();
      return closed;
    });
    return started;
  }
  const edit = (name, change) => writeFileSync(join(folder, name), change(readFileSync(join(folder, name), 'utf8')));
  return { folder, start, edit };
}

/** `addBackend` writes the backend into the folder, and returns the command that starts it. */
async function follow(context, addBackend) {
  const { folder, start, edit } = emptyFolder(context);
  const base = await freePorts(3 * PORTS_PER_NODE + 1);
  const port = base + 3 * PORTS_PER_NODE;
  const [, initCommand, devCommand] = SETUP;
  const init = start(initCommand);
  assert.equal((await init.closed)[0], 0, init.output);
  edit('.env', (text) => text.replace(':8000', `:${port}`).replace(/:(74\d\d)\b/g, (_, old) => `:${base + (old - 7400)}`));
  const dev = start(`${devCommand} --base-port ${base}`);
  await until(() => `the nodes are ready:\n${dev.output}`, () => dev.output.includes('status page:'), 90);

  writeFileSync(join(folder, 'page.html'), example('page.html'));
  const backend = start(addBackend(folder, port));
  const address = `http://localhost:${port}/`;
  await until(() => `the backend answers:\n${backend.output}`, () => fetch(address).catch(() => false), 60);

  const browser = await launch();
  context.after(() => browser.close());
  const [ann, bob] = [await browser.newPage(), await browser.newPage()];
  const shows = (window, element, hasText) => window.locator(element, { hasText }).waitFor();
  await ann.goto(address);
  await shows(ann, 'b', /^guest-\d+$/);
  await bob.goto(address);
  for (const window of [ann, bob]) await shows(window, 'b', /^guest-\d+, guest-\d+$/);
  await shows(ann, 'output', /^guest-\d+ has logged in$/);

  await ann.click('button');
  await shows(ann, 'output', /client_events/);
  const before = dev.output.length;
  edit('waxwing.app.toml', (text) => text.replace(/^client_events = .*$/m, manual('toml')[0].trim()));
  await until(() => `the file is in force:\n${dev.output}`, () => dev.output.includes('is in force', before));
  await ann.click('button');
  const annWaves = await bob.locator('output', { hasText: /^guest-\d+ waves$/ }).textContent();
  await shows(ann, 'output', annWaves);

  const moved = [ann, bob].map((window) => window.waitForEvent('websocket'));
  dev.type('k1');
  await Promise.all(moved);
  await until('the other guest waves through another node', async () => {
    await bob.click('button');
    const text = await ann.locator('output').textContent();
    return text.endsWith(' waves') && text !== annWaves;
  });
  await bob.close();
  await shows(ann, 'b', /^guest-\d+$/);
}

const hasDjango = await run(PROGRAMS.python, ['-c', 'import django, waxwing_client']).then(() => true, () => false);
const noDjango = !hasDjango && !process.env.CI && 'set PYTHON to a Python with django and waxwing-client';

test('first application runs with Django', { skip: noBrowser || noDjango }, (context) =>
  follow(context, (folder, port) => {
    writeFileSync(join(folder, 'app.py'), example('app.py'));
    return `${DJANGO.at(-1)} --noreload ${port}`;
  }));

test('first application runs with Express', { skip: noBrowser }, (context) =>
  follow(context, (folder, port) => {
    writeFileSync(join(folder, 'server.mjs'), example('server.mjs').replace('8000', port));
    mkdirSync(join(folder, 'node_modules'));
    for (const [name, path] of [['waxwing-client', '.'], ['express', 'node_modules/express']])
      symlinkSync(join(REPOSITORY, 'clients/typescript', path), join(folder, 'node_modules', name));
    return EXPRESS.at(-1);
  }));
