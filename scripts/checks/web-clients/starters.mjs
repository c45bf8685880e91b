#!/usr/bin/env node
// Creates each starter with `waxwing new` outside the checkout, starts it with `./dev`, and uses it in
// Chromium. Only the ports and two more pages differ from what a user gets. Then it takes a short
// walk with restarts, as walk.mjs does, and runs the starter's tests in a clone, and its linter.
//
//   scripts/checks/web-clients/starters.mjs WAXWING [django | express]
//
//   CHROMIUM=path      default: the Chromium in the PATH
//   PYTHON=path        a Python with ruff
//
// `./dev` installs packages from PyPI and npm. The linter for Express is that of clients/typescript.
import assert from "node:assert/strict";
import { appendFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { launchChromium, noChromium } from "../chromium.mjs";
import { HOST, NOTHING_CHECKED, PORTS_PER_NODE, until } from "../nodes.mjs";
import { addCard, enter, expectEnd, isLive, meet, seesOnline, shows } from "./board.mjs";
import { Tests } from "./check.mjs";
import { abandonProfile, ask, expectAnswer, openProfile, saveProfile } from "./profile.mjs";
import { createParent, createProject, planProject, run, signal, start } from "./project.mjs";
import { walk } from "./walk/rounds.mjs";

// The longest time from `waxwing new` to the board in two windows.
const SECONDS_MAX = 60;
const [WALK_SEED, WALK_ACTIONS] = [1, 25];
const TITLE = "<script>window.ran=1</script> & <b>é";
const CLIENTS = fileURLToPath(new URL("../../../clients", import.meta.url));
const RUFF = [process.env.PYTHON ?? "python3", "-m", "ruff"];
const LINTERS = {
  django: [["check"], ["format", "--check"]].map(verb => [...RUFF, ...verb, "."]),
  express: [[`${CLIENTS}/typescript/node_modules/.bin/eslint`, "--config", `${CLIENTS}/typescript/eslint.config.mjs`, "."]],
};
const TEST_CLONE = `git init -q; git add -A; git -c user.name=ann -c user.email=ann@example.com commit -qm first
  git clone -q . "$PWD-clone"; "$PWD-clone/dev" test`;
// A file, and the lines to add to it. /plain has a part without a namespace, and /pid shows a restart.
const MORE_PAGES = {
  django: ["config/urls.py", `

def plain(request):
    from django.template import engines

    text = '<!doctype html>{% load waxwing %}{% live_script %}{% live "NewCard" team=1 %}'
    return views.HttpResponse(engines["django"].from_string(text).render({}, request))


@views.login_not_required
def pid(request):
    import os

    return views.HttpResponse(str(os.getpid()))


urlpatterns += [path("plain", plain), path("pid", pid)]
`],
  express: ["teams.js", `
teams.get('/plain', requireLogin, async (req, res) => {
  res.send(page(req, 'Plain', await newCard(req.user.id, { team: 1 })));
});
teams.get('/pid', (req, res) => res.json(process.pid));
`],
};

const [program, ...chosen] = process.argv.slice(2);
if (!program || program.startsWith("-") || chosen.some(kind => !LINTERS[kind])) {
  console.error("usage: scripts/checks/web-clients/starters.mjs WAXWING [django | express]");
  process.exit(2);
}

// Runs in a page. Its first WebSocket goes to this port, and later ones go to any node.
function connectFirstTo(port) {
  window.WebSocket = class extends WebSocket {
    constructor(address, protocols) {
      super(Object.assign(new URL(address), port && { port }), protocols);
      port = undefined;
    }
  };
}

// Returns the project.
async function use(tests, browser, parent, kind) {
  const project = await planProject(program, parent, kind);
  const { folder, base, port, url } = project;
  const errors = [];
  const open = async () => {
    const context = await browser.newContext();
    context.on("weberror", error => errors.push(error.error()));
    // The script names the reason of each failed event.
    context.on("console", line => { if (line.text().startsWith("waxwing: ")) dev.output += `page: ${line.text()}\n`; });
    return context.newPage();
  };
  let [ann, bob] = [await open(), await open()];
  let dev, board;
  // Each step needs the earlier ones.
  const failed = tests.failed;
  const step = (what, test, seconds) => tests.failed === failed && tests.run(`${kind}: ${what}`, test, seconds);

  const startDev = (...options) => {
    dev = start(["./dev", "--base-port", `${base}`, ...options], folder);
    return until("the server answers", () => {
      assert.equal(dev.child.exitCode, null, "./dev has ended");
      return fetch(`http://${HOST}:${port}/signup`).then(answer => answer.ok, () => false);
    }, 240);
  };
  const stopDev = async () => {
    await Promise.all([ann, bob].map(page => page.context().close()));
    signal(dev.child.pid, "SIGINT");
    await until("./dev has ended", () => dev.hasEnded);
    for (const address of [port, base + 4]) await assert.rejects(fetch(`http://${HOST}:${address}/`));
  };
  const restartServer = async () => {
    const readPid = () => ann.request.get(`${url}/pid`).then(answer => answer.json()).catch(() => undefined);
    const pid = await until("the server answers", readPid);
    // The server restarts when its code is saved.
    const file = join(folder, MORE_PAGES[kind][0]);
    writeFileSync(file, readFileSync(file));
    await until("the server has restarted", async () => (await readPid() ?? pid) !== pid, 60);
  };
  const answers = (node, path) => fetch(`http://${HOST}:${base + (node - 1) * PORTS_PER_NODE + 4}${path}`).then(answer => answer.ok, () => false);
  const type = (key, nodes) => dev.child.stdin.write(nodes.map(node => `${key} ${node}\n`).join(""));

  // Ann logs out in one window, and logs in on another device. The `late` nodes return after the removal.
  const logOutWithoutNodes = async late => {
    const [plain, second, device] = [await ann.context().newPage(), await ann.context().newPage(), await open()];
    await Promise.all([plain.goto(`${url}/plain`), second.goto(url)]);
    await Promise.all([ann, plain].map(isLive));
    type("kill", [1, 2, 3]);
    for (const node of [1, 2, 3]) await until(`node ${node} has ended`, async () => !await answers(node, "/v1/live.js"));
    await Promise.all([second.waitForURL(/\/logout|\/login/), second.click("#logout")]);
    await restartServer();
    await enter(device, `${url}/login`, "ann");

    type("restart", [1, 2, 3].filter(node => !late.includes(node)));
    await until("a node has returned", () => answers(1, "/v1/live.js"));
    await device.goto(board);
    // The backend can't refuse the part of /plain, so only the removal ends it.
    await Promise.all([ann, plain].map(page => page.waitForURL(/\/login/)));

    type("restart", late);
    for (const node of late) await until(`node ${node} has returned`, () => answers(node, "/v1/live.js"));
    await isLive(device);
    await addCard(device, "After the outage");
    await shows(device, ".card", "After the outage");
    assert.deepEqual(errors, []);
    await device.context().close();
  };

  let seconds;
  await step("two users see each other on a new board", async () => {
    const begin = performance.now();
    await createProject(project);
    appendFileSync(join(folder, MORE_PAGES[kind][0]), MORE_PAGES[kind][1]);
    await startDev();
    const started = (performance.now() - begin) / 1000;

    board = await meet(url, ann, bob);
    seconds = (performance.now() - begin) / 1000;
    console.log(`${kind}: ${seconds.toFixed(1)} s from waxwing new to the board, ${started.toFixed(1)} s of them to install and start`);
  }, 300);

  await step("a card appears as text in both windows", async () => {
    await addCard(ann, TITLE);
    for (const page of [ann, bob]) await shows(page, ".card", TITLE);
    // The backend renders the first HTML without a node.
    await bob.reload();
    await Promise.all([isLive(bob), shows(bob, ".card", TITLE)]);
    for (const page of [ann, bob]) {
      assert.equal(await page.locator(".card script, .card b").count(), 0);
      assert.equal(await page.evaluate("window.ran"), undefined);
    }
  });

  await step("two users see who views a card, and a double click deletes one card", async () => {
    for (const page of [ann, bob]) await page.click(".card a");
    await seesOnline(ann, ["ann", "bob"], "#viewers");
    await bob.click(".card:nth-child(2) a");
    await seesOnline(ann, ["ann"], "#viewers");
    await isLive(bob);
    bob.once("dialog", dialog => dialog.accept());
    await bob.dblclick("#delete");
    await bob.waitForURL(board);
    await ann.click("#close");
    await ann.waitForURL(board);
    await until("one card is left", async () => await ann.locator(".card").count() === 1);
  });

  await step("the report needs no worker with SQLite", async () => {
    await ann.click("#build-report");
    await shows(bob, "#report", "1 to do, 0 doing, 0 done");
  });

  await step("an answer streams to two windows without a worker, until the user stops it", async () => {
    const second = await ann.context().newPage();
    await second.goto(board);
    await isLive(second);
    await ask(ann);
    await second.click("#stop");
    await expectAnswer(ann, { isComplete: false });
    await second.close();
  });

  await step("the dialog of the profile forgets abandoned text", () => abandonProfile(ann));

  await step("leaving the team needs a confirmation, and ends the board in another window", async () => {
    await bob.click("#leave-team");
    await bob.reload();
    await expectEnd(bob, board, "#leave-team");
    await seesOnline(ann, ["ann"]);
  });

  await step("logout ends the parts of all namespaces, until the next login", async () => {
    const plain = await ann.context().newPage();
    await plain.goto(`${url}/plain`);
    await isLive(plain);
    await expectEnd(ann, board, "#logout");
    await plain.waitForURL(/\/login/);
    await enter(ann, `${url}/login`, "ann");
    await ann.goto(board);
    await isLive(ann);
    await addCard(ann, "Back again");
    await shows(ann, ".card", "Back again");
    assert.deepEqual(errors, []);
  });

  await step("a logout holds if the nodes are down, also after a restart", () => logOutWithoutNodes([3]), 180);

  await step("Ctrl-C ends the nodes and the server", stopDev);

  await step("a worker builds the report, and pages show its progress", async () => {
    appendFileSync(join(folder, ".env"), "\nREPORT_SECONDS=3\n");
    [ann, bob] = await Promise.all([open(), open(), startDev("--database")]);
    board = await meet(url, ann, bob);
    await ann.click("#build-report");
    await bob.waitForFunction(() => document.querySelector("#report progress")?.value > 0);
    await ann.reload();
    for (const page of [ann, bob]) await shows(page, "#report", "1 to do, 0 doing, 0 done");
    assert.deepEqual(errors, []);
  }, 300);

  await step("a worker's answer survives kill -9 of the node", async () => {
    await ann.addInitScript(connectFirstTo, base + PORTS_PER_NODE + 4);
    await ann.reload();
    await isLive(ann);
    await ask(ann);
    await Promise.all([ann.waitForEvent("websocket"), dev.child.stdin.write("kill 2\n")]);
    await expectAnswer(ann, { isComplete: true });
    assert.doesNotMatch(await bob.content(), /You asked/);
  }, 120);

  await step("text, password and photo survive a restart of the backend", async () => {
    await openProfile(ann);
    await restartServer();
    await saveProfile(ann);
    assert.deepEqual(errors, []);
  }, 120);

  await step("such a logout also holds with PostgreSQL", () => logOutWithoutNodes([]), 180);

  await step("Ctrl-C also ends the worker", stopDev);
  await step(`the board needs at most ${SECONDS_MAX} s`, () => assert.ok(seconds <= SECONDS_MAX));
  if (dev && tests.failed > failed) console.log(`${kind}: output of ./dev:\n${dev.output}`);
  if (dev && !dev.hasEnded) signal(dev.child.pid, "SIGTERM");
  return project;
}

if (noChromium) {
  console.log(`starters: not run (${noChromium})`);
  process.exit(NOTHING_CHECKED);
}
const tests = new Tests();
const parent = createParent();
const browser = await launchChromium();
const projects = [];
for (const kind of chosen.length ? chosen : Object.keys(LINTERS)) projects.push(await use(tests, browser, parent, kind));
await browser.close();
// A walk mostly waits for its restarts, so the rest runs meanwhile.
const walks = tests.failed ? [] : projects.map(project => tests.run(`${project.kind}: a short walk`, async () => {
  assert.equal(await walk(project, [WALK_SEED], WALK_ACTIONS), 0);
}, 300));
await Promise.all([...walks, ...projects.map(async ({ kind, folder }) => {
  await tests.run(`${kind}: the tests of a clone`, () => run(["sh", "-ec", TEST_CLONE], folder), 240);
  await tests.run(`${kind}: its linter`, () => Promise.all(LINTERS[kind].map(linter => run(linter, folder))));
})]);
if (tests.failed) console.log(`starters: the projects are in ${parent}`);
else rmSync(parent, { recursive: true });
console.log(`starters: ${tests.passed} passed, ${tests.failed} failed`);
process.exit(tests.failed ? 1 : 0);
