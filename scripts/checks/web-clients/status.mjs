#!/usr/bin/env node
// Tests of the status page in Chromium, with prepared documents, on three nodes, and in `waxwing dev`.
// This runs the first part, which needs no node:
//
//   scripts/checks/web-clients/status.mjs
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { Socket } from "phoenix";
import WebSocket from "ws";
import { sign } from "../../../examples/web/token.mjs";
import { launchChromium } from "../chromium.mjs";
import { Tests } from "./check.mjs";
import { PORTS_PER_NODE, freePorts, until } from "../nodes.mjs";
import { DEV_TOKEN, KEYS, startMock } from "./status-mock.mjs";

const DESKTOP = { viewport: { width: 1280, height: 900 } };
const PHONE = { viewport: { width: 360, height: 740 }, isMobile: true, hasTouch: true };

export async function testStatus(tests, cluster, folder) {
  const browser = await launchChromium();
  const faults = [];
  const open = async (url, options = DESKTOP) => {
    const page = await (await browser.newContext(options)).newPage();
    page.on("pageerror", error => faults.push(`${url}: ${error}`));
    // Chromium also reports answers such as 401 here. The page expects them.
    page.on("console", message => {
      if (message.type() === "error" && !/the server responded with a status of/.test(message.text())) faults.push(`${url}: ${message.text()}`);
    });
    page.on("dialog", dialog => dialog.accept());
    await page.goto(url);
    return page;
  };
  const mock = await startMock();
  try {
    await testPage(tests, mock, open);
    if (cluster) {
      await testNodes(tests, cluster, open, folder);
      for (const hasFile of [false, true]) await testDev(tests, cluster.nodes[0].program, open, folder, hasFile);
    }
    await tests.run("status page: no errors, and nothing was blocked", async () => assert.deepEqual(faults, []));
  } finally {
    await browser.close();
    mock.server.close();
    mock.server.closeAllConnections();
  }
}

const headline = (page, text, timeout) => page.locator("#headline .sentence", { hasText: text }).waitFor({ timeout });
// What a browser does when its user looks at another tab.
const hide = (page, isHidden) => page.evaluate(isHidden => {
  Object.defineProperty(document, "hidden", { value: isHidden, configurable: true });
  document.dispatchEvent(new Event("visibilitychange"));
}, isHidden);

