#!/usr/bin/env node
// A random walk through the starters. From a seed, Chromium types, clicks, follows links, goes back
// and forward, downloads and reloads, while the backend and the nodes restart.
//
//   scripts/checks/web-clients/walk.mjs WAXWING [django | express] [--seeds 7,8 | --fresh 10] [--actions 200]
//
// The seeds walk side by side, each in its own team. The restarts are the same for each seed, but
// their exact moments differ between runs. walk/walker.mjs lists the checks.
//
// It needs PostgreSQL's programs, and the packages of scripts/checks and clients/typescript.
import { randomInt } from "node:crypto";
import { rmSync } from "node:fs";
import { parseArgs } from "node:util";
import { noChromium } from "../chromium.mjs";
import { NOTHING_CHECKED } from "../nodes.mjs";
import { createParent, createProject, planProject, run } from "./project.mjs";
import { walk } from "./walk/rounds.mjs";

const KINDS = ["django", "express"];
const { positionals: [program, ...chosen], values } = parseArgs({
  allowPositionals: true,
  options: { seeds: { type: "string" }, fresh: { type: "string", default: "1" }, actions: { type: "string", default: "200" } },
});
const isCount = text => /^[1-9]\d{0,8}$/.test(text);
if (!program || chosen.some(kind => !KINDS.includes(kind)) || ![values.fresh, values.actions, ...values.seeds?.split(",") ?? []].every(isCount)) {
  console.error("usage: scripts/checks/web-clients/walk.mjs WAXWING [django | express] [--seeds 7,8 | --fresh 10] [--actions 200]");
  process.exit(2);
}
if (noChromium) {
  console.log(`walk: not run (${noChromium})`);
  process.exit(NOTHING_CHECKED);
}

const parent = createParent();
let [passed, failed] = [0, 0];
for (const kind of chosen.length ? chosen : KINDS) {
  const seeds = values.seeds?.split(",").map(Number) ?? Array.from({ length: Number(values.fresh) }, () => randomInt(1, 1e9));
  const project = await planProject(program, parent, kind);
  await createProject(project);
  await run(["./serve", "install"], project.folder);
  const faults = await walk(project, seeds, Number(values.actions));
  passed += seeds.length - faults;
  failed += faults;
}
if (failed) console.log(`walk: the projects and their logs are in ${parent}`);
else rmSync(parent, { recursive: true });
console.log(`walk: ${passed} passed, ${failed} failed`);
process.exit(failed ? 1 : 0);
