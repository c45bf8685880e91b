// Runs the programs of docs/recipes/node.md as they stand there.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { http } from 'waxwing-client';
import { launch, skip as noBrowser } from './chromium.mjs';
import { initialFile, startApp, unusedAddress, until } from '../nodes.mjs';

const PACKAGE = fileURLToPath(new URL('../../', import.meta.url));
const PAGE = new URL('../../../../docs/recipes/node.md', import.meta.url);

let cluster, folder, address;
before(async () => {
  address = await unusedAddress();
  // The page says to turn the handler on.
  const file = await initialFile(`http://${address}`);
  cluster = await startApp(file.replace(/^# (?=handler =|join =)/gm, ''));
  folder = mkdtempSync(join(tmpdir(), 'waxwing-recipe-'));
  writeFileSync(join(folder, '.env'), cluster.variable);
  // The folder has what `npm install` would bring.
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(PACKAGE, join(folder, 'node_modules/waxwing-client'));
  symlinkSync(join(PACKAGE, 'node_modules/express'), join(folder, 'node_modules/express'));
  const blocks = /(?:Save this as|Add this to) `([^`]+)`[^`]*```\w+\n(.*?)^```$/gms;
  for (const [, name, code] of readFileSync(PAGE, 'utf8').matchAll(blocks)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    appendFileSync(join(folder, name), code.replace(/\b8000\b/g, address.split(':')[1]));
  }
});
after(async () => {
  if (folder) rmSync(folder, { recursive: true });
  await cluster?.stop();
});

/** Runs a server of the page until the test ends. The next one needs its port. */
async function run(t, file) {
  const server = spawn(process.execPath, [file], { cwd: folder, stdio: ['ignore', 'pipe', 'inherit'] });
  const exit = once(server, 'exit');
  t.after(() => server.kill() && exit);
  await once(server.stdout, 'data');
  return server;
}

test('live form keeps its file through an error', { skip: noBrowser, timeout: 60_000 }, async (t) => {
  const printed = once((await run(t, 'contact.mjs')).stdout, 'data');
  const browser = await launch();
  t.after(() => browser.close());
  const page = await browser.newPage();
  await page.goto(`http://${address}/`);
  const file = { name: 'a.gif', mimeType: 'image/gif', buffer: Buffer.from('GIF89a') };
  await page.setInputFiles('.phx-connected input', file);
  await page.click('button');
  await page.getByText('Write 10 letters').waitFor();
  await page.fill('textarea', 'Long enough');
  await page.click('button');
  await page.getByText('Thank you.').waitFor();
  assert.equal(String(await printed), 'Long enough <Buffer 47 49 46 38 39 61>\n');
  await until('the form is empty', async () => (await page.inputValue('textarea')) === '');
});

test('Express application shows messages and people', { skip: noBrowser, timeout: 60_000 }, async (t) => {
  await run(t, 'server.mjs');
  const browser = await launch();
  t.after(() => browser.close());
  const open = async () => {
    const window = await (await browser.newContext()).newPage();
    await window.goto(`http://${address}/`);
    return window;
  };
  const [ann, bob] = [await open(), await open()];
  const people = async () => (await http({ app: cluster.variable }).who('room:1')).map(({ key }) => key).sort();
  await until('both are online', async () => (await people()).length === 2);
  for (const window of [ann, bob]) {
    await until('the page lists both', async () => {
      const listed = (await window.locator('#people').textContent()).split(', ');
      return `${listed.sort()}` === `${await people()}`;
    });
  }
  await ann.locator('input').fill('hello');
  await ann.locator('button').click();
  for (const window of [ann, bob]) await window.locator('li', { hasText: /^guest-\d+: hello$/ }).waitFor();
  const waved = await ann.evaluate(async () => {
    const { connect } = await import('/waxwing.js');
    const room = connect({ token: () => fetch('/waxwing-token'), tab: 'another tab of this test' }).join('room:1');
    return new Promise((resolve, reject) => {
      room.on('waved', ({ user }) => resolve(user));
      room.send('wave', {}).catch(reject);
    });
  });
  assert.match(waved, /^guest-/);
  assert.equal((await fetch(`http://${address}/waxwing-token`)).status, 401);
});

test('Express application continues without nodes', async (t) => {
  const [nodes, own] = [await unusedAddress(), await unusedAddress()];
  const program = readFileSync(join(folder, 'server.mjs'), 'utf8').replaceAll(address.split(':')[1], own.split(':')[1]);
  writeFileSync(join(folder, 'alone.mjs'), program);
  const env = { ...process.env, WAXWING_APP: cluster.variable.replace(/http=[^,]+/, `http=${nodes}`) };
  const server = spawn(process.execPath, ['alone.mjs'], { cwd: folder, env });
  t.after(() => server.kill());
  const errors = once(server.stderr, 'data');
  await once(server.stdout, 'data');
  const headers = { cookie: 'user=ann', 'content-type': 'application/json' };
  const said = await fetch(`http://${own}/say`, { method: 'POST', headers, body: '{"text":"hello"}' });
  assert.equal(said.status, 204);
  assert.match(`${await errors}`, /^no Waxwing node answers/);
});

test('route of Next.js creates a token', async () => {
  process.env.WAXWING_APP = cluster.variable;
  // Next.js resolves this import.
  mkdirSync(join(folder, 'node_modules/next'));
  writeFileSync(
    join(folder, 'node_modules/next/headers.js'),
    "exports.cookies = async () => new Map([['user', { value: 'ann' }]]);",
  );
  writeFileSync(
    join(folder, 'node_modules/next/package.json'),
    '{ "exports": { "./headers": "./headers.js" } }',
  );
  writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
  const { GET } = await import(pathToFileURL(join(folder, 'app/waxwing-token/route.js')));
  const headers = { authorization: `Bearer ${await (await GET()).text()}` };
  assert.equal((await fetch(`${http().pagesUrl}/v1/topics/room:2/presence`, { headers })).status, 403);
  assert.equal(JSON.parse(Buffer.from(headers.authorization.split('.')[1], 'base64url')).sub, 'ann');
});