async function testPage(tests, mock, open) {
  const run = (name, test) => tests.run(`status page: ${name}`, test);

  await run("every scene fits into a phone", async () => {
    for (const scene of ["well", "quiet", "dead", "crowd", "namespace", "many", "names", "single"]) {
      const page = await open(`${mock.url}${scene}/#why=42&topic=room:7&dev=${DEV_TOKEN}&open=board:1`, PHONE);
      await page.locator("#messages li").first().waitFor();
      await page.locator("#figures").waitFor();
      await page.locator("#answer .cause").waitFor();
      assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${scene} is too wide`);
      await page.context().close();
    }
  });

  await run("names of users stay text", async () => {
    const page = await open(`${mock.url}names/`);
    await page.locator("#slow td", { hasText: "<b onclick" }).first().waitFor();
    await page.locator("#slow a", { hasText: "<b onclick" }).click();
    await page.locator("#answer .cause .sentence", { hasText: "<b onclick" }).waitFor();
    assert.equal(await page.locator("main img, main b[onclick]").count(), 0);
  });

  await run("a healthy cluster has no empty parts, and names are short", async () => {
    const page = await open(`${mock.url}quiet/#why=42`);
    await page.locator("#answer .cause").waitFor();
    await page.locator("#figures .note", { hasText: /^on 1 node$/ }).waitFor();
    assert.deepEqual(await page.locator("#cluster h2:visible").allTextContents(), ["Last 5 minutes", "Nodes", "Other checks", "Nothing to report"]);
    assert.match(await page.locator("#quiet").textContent(), /No busy topic in the last 10 seconds/);
    assert.equal(await page.locator("#answer td small").first().textContent(), "Chrome 131 on Linux");
    await page.setViewportSize({ width: 800, height: 900 });
    const lines = await page.locator("#answer .name", { hasText: "user:42" }).evaluate(name => {
      const range = document.createRange();
      range.selectNodeContents(name);
      return range.getClientRects().length;
    });
    assert.equal(lines, 1);
    const [red, green] = await page.locator("#question button").evaluate(it => getComputedStyle(it).backgroundColor.match(/\d+/g).map(Number));
    assert.ok(red < green, "the main button looks like an error");
    assert.ok(await page.locator("#developer").isHidden());
  });

  await run("the token of dev replaces a key, and leaves the address", async () => {
    const page = await open(`${mock.url}key/#dev=earlier`);
    await page.locator("#notice").waitFor();
    await headline(page, "needs a key");
    await page.goto(`${mock.url}key/#dev=${DEV_TOKEN}`);
    await headline(page, "All well");
    await page.locator("#tenants a", { hasText: "tenant-7" }).click();
    await page.locator("#tenants [aria-current]", { hasText: "tenant-7" }).waitFor();
    assert.deepEqual(await page.locator("#topic-list bdi").allTextContents(), ["orders"]);
    assert.equal(page.url(), `${mock.url}key/#namespace=tenant-7`);
    await page.reload();
    await page.locator("#developer").waitFor();
    assert.match(await page.locator("#nodes a").first().getAttribute("href"), new RegExp(`#.*dev=${DEV_TOKEN}`));
  });

  await run("payloads stay text", async () => {
    const page = await open(`${mock.url}names/#dev=${DEV_TOKEN}`);
    await page.locator("#topic-list a", { hasText: "<b onclick" }).click();
    await page.locator("#messages li", { hasText: "history" }).locator("pre", { hasText: "<b onclick" }).waitFor();
    assert.equal(await page.locator("#messages li").count(), 4);
    assert.equal(await page.locator("main img, main b[onclick]").count(), 0);
  });

  await run("a key opens the page, in this tab only", async () => {
    const page = await open(`${mock.url}key/#topic=room:7`);
    const enter = async key => {
      await page.locator("#key").fill(key);
      await page.keyboard.press("Enter");
    };
    await headline(page, "needs a key");
    await enter("unknown");
    await headline(page, "does not know this key");
    await enter(KEYS.publisher);
    await headline(page, "does not allow this");
    await enter(KEYS.observer);
    await headline(page, "All well");
    await page.locator("#answer .sentence", { hasText: "room:7" }).waitFor();
    await page.reload();
    await headline(page, "All well");
    assert.equal(await page.evaluate(() => location.href + document.cookie + JSON.stringify(localStorage)), `${mock.url}key/#topic=room:7{}`);
    const other = await page.context().newPage();
    await other.goto(`${mock.url}key/`);
    await headline(other, "needs a key");
    await page.locator("#forget").click();
    await headline(page, "needs a key");
  });

  await run("an invalid address has a way back", async () => {
    const page = await open(`${mock.url}well/#namespace=a/b`);
    await headline(page, "no name of a namespace");
    await page.locator("#headline a").click();
    await headline(page, "All well");
  });

  await run("a question can be asked with the keyboard", async () => {
    const page = await open(`${mock.url}dead/`);
    const press = async (key, selector) => {
      for (let left = 30; !(await page.locator(selector).evaluateAll(all => all.includes(document.activeElement))); left -= 1) {
        assert.ok(left, `${key} does not reach ${selector}`);
        await page.keyboard.press(key);
      }
    };
    await page.locator("#question").waitFor();
    await press("Tab", "#about");
    await page.keyboard.type("42 room:7");
    await page.keyboard.press("Enter");
    await page.locator("#answer .sentence", { hasText: "room:7" }).first().waitFor();
    await press("Tab", "[data-do=test]");
    await page.keyboard.press("Enter");
    await page.locator("#result", { hasText: "212 subscriptions" }).waitFor();
    await press("Tab", "[data-do=follow]");
    await page.keyboard.press("Enter");
    await page.locator("#answer td", { hasText: "typing" }).first().waitFor();
    await press("Tab", "[data-do=disconnect]");
    await page.keyboard.press("Enter");
    await page.locator("#result", { hasText: "42 is disconnected" }).waitFor();
    const topic = { namespace: "default", topic: "room:7" };
    const session = await page.locator("[data-do=disconnect]").getAttribute("data-session");
    assert.deepEqual(mock.requests, [{ route: "POST status/test", ...topic }, { route: "POST status/follow", ...topic },
      { route: "POST status/disconnect", session }]);
  });

  await run("failed jobs show their errors, and can be found and retried", async () => {
    const page = await open(`${mock.url}jobs/`, PHONE);
    await page.locator("#jobs td", { hasText: "550 mailbox <img src=x>" }).waitFor();
    assert.match(await page.locator("#jobs > p").first().textContent(), /^Node b dispatches.*waited 4\smin, in mail\./);
    await page.getByRole("button", { name: "Show failures like job 790" }).click();
    page.removeAllListeners("dialog"); // Playwright then declines each question.
    await page.getByRole("button", { name: "Delete job 790" }).click();
    assert.equal(await page.getByLabel("Kind").inputValue(), "<b onclick=x>");
    await page.getByLabel("Kind").fill("");
    await page.getByRole("button", { name: "Search" }).click();
    assert.equal(await page.locator("main img, main b[onclick]").count(), 0);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "the page is too wide");
    await page.getByRole("button", { name: "Retry job 812" }).click();
    await page.locator("#retried", { hasText: "Retried 1 job" }).waitFor();
    await page.getByRole("button", { name: "Retry job 812" }).waitFor({ state: "detached" });
    assert.deepEqual(mock.retried, [812]);
    mock.retried = [];
    page.once("dialog", dialog => dialog.accept());
    await page.getByRole("button", { name: "Retry all jobs that match" }).click();
    await page.locator("#retried", { hasText: "Retried 2 jobs" }).waitFor();
    mock.isDatabaseDown = true;
    await page.locator("#jobs", { hasText: "start PostgreSQL" }).waitFor();
    await page.context().close();
  });

  await run("a hidden tab requests nothing", async () => {
    // The stream of an earlier page may end at any time.
    const earlier = new Set(mock.streams);
    const streams = () => [...mock.streams].filter(stream => !earlier.has(stream)).length;
    const page = await open(`${mock.url}well/`);
    await until("the page has a stream", () => streams() === 1);
    await hide(page, true);
    await until("the stream has ended", () => streams() === 0);
    assert.equal(await page.title(), "Waxwing (paused)");
    await hide(page, false);
    await until("the page has a stream again", () => streams() === 1);
    await headline(page, "All well");
  });

  await run("the page reports that its node is silent", async () => {
    const page = await open(`${mock.url}well/`);
    await headline(page, "All well");
    mock.isSilent = true;
    try {
      await headline(page, "a does not answer");
      assert.deepEqual(await page.locator("#headline a").allTextContents(), ["b", "c"]);
      assert.equal(await page.locator("body.late").count(), 1);
    } finally {
      mock.isSilent = false;
    }
    await headline(page, "All well");
  });
}

