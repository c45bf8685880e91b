// Creates a starter as a user does, and runs commands in it. They end with this process.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { PORTS_PER_NODE, freePorts } from "../nodes.mjs";

/**
 * @typedef {object} Project
 * @property {"django" | "express"} kind
 * @property {string} program the path of `waxwing`
 * @property {string} folder
 * @property {number} base the first port of its three nodes
 * @property {number} port the port of its server
 * @property {string} url
 */

// A user's shell has none of the variables of the tests.
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(WAXWING|PYTHON)/.test(name)));
const groups = new Set();

// Sends a signal to a process group, as a terminal does. Returns whether the group has a process.
export function signal(group, name) {
  try {
    return process.kill(-group, name);
  } catch {
    return false;
  }
}
process.on("exit", () => groups.forEach(group => signal(group, "SIGTERM")));
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => process.exit(1));

// Starts a command in a process group of its own.
export function start([command, ...args], cwd, variables = {}) {
  const child = spawn(command, args, { cwd, env: { ...env, ...variables }, detached: true });
  const started = { child, output: "", hasEnded: false };
  for (const stream of [child.stdout, child.stderr]) stream.on("data", data => { started.output += data; });
  groups.add(child.pid);
  // Its output closes when the last process that has inherited it ends.
  started.closed = once(child, "close").catch(error => { started.output += error; }).then(() => {
    started.hasEnded = true;
    groups.delete(child.pid);
  });
  return started;
}

export async function run(command, cwd) {
  const started = start(command, cwd);
  started.child.stdin.end();
  await started.closed;
  assert.equal(started.child.exitCode, 0, `${command.join(" ")}:\n${started.output}`);
  return started.output;
}

// Returns a new folder for projects.
export function createParent() {
  const parent = mkdtempSync(join(tmpdir(), "waxwing-starters-"));
  // Under root, PostgreSQL runs as another user.
  chmodSync(parent, 0o755);
  return parent;
}

/**
 * Gives the project in `parent` free ports, without creating it.
 * @returns {Promise<Project>}
 */
export async function planProject(program, parent, kind) {
  const base = await freePorts(3 * PORTS_PER_NODE + 1);
  const port = base + 3 * PORTS_PER_NODE;
  return { kind, program: resolve(program), folder: join(parent, `my-${kind}_board`), base, port, url: `http://localhost:${port}` };
}

/** @param {Project} project */
export async function createProject({ kind, program, folder, url }) {
  await run([program, "new", kind, `my-${kind}_board`], join(folder, ".."));
  const file = join(folder, ".env");
  writeFileSync(file, readFileSync(file, "utf8").replace("http://localhost:8000", url));
}
