#!/usr/bin/env node
// Tests the demo of `waxwing dev` in Chromium, with its buttons and its count of lost messages.
// run.mjs runs these tests. Alone, this script also makes the picture of the manual:
//
//   scripts/checks/web-clients/demo.mjs WAXWING FOLDER
//   cp FOLDER/demo.png docs/images/
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { launchChromium } from "../chromium.mjs";
import { freePorts, PORTS_PER_NODE, until } from "../nodes.mjs";
import { Tests } from "./check.mjs";

const DESKTOP = { viewport: { width: 1100, height: 680 } };
const PHONE = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true, deviceScaleFactor: 2 };

// The application's rules forbid all that the demo does.
async function startDev(program, folder) {
  const cwd = mkdtempSync(join(folder, "app-"));
  writeFileSync(join(cwd, "waxwing.app.toml"), '[[app]]\nname = "shop"\nrule = [{ pattern = "*", join = "off" }]\n');
  const dev = spawn(program, ["dev", "--base-port", await freePorts(3 * PORTS_PER_NODE)], { cwd });
  process.on("exit", () => dev.kill());
  let output = "";
  for (const stream of [dev.stdout, dev.stderr]) stream.on("data", text => { output += text; });
  const [, address] = await until(() => `dev prints the demo\n${output}`, () => /demo +(http\S+)\n/.exec(output), 60);
  return { dev, address };
}

export async function testButtons(tests, program, folder) {
  const { dev, address } = await startDev(program, folder);
  const browser = await launchChromium({ flags: ["--disable-lcd-text"] });
  const errors = [];
  const open = async (user, options, url = address, prepare = () => {}) => {
    const page = await (await browser.newContext(options)).newPage();
    page.on("pageerror", error => errors.push(`${user}: ${error}`));
    await page.addInitScript(name => { sessionStorage.user ??= name; }, user);
    await prepare(page);
    await page.goto(url);
    await nodeOf(page);
    // The highest count, because one that rises and falls again is wrong, too.
    await page.locator("#lost").evaluate(lost => {
      globalThis.mostLost = 0;
      const note = () => { globalThis.mostLost = Math.max(globalThis.mostLost, Number(lost.textContent)); };
      new MutationObserver(note).observe(lost, { childList: true });
    });
    return page;
  };
  const nodeOf = (page, not) => until("the window is on a node", async () => {
    const node = /node (\w)/.exec(await page.locator("#state").textContent())?.[1];
    return node !== not && node;
  }, 30);
  const button = (page, name) => page.getByRole("button", { name });
  const received = async page => Number((await page.locator("#received").textContent()).replaceAll(",", ""));
  const receivesMore = async page => {
    const before = await received(page);
    await until("more numbers arrive", async () => await received(page) > before + 2, 30);
  };
  const say = async (from, text, to) => {
    await from.locator("#text").fill(text);
    await from.locator("#text").press("Enter");
    await to.locator("#talk p", { hasText: text }).waitFor();
  };
  const shoot = async (page, name) => {
    for (const [colorScheme, suffix] of [["dark", "-dark"], ["light", ""]]) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: join(folder, `${name}${suffix}.png`), fullPage: true, animations: "disabled" });
    }
  };

  try {
    await tests.run("demo: a button kills the window's node, and no message is lost", async () => {
      const ann = await open("Ann", DESKTOP);
      await shoot(ann, "demo-empty");
      await say(ann, "Is anybody here?", ann);
      const bob = await open("Bob", PHONE);
      await bob.locator("#talk li", { hasText: "from history" }).waitFor();
      await say(bob, "Yes. Kill your node, and see what happens.", ann);
      const node = await nodeOf(ann);
      assert.notEqual(await nodeOf(bob), node);

      await button(ann, `Kill node ${node}`).press("Enter");
      await button(ann, `Start node ${node}`).waitFor();
      await say(bob, "Are you still there?", ann);
      await nodeOf(ann, node);
      await say(ann, "Still here, and nothing is missing.", bob);
      for (const page of [ann, bob]) {
        await receivesMore(page);
        assert.equal(await page.evaluate(() => globalThis.mostLost), 0);
        assert.deepEqual(await page.locator("#talk .note", { hasText: /left|missing|sent/ }).allTextContents(), []);
      }

      await bob.locator("#chat").hover({ position: { x: 265, y: 85 } });
      await ann.locator("#chat").hover({ position: { x: 400, y: 110 } });
      await ann.locator(".cursor", { hasText: "Bob" }).waitFor();
      await bob.locator(".cursor", { hasText: "Ann" }).waitFor();
      await ann.locator("#text").blur();
      await shoot(ann, "demo");
      await shoot(bob, "demo-phone");
      assert.ok(await bob.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "the page is too wide");

      await say(bob, "<b>text</b>", ann);
      await button(bob, `Start node ${node}`).tap();
      await ann.locator(`#node-${node}.ready`).waitFor();
      await Promise.all([ann, bob].map(page => page.context().close()));
    }, 120);

    await tests.run("demo: without the token, the page says how to get the buttons", async () => {
      const page = await open("Max", DESKTOP, address.split("#")[0]);
      assert.match(await page.locator("#hint").textContent(), /#dev=/);
      assert.equal(await button(page, "Kill").count(), 0);
      await shoot(page, "demo-without-token");
      await page.context().close();
    });

    await tests.run("demo: the count rises if all nodes die with messages", async () => {
      let isCut = false;
      const cutSocket = page => page.routeWebSocket(/websocket/, socket => {
        socket.connectToServer().onMessage(message => isCut || socket.send(message));
      });
      const page = await open("Eve", DESKTOP, address, cutSocket);
      await receivesMore(page);
      isCut = true;
      for (let left = 3; left > 0; left -= 1) await page.waitForResponse(it => it.url().includes("publish") && it.ok());
      for (const action of ["Kill", "Start"]) {
        for (const node of "abc") await button(page, `${action} node ${node}`).click();
        if (action === "Kill") await button(page, "Start node c").waitFor();
        isCut = false;
      }
      await until("the count rises", async () => Number(await page.locator("#lost").textContent()) >= 2, 40);
    }, 90);
    await tests.run("demo: no errors in the pages of dev", async () => assert.deepEqual(errors, []));
  } finally {
    await browser.close();
    if (dev.kill()) await once(dev, "exit");
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const [program, folder] = process.argv.slice(2).map(path => resolve(path));
  mkdirSync(folder, { recursive: true });
  const tests = new Tests();
  await testButtons(tests, program, folder);
  process.exit(tests.failed ? 1 : 0);
}
