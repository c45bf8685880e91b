// Runs examples/dashboard in Chromium, behind a proxy, with the rule of its recipe:
//
//   node test/browser/dashboard.mjs [--proxy haproxy|caddy] [--seconds 120] [--screenshot FILE]
//
// Each of its two pages first has a fast line with a long round trip, on which it must skip nothing.
// Then the line becomes slow, and the page must stay current. The pages run one after the other.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { monitorEventLoopDelay, performance } from 'node:perf_hooks';
import { parseArgs } from 'node:util';
import { freePorts } from '../../../../scripts/checks/nodes.mjs';
import { initialFile, startApp, until } from '../nodes.mjs';
import { launch, skip } from './chromium.mjs';
import { startLine } from './line.mjs';
import { blocks, linkPackages, REPOSITORY } from './manual.mjs';

const PUMPS = 300;
const FAST = { bytesPerSecond: Infinity, roundTripMs: 300 };
/** 0.4 Mbit/s. */
const SLOW = { bytesPerSecond: 50_000, roundTripMs: 100 };
const FAST_SECONDS = 15;
const AGE_MAX_S = 5;

const { values: options } = parseArgs({
  options: { proxy: { type: 'string', default: 'haproxy' }, seconds: { type: 'string', default: '120' }, screenshot: { type: 'string' } },
});

/** The configuration and the command of each proxy. */
const PROXIES = {
  haproxy: (file, port, node) => [
    `defaults\n mode http\n timeout connect 5s\n timeout client 1h\n timeout server 1h\nlisten pages\n bind 127.0.0.1:${port}\n server a ${node}\n`,
    ['haproxy', '-db', '-f', file],
  ],
  caddy: (file, port, node) => [
    `{\n admin off\n}\nhttp://:${port} {\n bind 127.0.0.1\n reverse_proxy ${node}\n}\n`,
    ['caddy', 'run', '--adapter', 'caddyfile', '--config', file],
  ],
};

/** Runs in the page. Counts its frames, and finds the oldest value that it ever shows. */
function observe() {
  const { document, WebSocket } = globalThis;
  const seen = (globalThis.seen = { connections: 0, gaps: 0, frames: 0, ageMs: 0 });
  globalThis.WebSocket = class extends WebSocket {
    constructor(...all) {
      super(...all);
      seen.connections += 1;
      this.addEventListener('message', ({ data }) => (seen[data.includes('"gap"') ? 'gaps' : 'frames'] += 1));
    }
  };
  setInterval(() => {
    const times = [...document.querySelectorAll('[data-at]')].map((it) => it.dataset.at);
    seen.ageMs = Math.max(seen.ageMs, Date.now() - Math.min(...times));
  }, 50);
}

/** Watches the page for some time on this line. */
async function measure(tab, line, settings, seconds) {
  Object.assign(line, settings);
  await tab.evaluate(() => Object.assign(globalThis.seen, { gaps: 0, frames: 0, ageMs: 0 }));
  const [bytes, began] = [line.bytes.down, performance.now()];
  await tab.waitForTimeout(seconds * 1000);
  const { ageMs, frames, ...rest } = await tab.evaluate(() => globalThis.seen);
  const perSecond = (count) => (1000 * count) / (performance.now() - began);
  return { ...rest, age: ageMs / 1000, frames: perSecond(frames), bytes: perSecond(line.bytes.down - bytes) };
}

