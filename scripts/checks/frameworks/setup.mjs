// The nodes, the browser and the application servers that all tests share.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { inspect, isDeepStrictEqual } from "node:util";
import { launchChromium } from "../chromium.mjs";
import { FRONTS, HOST, PORTS_PER_NODE, freePorts, run, startNodes, until } from "../nodes.mjs";
import { Cluster } from "../web-clients/cluster.mjs";

// The deadline of each wait.
export const SECONDS = 60;
const SERVERS = ["pusher", "laravel"];
const ACCESS = ["--cluster-secret-file=cluster.secret"];

export const here = (/** @type {string} */ path) => fileURLToPath(new URL(path, import.meta.url));
export const PUSHER_JS = here("../node_modules/pusher-js/dist/web/pusher-with-encryption.js");

/**
 * Waits until `read` returns the expected value.
 * @param {() => unknown} read
 * @param {unknown} expected
 */
export async function becomes(read, expected) {
  let found;
  const what = () => `expected ${inspect(expected, { depth: 5 })}, found ${inspect(found, { depth: 5 })}`;
  await until(what, async () => isDeepStrictEqual(found = await read(), expected), SECONDS);
}

/**
 * Sends JSON, and returns the text of a successful response.
 * @param {string} url
 * @param {object} body
 */
export async function send(url, body, { method = "POST", headers = {} } = {}) {
  const json = { "content-type": "application/json", accept: "application/json", connection: "close" };
  const response = await fetch(url, { method, headers: { ...json, ...headers }, body: JSON.stringify(body) });
  const text = await response.text();
  assert.ok(response.ok, `${url}: ${response.status} ${text.slice(0, 1000)}`);
  return text;
}

export class Setup {
  cluster = Object.assign(new Cluster(), { nodes: [] });
  servers = [];
  pageErrors = [];

  /**
   * @param {string} program
   * @param {string} folder
   */
  async start(program, folder) {
    const ports = await freePorts(Cluster.PORTS + SERVERS.length);
    Object.assign(this, { program, folder, balancerPorts: ports + 3 * PORTS_PER_NODE });
    this.urls = Object.fromEntries(SERVERS.map((name, at) => [name, `http://${HOST}:${ports + Cluster.PORTS + at}`]));
    await run(program, ["init", "--name", "shop"], folder);
    const file = join(folder, "waxwing.app.toml");
    writeFileSync(file, [readFileSync(file, "utf8"), ...this.blocks("laravel", "toml")].join("\n")
      .replace(/^origins = .*/m, `origins = ${JSON.stringify(Object.values(this.urls))}`)
      .replace(/^public = \[/m, 'webhook = "${APP_URL}/webhook"\n$&"cache-news", ')
      .replaceAll("${APP_URL}", this.urls.pusher));
    writeFileSync(join(folder, ".env"), "");
    writeFileSync(join(folder, "cluster.secret"), randomBytes(32).toString("hex"), { mode: 0o600 });
    const flagsOf = name => [`--app-file=${file}`, "--secret-file=cluster.secret", `--data-dir=${name}`, "--presence-linger=2s"];
    this.cluster.nodes = await startNodes({ program, folder, ports, names: ["a", "b", "c"], flagsOf, access: [...ACCESS, "--no-tls"] });
    this.cluster.startBalancer(this.balancerPorts, folder);
    await becomes(() => fetch(`http://${this.cluster.web}/readyz`).then(it => it.status, String), 200);
    this.browser = await launchChromium();
  }

  /**
   * The code blocks of a recipe, with the Redis port of haproxy.
   * @param {string} recipe
   * @param {string} language
   */
  blocks(recipe, language) {
    const text = readFileSync(here(`../../../docs/recipes/${recipe}.md`), "utf8");
    return [...text.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\`$`, "gms"))]
      .map(([, code]) => code.replace("7403", this.balancerPorts + FRONTS.indexOf("redis")));
  }

  /**
   * The output of `waxwing app show`, with the address of haproxy.
   * @param {string} framework
   */
  show(framework) {
    const { nodes: [{ grpc, http }], web } = this.cluster;
    return run(this.program, ["app", "show", `--for=${framework}`, ...ACCESS, `--grpc=${grpc}`, `--http=${http}`, `--pages=http://${web}`], this.folder);
  }

  /**
   * Copies an application, adds files to the copy, and starts its server.
   * @param {string} name One of `SERVERS`.
   * @param {{ source: string, files: Record<string, string>, command: string[], env?: Record<string, string> }} application
   */
  async serve(name, { source, files, command: [program, ...args], env }) {
    const cwd = join(this.folder, name);
    cpSync(here(source), cwd, { recursive: true });
    for (const [path, content] of Object.entries(files)) {
      mkdirSync(dirname(join(cwd, path)), { recursive: true });
      writeFileSync(join(cwd, path), content);
    }
    const log = openSync(`${cwd}.log`, "a");
    const server = spawn(program, args, { cwd, env: { PATH: process.env.PATH, LANG: "C.UTF-8", ...env }, stdio: ["ignore", log, log] });
    this.servers.push(server.on("error", console.error));
    await until(`${name} answers`, () => {
      assert.equal(server.exitCode, null, `${name} has ended`);
      return fetch(this.urls[name], { method: "HEAD" }).catch(() => false);
    }, SECONDS);
  }

  /**
   * Opens a page on a device of its own. A cookie names the user.
   * @param {string} url
   */
  async open(url, user = "") {
    const page = await this.browser.newPage();
    page.setDefaultTimeout(SECONDS * 1000);
    page.on("pageerror", error => this.pageErrors.push(`${url}: ${error}`));
    await page.context().addCookies([{ name: "user", value: user, url }]);
    assert.equal((await page.goto(url)).status(), 200);
    return page;
  }

  async stop() {
    for (const server of this.servers) server.kill("SIGKILL");
    await Promise.all([this.cluster.stop(), this.browser?.close()]);
  }
}
