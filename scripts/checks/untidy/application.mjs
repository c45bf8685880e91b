// A copy of an application with one package, its own node and database, and its processes.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { chmodSync, cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { HOST, PORTS_PER_NODE, freePorts, until } from "../nodes.mjs";
import { SECONDS } from "../recipes/project.mjs";

export const here = path => fileURLToPath(new URL(path, import.meta.url));

const DJANGO = [process.env.PYTHON, "-m", "django"];
// A short grace period brings a wrong kill forward from 24 to 5 seconds after a cancel.
export const KINDS = {
  django: {
    files: ["settings.py", "shop/urls.py", "shop/live.py", "shop/jobs.py", "shop/page.html", "shop/shop.html"],
    server: address => [...DJANGO, "runserver", "--noreload", address],
    worker: [...DJANGO, "waxwing_worker", "--grace", "1"],
  },
  node: {
    files: ["server.mjs", "worker.mjs", "jobs.mjs"],
    server: () => [process.execPath, "server.mjs"],
    worker: [process.execPath, "worker.mjs"],
  },
};

const hasEnded = child => child.exitCode !== null || child.signalCode !== null;

function signalGroup(child, name) {
  try {
    process.kill(-child.pid, name);
  } catch {
    // The group has no process.
  }
}

export class Application {
  children = [];

  // `sources` has the folder `clients`.
  constructor({ kind, program, sources, browser }) {
    Object.assign(this, { kind, program, browser, clients: join(sources, "clients") });
    this.folder = mkdtempSync(join(tmpdir(), `waxwing-untidy-${kind}-`));
    // Under root, PostgreSQL runs as another user.
    chmodSync(this.folder, 0o755);
    process.on("exit", () => this.children.forEach(child => hasEnded(child) || signalGroup(child, "SIGTERM")));
  }

  async start() {
    const { kind, folder, clients } = this;
    cpSync(here("common"), folder, { recursive: true });
    for (const file of KINDS[kind].files) cpSync(here(`${kind}/${file}`), join(folder, file));
    mkdirSync(join(folder, "node_modules"));
    const link = (name, target) => symlinkSync(target, join(folder, "node_modules", name));
    for (const name of ["alpinejs", "bootstrap"]) link(name, here(`../node_modules/${name}`));
    link("express", join(clients, "typescript/node_modules/express"));
    link("waxwing-client", join(clients, "typescript"));

    const ports = await freePorts(PORTS_PER_NODE + 2);
    Object.assign(this, { webPort: ports + 4, metricsPort: ports + PORTS_PER_NODE + 1 });
    const address = `${HOST}:${ports + PORTS_PER_NODE}`;
    this.url = `http://${address}`;
    this.env = {
      PATH: process.env.PATH, LANG: "C.UTF-8", TMPDIR: folder, APP_URL: this.url, DJANGO_SETTINGS_MODULE: "settings",
      // This path comes before the client that is installed.
      PYTHONPATH: join(clients, "python/src"), PYTHONDONTWRITEBYTECODE: "1", PYTHONUNBUFFERED: "1",
    };
    const dev = this.launch([this.program, "dev", "--nodes=1", "--database", `--base-port=${ports}`]);
    await this.waitFor(dev, "the node is ready", () => dev.output.includes("Enter alone"));
    this.env.WAXWING_APP = dev.output.match(/WAXWING_APP=(app=\S+)/)[1];
    this.server = await this.launchWithPackage(KINDS[kind].server(address));
    await this.waitFor(this.server, "the server answers", () => fetch(this.url, { method: "HEAD" }).then(it => it.ok, () => false));
  }

  // Starts a command in a process group of its own.
  launch([program, ...args], env) {
    const child = spawn(program, args, { cwd: this.folder, env: { ...this.env, ...env }, detached: true });
    child.output = "";
    const log = text => { child.output += text; };
    child.on("error", log);
    for (const stream of [child.stdout, child.stderr]) stream.on("data", log);
    this.children.push(child);
    return child;
  }

  async launchWithPackage(command, env) {
    const child = this.launch(command, env);
    const [, file] = await this.waitFor(child, "the package is loaded", () => child.output.match(/^package: (.+)\n/m));
    assert.ok(file.startsWith(`${this.clients}/`), `the package is ${file}, and not that of ${this.clients}`);
    return child;
  }

  // Waits for a condition that needs this process.
  waitFor(child, what, condition) {
    return until(what, () => {
      assert.ok(!hasEnded(child), `${child.spawnargs.join(" ")} has ended with ${child.exitCode}:\n${child.output.slice(-500)}`);
      return condition();
    }, SECONDS);
  }

  async end(child) {
    child.kill();
    await until("the process has ended", () => hasEnded(child), SECONDS).finally(() => signalGroup(child, "SIGKILL"));
  }

  async withWorker(env, use) {
    const worker = await this.launchWithPackage(KINDS[this.kind].worker, env);
    await use(worker).finally(() => this.end(worker));
  }

  // Loading takes longer than most cases, so they share the page until one fails.
  async withPage(use) {
    const page = this.page ??= await this.browser.newPage();
    const errors = [];
    page.removeAllListeners("dialog").removeAllListeners("pageerror").on("pageerror", error => errors.push(error));
    page.setDefaultTimeout(SECONDS * 1000);
    if (!this.isPageGood) await page.goto(this.url);
    this.isPageGood = false;
    await page.waitForFunction("Boolean(window.bootstrap && window.Alpine && document.querySelector('.phx-connected'))");
    await use(page);
    assert.deepEqual(errors, []);
    this.isPageGood = true;
  }

  // Returns the ids of the jobs. A request can time out on a loaded machine, and is safe to repeat.
  async enqueue(kind, count) {
    const ids = [];
    const post = () => fetch(`${this.url}/start/${kind}/${kind}-${ids.length}`, { method: "POST" }).then(it => it.ok && it.text(), () => false);
    while (ids.length < count) ids.push(await this.waitFor(this.server, "the job is enqueued", post));
    return ids;
  }

  // The lines that the application has written with `record`.
  records(name) {
    const file = join(this.folder, `${name}.txt`);
    return existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
  }

  async stop({ keep }) {
    await this.page?.close();
    for (const child of this.children.toReversed()) if (!hasEnded(child)) await this.end(child).catch(console.error);
    if (!keep) return rmSync(this.folder, { recursive: true });
    for (const { spawnargs, output } of this.children) console.log(`--- ${spawnargs.join(" ")} in ${this.folder}\n${output.slice(-1000)}`);
  }
}