// Connects a client whose token allows the topics in `subscribe`, and joins `topic`.
async function connect(address, user, topic, subscribe) {
  const socket = new Socket(`ws://${address}/socket`, { transport: WebSocket, params: { tab: randomUUID() } });
  socket.connect();
  const channel = socket.channel(topic, { access_token: sign(user, { subscribe }) });
  const answer = await new Promise(resolve => channel.join().receive("ok", () => resolve("ok")).receive("error", resolve));
  return { socket, channel, answer };
}

async function testNodes(tests, cluster, open, folder) {
  const [a, b, c] = cluster.nodes;
  const run = (name, test) => tests.run(`status page of three nodes: ${name}`, test, 90);
  const sockets = [];
  const shoot = (page, name) => page.screenshot({ path: join(folder, `status-${name}.png`), fullPage: true });
  const state = (page, node, text) => page.locator("#nodes tr", { has: page.locator("bdi", { hasText: new RegExp(`^${node.name}$`) }) })
    .locator("td", { hasText: text }).first();
  let page;

  await run("all is well", async () => {
    page = await open(`http://${a.http}/`);
    for (const node of cluster.nodes) await state(page, node, "ready").waitFor();
    // The nodes may still choose their Raft voters.
    await headline(page, "All well", 40_000);
    await shoot(page, "light");
  });
  if (!page) return;

  await run("a killed node is down, and comes back", async () => {
    await c.end("SIGKILL");
    await state(page, c, "down").waitFor();
    await headline(page, /c is down: its? /);
    assert.match(await page.locator("#checks dd").first().textContent(), /none to c, which is down/);
    await page.emulateMedia({ colorScheme: "dark" });
    await shoot(page, "dark");
    await page.emulateMedia({ colorScheme: "light" });
    await cluster.restart(c);
    await state(page, c, "ready").waitFor();
  });

  await run("a refused client is explained", async () => {
    const { socket, channel, answer } = await connect(b.web, "ann", "room:7", ["room:8"]);
    sockets.push(socket);
    assert.equal(answer.reason, "forbidden");
    channel.leave();
    await page.locator("#refused li", { hasText: "not allowed" }).waitFor();
    await page.locator("#about").fill("ann");
    await page.locator("#topic").fill("room:7");
    await page.keyboard.press("Enter");
    await page.locator("#answer .cause .sentence", { hasText: /ann.*room:7/ }).waitFor();
    assert.match(await page.locator("#answer").textContent(), /room:8/);
    const phone = await open(page.url(), PHONE);
    await phone.locator("#answer .cause").waitFor();
    await shoot(phone, "phone");
  });

  await run("a slow client is listed", async () => {
    const topic = `busy:${randomUUID()}`;
    const { socket, answer } = await connect(b.web, "bob", topic, ["busy:*"]);
    sockets.push(socket);
    assert.equal(answer, "ok");
    socket.conn.pause();
    const payload = JSON.stringify("x".repeat(60_000));
    const publish = () => fetch(`http://${b.http}/v1/topics/${topic}/publish`, { method: "POST", body: payload });
    const row = page.locator("#slow td", { hasText: "bob" }).first();
    // The buffers of the system take some megabytes first.
    await until("bob is slow", async () => {
      await Promise.all(Array.from({ length: 20 }, publish));
      return row.isVisible();
    }, 30);
    socket.conn.resume();
  });
  sockets.forEach(socket => socket.disconnect());
}

