// The folder that a reader of a recipe creates, with its nodes, its backend and its pages.
// Files and commands come from the recipe. Only the ports differ, and packages are already installed.
import assert from "node:assert/strict";
import { exec, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { inspect, isDeepStrictEqual, promisify } from "node:util";
import { HOST, PORTS_PER_NODE, freePorts, run, until } from "../nodes.mjs";

/** @typedef {(name: string, body: () => Promise<unknown>) => Promise<void>} Test */
/** @typedef {import("playwright-core").Page} Page */

// The deadline of each wait.
export const SECONDS = 60;

const here = (/** @type {string} */ path) => fileURLToPath(new URL(path, import.meta.url));

/**
 * Waits until `read` returns the expected value.
 * @param {() => unknown} read
 * @param {unknown} expected
 */
export async function becomes(read, expected) {
  let found;
  const what = () => `expected ${inspect(expected)}, found ${inspect(found)}`;
  await until(what, async () => isDeepStrictEqual(found = await read(), expected), SECONDS);
}

/**
 * Waits until the elements of a selector have these texts.
 * @param {Page} page
 * @param {string} selector
 * @param {string[]} texts
 */
export const shows = (page, selector, ...texts) => becomes(() => page.locator(selector).allTextContents(), texts);

/**
 * @param {import("node:child_process").ChildProcess | undefined} child
 * @param {NodeJS.Signals} signal
 */
async function end(child, signal) {
  if (child?.kill(signal)) await once(child, "exit");
}

export class Project {
  logs = { nodes: "", backend: "" };
  pageErrors = [];
  env = { PATH: dirname(resolve(process.env.PYTHON)) + delimiter + process.env.PATH, npm_config_offline: "true", npm_config_update_notifier: "false" };

  /**
   * @param {string} recipe
   * @param {import("playwright-core").Browser} browser
   */
  constructor(recipe, browser) {
    this.browser = browser;
    this.text = readFileSync(here(`../../../docs/recipes/${recipe}.md`), "utf8");
    this.folder = mkdtempSync(join(tmpdir(), `waxwing-${recipe}-`));
  }

  /** @param {string} program */
  async start(program) {
    const ports = await freePorts(3 * PORTS_PER_NODE + 1);
    this.port = ports + 3 * PORTS_PER_NODE;
    this.url = `http://${HOST}:${this.port}`;
    await run(program, ["init"], this.folder);
    appendFileSync(join(this.folder, "waxwing.app.toml"), this.blocks("toml"));
    for (const [, name, code] of this.text.matchAll(/Save this as `(.+?)`.*?^```\w+\n(.*?)^```$/gms)) {
      writeFileSync(join(this.folder, name), code);
    }
    symlinkSync(here("../node_modules"), join(this.folder, "node_modules"));
    this.setVariable("APP_URL", this.url);
    this.launch("nodes", [program, "dev", `--base-port=${ports}`], { TMPDIR: this.folder });
    const [, app] = await this.waitFor("nodes", () => this.logs.nodes.match(/^WAXWING_APP=(.+)\n/m));
    this.setVariable("WAXWING_APP", app);
    this.context = await this.browser.newContext();
    this.context.setDefaultTimeout(SECONDS * 1000);
    this.context.on("weberror", error => this.pageErrors.push(error.error()));
  }

  /**
   * @param {string} name
   * @param {string} value
   */
  setVariable(name, value) {
    const file = join(this.folder, ".env");
    writeFileSync(file, readFileSync(file, "utf8").replace(new RegExp(`^${name}=.*`, "m"), `${name}=${value}`));
  }

  /** @param {string} language */
  blocks(language) {
    return [...this.text.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, "gms"))].map(([, code]) => code).join("");
  }

  /**
   * The recipe's command with this beginning.
   * @param {string} start
   */
  command(start) {
    const line = this.blocks("sh").split("\n").find(it => it.startsWith(start));
    assert.ok(line, `the recipe has no command ${start}`);
    return line.replace("localhost", HOST).replace("8000", this.port);
  }

  /**
   * Runs a command of the recipe, and returns its output.
   * @param {string} start
   */
  async shell(start) {
    return (await promisify(exec)(this.command(start), { cwd: this.folder, env: this.env })).stdout;
  }

  /**
   * @param {"nodes" | "backend"} name
   * @param {string[]} command
   * @param {Record<string, string>} env
   */
  launch(name, [program, ...args], env) {
    const child = this[name] = spawn(program, args, { cwd: this.folder, env: { ...this.env, ...env } });
    const log = text => { this.logs[name] += text; };
    child.on("error", log);
    for (const stream of [child.stdout, child.stderr]) stream.on("data", log);
    const kill = () => child.kill();
    process.once("exit", kill);
    child.once("exit", () => process.off("exit", kill));
  }

  /**
   * @param {"nodes" | "backend"} name
   * @param {() => unknown} isReady
   */
  waitFor(name, isReady) {
    return until(`${name}: ready`, () => {
      assert.equal(this[name].exitCode, null, `${name}: ended`);
      return isReady();
    }, SECONDS);
  }

  /**
   * Starts the backend with a command of the recipe.
   * @param {string} start
   * @param {Record<string, string>} env
   */
  async serve(start, env = {}) {
    this.launch("backend", this.command(start).split(" "), env);
    await this.waitFor("backend", () => fetch(this.url, { method: "HEAD" }).catch(() => false));
  }

  killBackend() {
    return end(this.backend, "SIGKILL");
  }

  // `waxwing dev` sends pages to its first node while that runs, and kills it with SIGKILL.
  async killNode() {
    this.nodes.stdin.write("k1\n");
    await this.waitFor("nodes", () => this.logs.nodes.includes("node a killed"));
  }

  async open(path = "/") {
    const page = await this.context.newPage();
    assert.equal((await page.goto(new URL(path, this.url).href)).status(), 200);
    return page;
  }

  checkPages() {
    assert.deepEqual(this.pageErrors, []);
  }

  /** @param {{ keep: boolean }} options */
  async stop({ keep }) {
    await this.context?.close();
    await Promise.all([this.killBackend(), end(this.nodes, "SIGTERM")]);
    if (!keep) return rmSync(this.folder, { recursive: true });
    for (const [name, log] of Object.entries(this.logs)) console.log(`--- ${name} in ${this.folder}\n${log.slice(-2000)}`);
  }
}
