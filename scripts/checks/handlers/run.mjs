#!/usr/bin/env node
// Tests handlers with three real nodes on loopback:
//
//   scripts/checks/handlers/run.mjs WAXWING [--clients N] [--joins N] [--only NAME]
//
// - examples: each backend of examples/handlers moderates a chat with phoenix.js
// - outage: the handler is killed and hangs, while N clients (1000) send events
// - death: a node is killed, and half of its clients return to others
// - rush: N clients (5000) join within 2 s, which is more than the handler can answer
//
// The last line is the summary. The exit code is 0 if no test has failed, 1 if one has failed, and 2
// if the tests could not start. Examples whose programs are missing are reported as skipped.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join, resolve } from "node:path";
import { parseArgs } from "node:util";

const fail = text => { console.error(text); process.exit(2); };
const usage = "usage: scripts/checks/handlers/run.mjs WAXWING [--clients N] [--joins N] [--only NAME]";
const options = { clients: { type: "string", default: "1000" }, joins: { type: "string", default: "5000" }, only: { type: "string" } };
function parse() {
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    return fail(`${error.message}\n${usage}`);
  }
}
const { values, positionals: [program, ...rest] } = parse();
const [clients, joins] = [values.clients, values.joins].map(Number);
if (!program || rest.length || ![clients, joins].every(it => it >= 10 && it % 10 === 0)) fail(`${usage}\nN must be a multiple of 10`);

// Debian installs servers in this folder, which is not in every user's PATH.
process.env.PATH += `${delimiter}/usr/sbin`;
await import("phoenix").catch(() =>
  fail("handlers: missing npm packages: npm ci --prefix scripts/checks"));

const { Tests } = await import("../web-clients/check.mjs");
const { Cluster } = await import("../web-clients/cluster.mjs");
const { freePorts } = await import("../nodes.mjs");
const groups = {
  examples: (await import("./examples.mjs")).testExamples,
  outage: (await import("./outage.mjs")).testOutage,
  death: (await import("./death.mjs")).testDeath,
  rush: (await import("./rush.mjs")).testRush,
};
const chosen = values.only ? [groups[values.only] ?? fail(`${usage}\nNAME must be one of ${Object.keys(groups).join(", ")}`)] : Object.values(groups);

const folder = mkdtempSync(join(tmpdir(), "waxwing-handlers-"));
const ports = await freePorts(Cluster.PORTS + 1);
const url = `http://127.0.0.1:${ports + Cluster.PORTS}/waxwing`;
// All clients have the same address, so its limits must be high.
const flags = ["--development-handler", url, "--limits-web-connections", "20000", "--limits-web-requests", "20000"];
const cluster = await Cluster.start(resolve(program), folder, ports, flags)
  .catch(error => fail(`handlers: ${error.message}`));
// Nodes and the handler end with this process. The load balancer does not.
process.on("exit", () => cluster.balancer.kill());
for (const signal of ["SIGHUP", "SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
const tests = new Tests();
try {
  for (const test of chosen) await test(tests, { cluster, url, folder, clients, joins });
} finally {
  await cluster.stop();
}
if (tests.failed) {
  for (const node of cluster.nodes) console.log(`--- end of the log of node ${node.name}\n${node.logEnd()}`);
  console.log(`logs: ${folder}`);
} else {
  rmSync(folder, { recursive: true });
}
console.log(`handlers: ${tests.passed} passed, ${tests.failed} failed, ${tests.skipped} skipped`);
process.exit(tests.failed ? 1 : 0);
