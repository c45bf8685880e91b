#!/usr/bin/env node
// Runs two applications of version 0.3.0, unchanged, with the node WAXWING and the packages of each
// FOLDER, in Chromium on loopback. Unlike the starters, they use Bootstrap, Alpine, computed hidden
// inputs, a lock and a port in a module of jobs, and a slow and failing route for webhooks.
// Never adapt django/, node/ or common/ to a later version: a failure is a break of compatibility.
//
//   npm ci --prefix scripts/checks
//   scripts/checks/untidy/run.mjs WAXWING FOLDER...
//
// Each FOLDER has `clients`, and the first one is the version under test. The script builds a client
// for Node.js that has no `dist`. PYTHON names a Python with Django and the client's dependencies,
// and CHROMIUM a browser other than Debian's. Needs PostgreSQL. A failed application keeps its folder.
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, realpathSync } from "node:fs";
import { join, resolve } from "node:path";
import { launchChromium, noChromium } from "../chromium.mjs";
import { NOTHING_CHECKED } from "../nodes.mjs";
import { SECONDS } from "../recipes/project.mjs";
import { Tests } from "../web-clients/check.mjs";
import { Application, KINDS } from "./application.mjs";
import { GROUPS } from "./cases.mjs";

const [program, ...folders] = process.argv.slice(2);
if (!folders.length || program.startsWith("-") || !process.env.PYTHON) {
  console.error("usage: PYTHON=VENV/bin/python scripts/checks/untidy/run.mjs WAXWING FOLDER...");
  process.exit(2);
}
if (noChromium) {
  console.log(`untidy applications: not run (${noChromium})`);
  process.exit(NOTHING_CHECKED);
}
for (const name of ["SIGINT", "SIGTERM"]) process.on(name, () => process.exit(1));

const tests = new Tests();
const failures = [];

// Returns whether the test has passed.
async function test(name, body) {
  let hasPassed = false;
  await tests.run(name, () => body().then(() => { hasPassed = true; }), 4 * SECONDS);
  if (!hasPassed) failures.push(name);
  return hasPassed;
}

async function build(cwd) {
  const options = { cwd, stdio: "inherit", timeout: 4 * SECONDS * 1000 };
  execFileSync("npm", ["ci", "--ignore-scripts", "--prefer-offline", "--loglevel=error", "--no-audit", "--no-fund"], options);
  execFileSync(process.execPath, ["scripts/build.mjs", "--quick"], options);
}

async function use(title, app) {
  if (await test(`${title}: starts`, () => app.start())) {
    await Promise.all(GROUPS.map(async cases => {
      for (const [name, body] of Object.entries(cases)) await test(`${title}: ${name}`, () => body(app));
    }));
  }
  await app.stop({ keep: failures.some(name => name.startsWith(title)) });
}

const browser = await launchChromium();
for (const [at, sources] of folders.map(it => realpathSync(it)).entries()) {
  const client = join(sources, "clients/typescript");
  const version = at === 0 ? "today" : JSON.parse(readFileSync(join(client, "package.json"))).version;
  if (!existsSync(join(client, "dist"))) await test(`the client of ${version} builds`, () => build(client));
  await Promise.all(Object.keys(KINDS).map(kind => {
    const title = `${kind} with the package of ${version}`;
    return use(title, new Application({ kind, program: resolve(program), sources, browser }));
  }));
}
await browser.close();
for (const name of failures) console.log(`failed: ${name}`);
console.log(`untidy applications: ${tests.passed} passed, ${tests.failed} failed`);
process.exit(tests.failed ? 1 : 0);
