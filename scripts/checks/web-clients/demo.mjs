#!/usr/bin/env node
// Tests the demo of `waxwing dev` in Chromium, with its buttons and its count of lost messages.
// run.mjs runs these tests. Alone, this script also makes the picture of the manual:
//
//   scripts/checks/web-clients/demo.mjs WAXWING FOLDER
//   cp FOLDER/demo.png docs/images/
//
// Two windows chat through 3 kills, and 1 stop that ends in a kill. `--kills 20 --stops 5` sets more.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { launchChromium } from "../chromium.mjs";
import { freePorts, PORTS_PER_NODE, until } from "../nodes.mjs";
import { Tests } from "./check.mjs";

const DESKTOP = { viewport: { width: 1100, height: 680 } };
const PHONE = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true, deviceScaleFactor: 2 };
const TROUBLES = { kills: 3, stops: 1 };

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

// Runs in a window, and sends 20 messages a second. It collects the lines, because the demo keeps only the last ones.
function startChatter() {
  const chatter = globalThis.chatter = { sent: 0, lines: [] };
  const note = changes => chatter.lines.push(...changes.flatMap(({ addedNodes }) => [...addedNodes]));
  new MutationObserver(note).observe(document.getElementById("talk"), { childList: true });
  const start = performance.now();
  chatter.timer = setInterval(() => {
    // A busy machine skips calls.
    for (const due = (performance.now() - start) / 50; chatter.sent < due;) {
      document.getElementById("text").value = `${sessionStorage.user} ${chatter.sent += 1}`;
      // `requestSubmit` would lay the page out for each message.
      document.forms[0].dispatchEvent(new Event("submit"));
    }
  }, 50);
}