/** Returns the promises that the page has broken. */
async function check(browser, line, url, name) {
  const tab = await browser.newPage({ viewport: { width: 1100, height: 480 } });
  await tab.addInitScript(observe);
  Object.assign(line, { bytesPerSecond: Infinity, roundTripMs: 0 });
  const show = (what, { age, frames, bytes, gaps }) =>
    console.log(`${name}, ${what}: oldest value ${age.toFixed(1)} s, ${frames.toFixed(1)} frames/s, ${Math.round(bytes / 1000)} kB/s, ${gaps} gaps`);
  const load = async () => {
    await tab.goto(url);
    // The curves have their full length after 24 readings.
    const count = (it) => it.filter((curve) => curve.points.length === 24).length;
    await until('the page shows all pumps', async () => (await tab.$$eval('polyline', count)) === PUMPS, 60);
    await tab.waitForFunction(() => globalThis.seen.frames > 2);
  };
  const stalls = monitorEventLoopDelay();
  stalls.enable();
  await load();
  const near = await measure(tab, line, {}, FAST_SECONDS);
  show('no delay', near);
  if (options.screenshot && name === 'topics') await tab.screenshot({ path: options.screenshot });
  Object.assign(line, FAST);
  await load();
  const far = await measure(tab, line, {}, FAST_SECONDS);
  show('round trip of 300 ms', far);
  stalls.disable();
  // The simulated line runs in this process. A stall of 2 s makes it slow, and causes gaps.
  console.log(`${name}: the longest stall of the fast line was ${(stalls.max / 1e9).toFixed(1)} s`);
  const slow = await measure(tab, line, SLOW, Number(options.seconds));
  show('0.4 Mbit/s', slow);
  await tab.close();
  const promises = {
    'needs twice the slow line': Math.max(near.bytes, far.bytes) >= 2 * SLOW.bytesPerSecond,
    // A part reports no gaps. If it waited for each round trip, it would have half of its frames.
    'skips nothing on a fast line': near.gaps + far.gaps === 0 && far.frames >= 0.8 * near.frames,
    [`shows no value older than ${AGE_MAX_S} s`]: slow.age <= AGE_MAX_S,
    'has at most one gap for each topic': slow.gaps <= PUMPS,
    'keeps its connection': slow.connections === 1,
  };
  return Object.keys(promises).filter((it) => !promises[it]).map((it) => `${name}: ${it}`);
}

if (skip) {
  console.log(`dashboard: not run (${skip})`);
  process.exit();
}
const folder = mkdtempSync(join(tmpdir(), 'waxwing-dashboard-'));
const ends = [() => rmSync(folder, { recursive: true })];
function start([program, ...args], variables) {
  // Debian installs haproxy in a folder that is not in every user's PATH.
  const env = { ...process.env, PATH: `${process.env.PATH}${delimiter}/usr/sbin`, ...variables };
  const child = spawn(program, args, { cwd: folder, env, stdio: ['ignore', 'ignore', program === 'caddy' ? 'ignore' : 'inherit'] });
  ends.push(() => child.kill('SIGKILL'));
}
try {
  const port = await freePorts(2);
  const [url, line] = [`http://127.0.0.1:${port}`, await startLine(`127.0.0.1:${port + 1}`)];
  ends.push(line.stop);
  const content = `${await initialFile(url)}\n${blocks('docs/recipes/dashboard.md', 'toml')[0]}`;
  const flags = process.env.WAXWING_FLAGS?.split(' ');
  const cluster = await startApp(content, { pages: `http://${line.address}`, flags });
  ends.push(cluster.stop);
  const [configuration, command] = PROXIES[options.proxy](join(folder, 'proxy'), port + 1, cluster.web[0]);
  writeFileSync(join(folder, 'proxy'), configuration);
  start(command, { XDG_CONFIG_HOME: folder, XDG_DATA_HOME: folder });
  cpSync(join(REPOSITORY, 'examples/dashboard'), folder, { recursive: true });
  linkPackages(folder);
  // As `npm init -y` writes it.
  writeFileSync(join(folder, 'package.json'), '{"type": "commonjs"}');
  start([process.execPath, 'server.mjs'], { PORT: port, WAXWING_APP: cluster.variable.trim() });
  await until('the backend and the proxy answer', () => fetch(`${url}/waxwing.js`).then(({ ok }) => ok, () => false), 60);
  const browser = await launch();
  ends.push(() => browser.close());
  const broken = [...(await check(browser, line, url, 'topics')), ...(await check(browser, line, `${url}/live`, 'live part'))];
  assert.deepEqual(broken, []);
} finally {
  for (const end of ends.reverse()) await end();
}
