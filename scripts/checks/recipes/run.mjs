#!/usr/bin/env node
// Runs the code blocks of docs/recipes/{llm,fastapi,yjs}.md with `waxwing dev` and Chromium on loopback:
//
//   npm ci --prefix scripts/checks
//   scripts/checks/recipes/run.mjs WAXWING [RECIPE...]
//
// PYTHON names the Python of a venv with clients/python and the packages of requirements.txt in this
// folder, and CHROMIUM a browser other than Debian's. A failed recipe keeps its folder.
import { resolve } from "node:path";
import { launchChromium, noChromium } from "../chromium.mjs";
import { NOTHING_CHECKED } from "../nodes.mjs";
import { Tests } from "../web-clients/check.mjs";
import { testFastapi, testFlask } from "./chat.mjs";
import { testLlm } from "./llm.mjs";
import { Project, SECONDS } from "./project.mjs";
import { testYjs } from "./yjs.mjs";

// The page and the test of each recipe.
const RECIPES = { llm: ["llm", testLlm], fastapi: ["fastapi", testFastapi], flask: ["fastapi", testFlask], yjs: ["yjs", testYjs] };

const [program, ...chosen] = process.argv.slice(2);
if (!program || program.startsWith("-") || !process.env.PYTHON || !chosen.every(name => name in RECIPES)) {
  console.error(`usage: PYTHON=VENV/bin/python scripts/checks/recipes/run.mjs WAXWING [${Object.keys(RECIPES).join("|")}]...`);
  process.exit(2);
}
if (noChromium) {
  console.log(`recipes: not run (${noChromium})`);
  process.exit(NOTHING_CHECKED);
}

const tests = new Tests();
const browser = await launchChromium();
for (const name of chosen.length ? chosen : Object.keys(RECIPES)) {
  const [page, testRecipe] = RECIPES[name];
  const project = new Project(page, browser);
  let isGood = true;
  // The tests of a recipe build on each other, so the first failure ends them.
  const test = async (what, body) => {
    if (!isGood) return tests.skip(`${name}: ${what}`, "an earlier test has failed");
    isGood = false;
    await tests.run(`${name}: ${what}`, () => body().then(() => { isGood = true; }), 3 * SECONDS);
  };
  await test("nodes accept the rule", () => project.start(resolve(program)));
  await testRecipe(test, project);
  await test("pages have no errors", async () => project.checkPages());
  await project.stop({ keep: !isGood });
}
await browser.close();
console.log(`recipes: ${tests.passed} passed, ${tests.failed} failed, ${tests.skipped} skipped`);
process.exit(tests.failed ? 1 : 0);