export async function testButtons(tests, program, folder, troubles = TROUBLES) {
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
  }, 45);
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

    await tests.run("demo: own messages show their state, and losses count", async () => {
      // `next` takes the page's next frame with an event, in place of the node.
      const takers = new Map();
      const next = event => new Promise(resolve => takers.set(event, resolve));
      const intercept = page => page.routeWebSocket(/websocket/, socket => {
        const node = socket.connectToServer();
        socket.onMessage(frame => {
          const [joinRef, ref, topic, event] = JSON.parse(frame);
          const take = takers.get(event);
          if (!takers.delete(event)) return node.send(frame);
          const refusal = [joinRef, ref, topic, "phx_reply", { status: "error", response: { reason: "forbidden" } }];
          take({ forward: () => node.send(frame), refuse: () => socket.send(JSON.stringify(refusal)) });
        });
      });
      const page = await open("Eve", DESKTOP, address, intercept);
      const hasLost = count => page.locator("#lost", { hasText: new RegExp(`^${count}$`) }).waitFor();
      for (const [action, state, lost] of [["forward", "sent", 0], ["refuse", "failed", 1]]) {
        const frame = next("chat");
        await say(page, `to be ${state}`, page);
        const delivery = page.locator("#talk li", { hasText: `to be ${state}` }).locator(".delivery");
        assert.equal(await delivery.textContent(), "sending");
        (await frame)[action]();
        await delivery.getByText(state, { exact: true }).waitFor();
        await hasLost(lost);
      }
      await next("number");
      await hasLost(2);
      await page.context().close();
    });

    await tests.run("demo: a new name keeps the typed text", async () => {
      const page = await open("Joe", DESKTOP);
      await say(page, "Under my first name", page);
      await page.locator("#talk li", { hasText: "first name" }).getByText("sent").waitFor();
      await page.locator("#text").fill("Typed before");
      await page.locator("#user").fill("Zoe");
      await page.locator("#text").focus();
      await page.keyboard.press("End");
      await page.keyboard.type(" and after");
      await page.locator("#people li", { hasText: "Zoe" }).waitFor();
      assert.equal(await page.locator("#text").inputValue(), "Typed before and after");
      await page.keyboard.press("Enter");
      await page.locator("#talk li", { hasText: /Zoe.*sentTyped before and after/ }).waitFor();
      await receivesMore(page);
      assert.equal(await page.locator("#talk li", { hasText: "first name" }).count(), 1);
      assert.equal(await page.evaluate(() => globalThis.mostLost), 0);
      await page.context().close();
    });

    const { kills, stops } = troubles;
    await tests.run(`demo: each message shows once through ${kills} kills and ${stops} stops`, async () => {
      const pages = [await open("Kim", DESKTOP), await open("Lee", DESKTOP)];
      for (const page of pages) await page.evaluate(startChatter);
      const sentCounts = () => Promise.all(pages.map(page => page.evaluate(() => globalThis.chatter.sent)));
      const catchUp = async () => {
        const counts = await sentCounts();
        for (const page of pages) {
          for (const [at, user] of ["Kim", "Lee"].entries()) {
            const has = text => {
              const line = globalThis.chatter.lines.findLast(it => it.lastChild.textContent === text);
              return line !== undefined && line.dataset.delivery !== "sending";
            };
            const text = `${user} ${counts[at]}`;
            await until(`both windows show ${text}`, () => counts[at] === 0 || page.evaluate(has, text), 90);
          }
        }
        return counts;
      };
      const all = kills + stops;
      for (let round = 0; round < all; round += 1) {
        const page = pages[round % 2];
        const node = await nodeOf(page);
        if (Math.floor((round + 1) * stops / all) > Math.floor(round * stops / all)) {
          dev.stdin.write(`s${"abc".indexOf(node) + 1}\n`);
          // In turn, the kill comes after the window has left the node, and before.
          if (Math.floor(round * stops / all) % 2 === 0) await nodeOf(page, node);
          else await page.locator('[data-delivery="sending"]').nth(40).waitFor();
        }
        // Roles and real clicks are too slow in a window that is so busy.
        await page.locator(`#node-${node}:not(.down) button`).dispatchEvent("click");
        await nodeOf(page, node);
        await catchUp();
        await page.locator(`#node-${node}.down button`).dispatchEvent("click");
        await page.locator("#nodes .ready").nth(2).waitFor({ timeout: 60_000 });
        await catchUp();
      }
      for (const page of pages) await page.evaluate(() => clearInterval(globalThis.chatter.timer));
      const counts = await catchUp();
      for (const page of pages) {
        const lines = await page.evaluate(() => globalThis.chatter.lines.map(line => [line.lastChild.textContent, line.dataset.delivery ?? "other"]));
        for (const [at, user] of ["Kim", "Lee"].entries()) {
          const shown = lines.filter(([text]) => text.startsWith(`${user} `) && /\d$/.test(text));
          const expected = number => `${user} ${number},${page === pages[at] ? "sent" : "other"}`;
          const wrong = shown.findIndex((line, before) => `${line}` !== expected(before + 1));
          assert.equal(wrong, -1, `${expected(wrong + 1)} is expected in: ${shown.slice(Math.max(wrong - 2, 0), wrong + 5).join("; ")}`);
          assert.equal(shown.length, counts[at]);
        }
        assert.deepEqual(lines.filter(([text]) => /missing/.test(text)), []);
        assert.equal(await page.evaluate(() => globalThis.mostLost), 0);
      }
      console.log(`demo: the windows have sent ${counts.join(" and ")} messages`);
    }, 60 * (1 + kills + 2 * stops));
    await Promise.all(browser.contexts().map(context => context.close()));

    await tests.run("demo: a reload without nodes shows the buttons, and recovers", async () => {
      const page = await open("Sam", DESKTOP);
      const link = await page.locator("#status-page").evaluate(it => it.href);
      assert.equal(link, new URL(`status-page/${new URL(address).hash}`, address).href);
      for (const node of "abc") {
        await button(page, `Kill node ${node}`).click();
        await button(page, `Start node ${node}`).waitFor();
      }
      await page.reload();
      for (const node of "abc") await button(page, `Start node ${node}`).click();
      await nodeOf(page);
      await say(page, "Back again", page);
      await page.locator("#talk li", { hasText: "Back again" }).getByText("sent").waitFor();
      await receivesMore(page);
    }, 90);
    await tests.run("demo: no errors in the pages of dev", async () => assert.deepEqual(errors, []));
  } finally {
    await browser.close();
    if (dev.kill()) await once(dev, "exit");
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const options = { kills: { type: "string" }, stops: { type: "string" } };
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  const { kills, stops } = { ...TROUBLES, ...values };
  const [program, folder] = positionals.map(path => resolve(path));
  mkdirSync(folder, { recursive: true });
  const tests = new Tests();
  await testButtons(tests, program, folder, { kills: Number(kills), stops: Number(stops) });
  process.exit(tests.failed ? 1 : 0);
}
