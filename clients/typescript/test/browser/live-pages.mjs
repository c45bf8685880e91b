// Nodes, a backend and Chromium, for the tests of live pages.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { freePorts, run } from '../../../../scripts/checks/nodes.mjs';
import { startApp, until } from '../nodes.mjs';
import { launch } from './chromium.mjs';
import { startBalancer } from './pages.mjs';

const FOLDER = fileURLToPath(new URL('.', import.meta.url));
const PYTHON = process.env.PYTHON ?? 'python3';
const COMMANDS = {
  Express: (name, port) => [process.execPath, `${name}-express.mjs`, port],
  Django: (name, port) => [
    ...[PYTHON, '-B', '-m', 'django', 'runserver', '--noreload', `--settings=${name}_django`],
    `127.0.0.1:${port}`,
  ],
};

const imports = run(PYTHON, ['-c', 'import django, waxwing_client']);
const hasDjango = await imports.then(() => true, () => false);
/** Why tests with Django can't run, or `false`. */
export const noDjango =
  !hasDjango && !process.env.CI && 'set PYTHON to a Python with django and waxwing-client';

const applicationAt = (url, history) => `[[app]]
name = "shop"
namespaces = ["default", "tenant-*"]
origins = ["${url}"]
handler = "${url}/waxwing"

[[app.rule]]
pattern = "lv:*"
join = "live"
history = "${history}"
history_events = ["*"]
`;

export class Site {
  /** The nodes that get new connections of pages. */
  #targets = [];
  #backend;
  #names = 0;
  log = '';

  /** `backend` is the start of the names of the two backends' files. */
  constructor({ backend = 'live', nodes = 3, history = '10000 1h 4MB' } = {}) {
    this.options = { backend, nodes, history };
  }

