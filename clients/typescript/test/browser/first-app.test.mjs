// Follows docs/first-app.md from an empty folder, with its files and commands. Only the ports differ,
// and the packages are those of the tests. scripts/packages/install-test.sh checks their installation.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { until } from '../../../../scripts/checks/nodes.mjs';
import { launch, skip as noBrowser } from './chromium.mjs';
import { blocks, emptyFolder, linkPackages, noDjango, read, startDev } from './manual.mjs';

const LINES_MAX = 40;

const example = (name) => read(`examples/first-app/${name}`);
const linesOf = (text) => text.trimEnd().split('\n');

const manual = (language) => blocks('docs/first-app.md', language);
const [SETUP, DJANGO, EXPRESS] = manual('sh').map(linesOf);

test('first application has the code of its page', () => {
  assert.deepEqual(manual('html'), [example('page.html')]);
  assert.deepEqual(manual('python'), [example('app.py')]);
  assert.equal(EXPRESS[0], 'cp ../waxwing/examples/first-app/server.mjs .');
  for (const name of ['app.py', 'server.mjs']) {
    const { length } = linesOf(example('page.html') + example(name));
    assert.ok(length <= LINES_MAX, `page.html and ${name} have ${length} lines`);
  }
});

test('README has ten lines of the first application', () => {
  const shown = [['js', 'page.html'], ['python', 'app.py']].flatMap(([language, name]) => {
    const lines = linesOf(blocks('README.md', language).at(-1)).filter(Boolean);
    assert.deepEqual(linesOf(example(name)).filter((line) => lines.includes(line)), lines);
    return lines;
  });
  assert.equal(shown.length, 10);
});

/** `addBackend` writes the backend into the folder, and returns the command that starts it. */
async function follow(context, addBackend) {
  const { folder, start, edit } = emptyFolder(context);
  const [, initCommand, devCommand] = SETUP;
  const { dev, port } = await startDev({ start, edit }, initCommand, devCommand);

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

test('first application runs with Django', { skip: noBrowser || noDjango }, (context) =>
  follow(context, (folder, port) => {
    writeFileSync(join(folder, 'app.py'), example('app.py'));
    return `${DJANGO.at(-1)} --noreload ${port}`;
  }));

test('first application runs with Express', { skip: noBrowser }, (context) =>
  follow(context, (folder, port) => {
    writeFileSync(join(folder, 'server.mjs'), example('server.mjs').replace('8000', port));
    linkPackages(folder);
    return EXPRESS.at(-1);
  }));
