// The programs in docs/recipes, as they stand there.
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { startCluster, until, unusedAddress } from '../nodes.mjs';
import { launch, skip as noBrowser } from './chromium.mjs';
import { enter, page } from './pages.mjs';

const REPOSITORY = new URL('../../../../', import.meta.url);
const HERE = fileURLToPath(new URL('.', import.meta.url));
const CLIENTS = fileURLToPath(new URL('scripts/checks/clients/node_modules', REPOSITORY));

let cluster, folder;
before(async () => {
  cluster = await startCluster();
  folder = mkdtempSync(join(tmpdir(), 'waxwing-recipes-'));
});
after(async () => {
  if (folder) rmSync(folder, { recursive: true });
  await cluster?.stop();
});

/** The blocks of a page in one language, with the addresses of the test's nodes. */
function blocks(name, language) {
  const text = readFileSync(new URL(`docs/recipes/${name}.md`, REPOSITORY), 'utf8');
  const [node] = cluster.nodes;
  const ports = { 7402: node.http, 7403: node.redis, 7404: node.web };
  return [...text.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, 'gms'))]
    .map(([, code]) => code.replace(/\b740[234]\b/g, (port) => ports[port].split(':')[1]));
}

/** Why a test can't run, or `false`. */
function missing(program, args, hint) {
  return spawnSync(program, args).status === 0 ? false : hint;
}

test('Socket.IO servers share rooms', { skip: !existsSync(CLIENTS) && 'run npm ci in scripts/checks/clients' }, async (context) => {
  const { io } = createRequire(`${CLIENTS}/`)('socket.io-client');
  const [program] = blocks('socket-io', 'js');
  writeFileSync(join(folder, 'server.mjs'), program);
  symlinkSync(CLIENTS, join(folder, 'node_modules'));
  const people = await Promise.all(cluster.nodes.slice(0, 2).map(async ({ redis }) => {
    const [, port] = (await unusedAddress()).split(':');
    const server = spawn(process.execPath, ['server.mjs', port, `redis://${redis}`], { cwd: folder, stdio: ['ignore', 'inherit', 'inherit'] });
    const socket = io(`http://127.0.0.1:${port}`, { transports: ['websocket'] });
    context.after(() => {
      socket.close();
      server.kill();
    });
    const heard = [];
    socket.on('said', (text) => heard.push(text));
    socket.emit('join', 'room');
    return { socket, heard };
  }));
  const [ann] = people;
  const talk = async (text) => {
    // A server that is connecting misses what the other one says.
    const say = () => void ann.socket.emit('say', 'room', text);
    await until(`both hear ${text}`, () => people.every(({ heard }) => heard.includes(text)) || say(), 60);
  };
  await talk('hello');
  await cluster.nodes[1].restart();
  await talk('still there?');
});

test('Laravel broadcasts to pages', {
  skip: missing('php', ['-r', 'require "Illuminate/autoload.php"; require "GuzzleHttp/autoload.php";'], 'install php-laravel-framework and php-guzzlehttp-guzzle'),
}, async (context) => {
  const [redis, broadcaster, register, select, event, route] = blocks('laravel', 'php');
  writeFileSync(join(folder, 'parts.json'), JSON.stringify({ redis, broadcaster, register, select, event, route }));
  const laravel = (...args) => {
    const { status, stdout, stderr } = spawnSync('php', [join(HERE, 'laravel.php'), folder, ...args], { encoding: 'utf8' });
    assert.equal(status, 0, stdout + stderr);
    return stdout;
  };
  const ann = page(cluster.web[1], 'ann', { token: () => laravel('token') });
  context.after(() => ann.close());
  const room = await enter(ann, 'room:1', { presence: {} });
  await until('the user of the token', () => room.people[0]?.key === '7');
  const chats = [];
  room.on('chat', (payload) => chats.push(payload));
  laravel('waxwing');
  await until('the event over HTTP', () => chats.length === 1);
  assert.deepEqual(chats, [{ user: 'ann', text: 'hello' }]);
  laravel('redis');
  await until('the event over Redis', () => room.seen.messages.length === 2);
  const { event: name, data } = JSON.parse(room.seen.messages[1]);
  assert.deepEqual([name, data], ['chat', { user: 'ann', text: 'hello' }]);
});

test('Rails sends Turbo Streams to pages', {
  skip: noBrowser || missing('ruby', ['-e', 'require "active_support/all"'], 'install ruby-activesupport'),
}, async (context) => {
  const [waxwing] = blocks('rails', 'ruby');
  const ruby = (code) => {
    const program = `require "active_support/all"\nrequire "erb"\nrequire "openssl"\n${waxwing}\n${code}`;
    const { status, stdout, stderr } = spawnSync('ruby', ['-e', program], { encoding: 'utf8' });
    assert.equal(status, 0, stderr);
    return stdout;
  };
  const append = (name) => {
    const html = `<turbo-stream action="append" target="orders">\n<template><li>${name}</li></template></turbo-stream>`;
    ruby(`Waxwing.publish("history:orders", ${JSON.stringify(html)})`);
  };
  assert.equal(ruby('print Waxwing.literal("room:[*]")'), 'room:\\[\\*\\]');
  const source = ruby('print Waxwing.stream("history:orders", 7)');
  const body = `<script type="module" src="turbo.js"></script><ul id="orders"></ul>
    <turbo-stream-source src="${source.replaceAll('&', '&amp;')}"></turbo-stream-source>`;
  const turbo = readFileSync(fileURLToPath(import.meta.resolve('@hotwired/turbo')));
  const server = createServer(({ url }, response) => {
    const [type, content] = url === '/turbo.js' ? ['text/javascript', turbo] : ['text/html', body];
    response.setHeader('content-type', type).end(content);
  }).listen(0, '127.0.0.1');
  const browser = await launch();
  context.after(async () => {
    await browser.close();
    server.close();
  });
  const window = await browser.newPage();
  await window.goto(`http://127.0.0.1:${server.address().port}/`);
  await window.waitForFunction(() => globalThis.document.querySelector('turbo-stream-source').streamSource?.readyState === 1);
  append('first');
  await window.locator('#orders li', { hasText: 'first' }).waitFor();
});