  async start() {
    this.port = await freePorts(1);
    this.url = `http://127.0.0.1:${this.port}`;
    this.balancer = await startBalancer(this.#targets);
    this.browser = await launch();
    const pages = `http://${this.balancer.address}`;
    const { nodes, history } = this.options;
    this.cluster = await startApp(applicationAt(this.url, history), { nodes, pages });
    this.direct(this.cluster.web[0]);
  }

  async stop() {
    await Promise.all([this.browser?.close(), this.stopBackend(), this.cluster?.stop()]);
    this.balancer?.stop();
  }

  /** Sends new connections of pages to this address. */
  direct(address) {
    this.#targets[0] = address;
  }

  async startBackend(kind) {
    const [program, ...args] = COMMANDS[kind](this.options.backend, this.port);
    const env = { ...process.env, WAXWING_APP: this.cluster.variable.trim() };
    this.#backend = spawn(program, args, { cwd: FOLDER, env, stdio: ['ignore', 'ignore', 'pipe'] });
    this.#backend.stderr.on('data', (data) => (this.log = `${this.log}${data}`.slice(-3000)));
    const answers = () => {
      if (this.#backend.exitCode !== null) throw new Error(`${kind} has ended:\n${this.log}`);
      return fetch(`${this.url}/other`).then(({ ok }) => ok, () => false);
    };
    await until(() => `${kind} answers:\n${this.log}`, answers, 60);
  }

  async stopBackend() {
    if (this.#backend?.kill()) await once(this.#backend, 'exit');
  }

  /** A name that no other test has. */
  name(prefix) {
    return `${prefix}-${(this.#names += 1)}`;
  }

  /**
   * Opens the page in a window of its own, which is closed after the test. `prepare` gets the page
   * before it loads. Other options are cookies.
   */
  async open(test, { prepare, path = '/', isLive = true, ...cookies } = {}) {
    const context = await this.browser.newContext({ baseURL: this.url });
    test.after(() => context.close());
    const page = new LivePage(await context.newPage(), this.url);
    await page.setCookies({ user: this.name('user'), room: this.name('room'), ...cookies });
    const script = process.env.LIVE_SCRIPT;
    if (script) await context.route('**/live.js*', (route) => route.fulfill({ path: script }));
    await prepare?.(page.tab);
    await page.tab.goto(path);
    if (isLive) await page.isLive();
    return page;
  }
}

/** `tab` is the page of Playwright. The other members list what it has done. */
class LivePage {
  /** How often the browser has loaded a page, and how often the script has requested tokens. */
  loads = 0;
  renewals = 0;
  /** The script's errors in the console. */
  errors = [];
  exceptions = [];
  sockets = [];
  /** The frames of WebSockets. */
  sent = [];
  received = [];

  constructor(tab, url) {
    Object.assign(this, { tab, url });
    tab.on('request', (request) => {
      // Chromium also reports the target of a redirect that the script does not follow.
      if (request.redirectedFrom()) return;
      if (request.isNavigationRequest()) this.loads += 1;
      if (request.resourceType() === 'fetch' && request.url().startsWith(url)) this.renewals += 1;
    });
    tab.on('console', (line) => {
      if (line.type() === 'error' && line.text().startsWith('waxwing: ')) {
        this.errors.push(line.text());
      }
    });
    tab.on('pageerror', (error) => this.exceptions.push(error.stack));
    tab.on('websocket', (socket) => {
      this.sockets.push(socket);
      socket.on('framesent', ({ payload }) => this.sent.push(JSON.parse(payload)));
      socket.on('framereceived', ({ payload }) => this.received.push(JSON.parse(payload)));
    });
  }

  setCookies(cookies) {
    const list = Object.entries(cookies).map(([name, value]) => ({ name, value, url: this.url }));
    return this.tab.context().addCookies(list);
  }

  /** Waits for a condition, and explains a failure. */
  until(what, condition) {
    const frames = () => this.received.slice(-5).map((it) => JSON.stringify(it).slice(0, 400));
    const explain = () => [what, ...this.errors, ...this.exceptions, ...frames()].join('\n');
    return until(explain, condition);
  }

  /** Like `evaluate`, but returns nothing while the page loads. */
  read(script, argument) {
    return this.tab.evaluate(script, argument).catch(() => undefined);
  }

  /** Waits until all parts have joined, or with `false`, until none is joined. */
  isLive(expected = true) {
    const all = (expected) => {
      const parts = [...globalThis.document.querySelectorAll('[data-phx-session]')];
      return parts[0] && parts.every((it) => it.classList.contains('phx-connected') === expected);
    };
    return this.until(`the parts are live: ${expected}`, () => this.read(all, expected));
  }

  /** Waits until an element has this text. */
  shows(selector, text) {
    const textOf = (selector) => globalThis.document.querySelector(selector).textContent.trim();
    const isShown = async () => (await this.read(textOf, selector)) === text;
    return this.until(`${selector} shows "${text}"`, isShown);
  }

  /** Waits until live-hooks.mjs has seen this. */
  sees(text) {
    const isSeen = () => this.read((text) => globalThis.seen.includes(text), text);
    return this.until(`the page sees "${text}"`, isSeen);
  }

  /** Waits for a matching error in the console. */
  reports(pattern) {
    const matches = () => this.errors.some((error) => pattern.test(error));
    return this.until(`an error matches ${pattern}`, matches);
  }

  /** Ends the connection until `connect`. */
  async disconnect() {
    await this.tab.evaluate(() => new Promise((done) => globalThis.liveSocket.socket.disconnect(done)));
    await this.isLive(false);
  }

  async connect() {
    await this.tab.evaluate(() => globalThis.liveSocket.socket.connect());
    await this.isLive();
  }

  /** Waits until the address ends with this path, query and anchor. */
  isAt(address) {
    const here = () => this.read(() => globalThis.location.href);
    return this.until(`the address is ${address}`, async () => (await here()) === this.url + address);
  }

  /** Makes the backend of desk-express.mjs hold back this user's answers, until the result is called. */
  async hold() {
    await this.tab.request.post('/hold');
    return () => this.tab.request.post('/release');
  }

  /** Clicks, and waits for the counter's new value. */
  async countTo(count) {
    await this.tab.click('#add');
    await this.shows('#count', String(count));
  }

  /** Returns the id of the element with the focus, its value, and the place of its caret. */
  focus() {
    return this.tab.evaluate(() => {
      const { id, value, selectionStart } = globalThis.document.activeElement;
      return [id, value, selectionStart];
    });
  }

  /** Stops the timers of a page whose clock the test has installed. */
  async pause() {
    await this.tab.clock.setFixedTime(0);
    await this.tab.clock.pauseAt(0);
  }

  /** Returns to the tab after the device has slept for an hour, in which no timer has run. */
  async wake() {
    await this.tab.clock.setSystemTime((await this.tab.evaluate(() => Date.now())) + 3_600_000);
    await this.show();
  }

  /** Does what a browser does when the user returns to the tab. */
  show() {
    return this.tab.evaluate(() => {
      const { document, Event } = globalThis;
      document.dispatchEvent(new Event('visibilitychange', { bubbles: true }));
    });
  }
}