// With the application's file, the nodes require keys.
export async function testDev(tests, program, open, folder, hasFile) {
  const cwd = mkdtempSync(join(folder, "app-"));
  const rule = '{ pattern = "history:*", history = "100 5m", client_events = ["chat"] }';
  if (hasFile) writeFileSync(join(cwd, "waxwing.app.toml"), `[[app]]\nname = "shop"\nrule = [${rule}]\n`);
  const dev = spawn(program, ["dev", "--nodes", "2", "--base-port", await freePorts(3 * PORTS_PER_NODE)], { cwd });
  const ended = once(dev, "exit");
  let output = "";
  for (const stream of [dev.stdout, dev.stderr]) stream.on("data", text => { output += text; });
  const printed = async pattern => (await until(() => `dev prints ${pattern}\n${output}`, () => pattern.exec(output), 60))[1];
  let socket, page;
  await tests.run(`status page of dev ${hasFile ? "with" : "without"} a file: topics, people, payloads and an event`, async () => {
    socket = new Socket(await printed(/ socket +(ws\S+)\s/), { transport: WebSocket });
    socket.connect();
    const channel = socket.channel("history:1", { access_token: await printed(/ token +(ey\S+)\s/) });
    const received = [];
    channel.on("hello", payload => received.push(payload.text));
    const confirm = push => new Promise((resolve, reject) => push.receive("ok", resolve).receive("error", it => reject(JSON.stringify(it))));
    await confirm(channel.join());
    await confirm(channel.push("chat", { text: "before" }));

    page = await open(await printed(/status page: +(http\S+#dev=\S+)\s/));
    await page.locator("#nodes td", { hasText: "ready" }).nth(1).waitFor();
    await page.locator("#people a", { hasText: "in history:1" }).waitFor();
    await page.locator("#topic-list a", { hasText: "history:1" }).click();
    await page.locator("#messages li", { hasText: /history.*"before"/ }).waitFor();
    channel.push("chat", { text: "<b>after</b>" });
    await page.locator("#messages pre", { hasText: "<b>after</b>" }).waitFor();
    await page.locator("#event").fill("hello");
    await page.locator("#payload").fill('{"text": "from the page"}');
    await page.keyboard.press("Enter");
    await page.locator("#messages pre", { hasText: "from the page" }).waitFor();
    await until("the client has the event", () => received.includes("from the page"));
    await page.screenshot({ path: join(folder, `status-dev${hasFile ? "-file" : ""}.png`), fullPage: true });

    const other = await open(page.url());
    await (hasFile ? headline(other, "needs a key") : other.locator("#figures").waitFor());
    assert.ok(await other.locator("#developer").isHidden());
    await other.context().close();
  }, 90);
  await page?.context().close();
  socket?.disconnect();
  dev.kill();
  await ended;
}

if (resolve(process.argv[1] ?? "") === fileURLToPath(import.meta.url)) {
  const tests = new Tests();
  await testStatus(tests, null);
  process.exit(tests.failed ? 1 : 0);
}
