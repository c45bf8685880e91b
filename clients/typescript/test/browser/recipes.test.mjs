// The programs in docs/recipes, as they stand there.
import { spawn } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { startCluster, until, unusedAddress } from '../nodes.mjs';

const REPOSITORY = new URL('../../../../', import.meta.url);
const CLIENTS = fileURLToPath(new URL('scripts/checks/node_modules', REPOSITORY));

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

test('Socket.IO servers share rooms', { skip: !existsSync(CLIENTS) && 'run npm ci in scripts/checks' }, async (context) => {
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
