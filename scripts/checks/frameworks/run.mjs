#!/usr/bin/env node
// Tests Pusher's libraries and Laravel in Chromium, against three nodes and haproxy on loopback:
//
//   npm ci --prefix scripts/checks
//   scripts/checks/frameworks/run.mjs WAXWING
//
// PYTHON names a Python with the packages of scripts/requirements.txt, and CHROMIUM a browser other
// than Debian's. xtask/src/ci/steps.rs lists the Debian packages. A failed run keeps its logs.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";
import { noChromium } from "../chromium.mjs";
import { NOTHING_CHECKED } from "../nodes.mjs";
import { Tests } from "../web-clients/check.mjs";
import { testLaravel } from "./laravel.mjs";
import { testPusher } from "./pusher.mjs";
import { SECONDS, Setup, becomes } from "./setup.mjs";

const [program] = process.argv.slice(2);
if (!program || program.startsWith("-")) {
  console.error("usage: scripts/checks/frameworks/run.mjs WAXWING");
  process.exit(2);
}
if (noChromium) {
  console.log(`frameworks: not run (${noChromium})`);
  process.exit(NOTHING_CHECKED);
}
// Debian installs haproxy in this folder, which is not in every user's PATH.
process.env.PATH += `${delimiter}/usr/sbin`;

const folder = mkdtempSync(join(tmpdir(), "waxwing-frameworks-"));
const tests = new Tests();
const setup = new Setup();
// Tests build on each other. After a failure, each further one could wait for its whole deadline.
const test = async (name, body) => (tests.failed ? tests.skip(name, "another test has failed") : tests.run(name, body, 3 * SECONDS));
try {
  await setup.start(resolve(program), folder);
  const [memberLeavesOnce, laravel] = await Promise.all([testPusher, testLaravel].map(group => group(test, setup)));
  await test("rolling restart: pages return", async () => {
    for (const node of setup.cluster.nodes) {
      // After SIGTERM, a node would take up to 20 s to move its pages.
      await node.run("drain", "--grace=4s");
      await becomes(() => node.process.exitCode, 0);
      await setup.cluster.restart(node);
    }
    await laravel.afterRestart();
  });
  await test("kill -9: a member on two nodes leaves once", memberLeavesOnce);
  await test("pages have no errors", async () => assert.deepEqual(setup.pageErrors, []));
} catch (error) {
  await tests.run("setup", () => Promise.reject(error));
} finally {
  await setup.stop();
}
if (tests.failed) {
  const logs = readdirSync(folder).filter(name => name.endsWith(".log")).map(name => join(folder, name));
  for (const log of logs) console.log(`--- end of ${log}\n${readFileSync(log, "utf8").slice(-2000)}`);
} else {
  rmSync(folder, { recursive: true });
}
console.log(`frameworks: ${tests.passed} passed, ${tests.failed} failed, ${tests.skipped} skipped`);
process.exit(tests.failed ? 1 : 0);
