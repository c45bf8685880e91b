#!/usr/bin/env node
// Tests of the status page in Chromium, with prepared documents, on three nodes, and in `waxwing dev`.
// This runs the first part, which needs no node:
//
//   scripts/checks/web-clients/status.mjs [PATTERN OF NAMES]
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
import { DEV_TOKEN, Failure, KEYS, startMock } from "./status-mock.mjs";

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
    await testAnswers(tests, mock, open);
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
    for (const scene of ["well", "quiet", "dead", "crowd", "namespace", "many", "names", "single", "servers", "cut"]) {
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
    await page.locator("#answer a", { hasText: "Ask about the client 42 and the topic room:7" }).waitFor();
    await press("Tab", "#answer .other a");
    await page.keyboard.press("Enter");
    await page.locator("#answer .sentence", { hasText: "42 is connected" }).waitFor();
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

// Tests in which the mock changes its answers. Each scene is below a prefix, as behind the balancer of `waxwing dev`.
async function testAnswers(tests, mock, open) {
  let page;
  const run = async (name, address, changes, test) => {
    await tests.run(`status page: ${name}`, async () => {
      Object.assign(mock, { changes, retried: [], isDatabaseDown: false });
      page = await open(mock.url + address);
      await test();
    });
    await page?.context().close();
    mock.changes = {};
  };
  const shows = (selector, hasText) => page.locator(selector, { hasText }).first().waitFor();
  const button = name => page.getByRole("button", { name, exact: true });
  const enter = async (selector, text) => {
    await page.locator(selector).fill(text);
    await page.keyboard.press("Enter");
  };
  const [DEV, MESSAGES, HISTORY] = [`well/#dev=${DEV_TOKEN}`, "GET status/dev/messages", "GET v1/topics/board%3A1/history"];
  const BOARD = `${DEV}&open=board:1`;
  const message = payload => ({ id: payload, time: new Date().toISOString(), event: "chat", payload });
  const times = (count, make) => Array.from({ length: count }, (_, at) => make(at));

  await run("a double click retries one job", "jobs/", {}, async () => {
    await button("Search").click();
    await button("Retry job 812").click();
    await button("Retry job 812").waitFor({ state: "detached" });
    // The next job has moved below the pointer.
    await button("Retry job 790").hover();
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });
    // A later request shows that the mock has received the earlier ones.
    await Promise.all([page.waitForResponse(/jobs\/search/), button("Search").click()]);
    assert.deepEqual(mock.retried, [812]);
  });

  await run("a button does not pass its focus to the next job", "jobs/", {}, async () => {
    await button("Show failures like job 812").focus();
    mock.retried = [812];
    await button("Show failures like job 812").waitFor({ state: "detached" });
    assert.equal(await page.locator("#jobs button:focus").count(), 0);
  });

  const ready = ({ jobs }) => ({ jobs: jobs.map(job => ({ ...job, status: "ready" })) });
  await run("cancelling a changed job names the reason", "jobs/", { "GET status/jobs/search": ready }, async () => {
    await button("Search").click();
    await button("Cancel job 812").waitFor();
    mock.retried = [812];
    await button("Cancel job 812").click();
    await shows("#retried", "Job 812 is no longer ready");
  });

  const filters = [];
  const record = (_, filter) => void filters.push(filter);
  await run("a search includes its last day and ignores spaces", "jobs/", { "GET status/jobs/search": record, "POST status/jobs/change": record }, async () => {
    await (await page.context().newCDPSession(page)).send("Emulation.setTimezoneOverride", { timezoneId: "America/Los_Angeles" });
    await page.locator("#job-queue").fill("mail ");
    await page.locator("#job-since").fill("2027-01-31");
    await enter("#job-until", " 2027-01-31");
    await button("Retry all jobs that match").click();
    await shows("#retried", "Retried 2 jobs");
    const expected = { status: "failed", queue: "mail", since: "2027-01-31T08:00:00.000Z", until: "2027-02-01T08:00:00.000Z" };
    assert.deepEqual(filters.slice(0, 2), [expected, expected]);
    await enter("#job-until", "2027-02-30");
    await until("the node judges an invalid date", () => filters.at(-1).until === "2027-02-30");
  });

  await run("an unknown name keeps its space", "well/", {}, async () => {
    await enter("#about", "Robin 99");
    await shows("#answer .cause", "No node knows Robin 99.");
    assert.equal(await page.locator("#topic").inputValue(), "");
  });

  await run("a key with foreign letters brings the form back", "key/#why=42", {}, async () => {
    await enter("#key", "wx_ключ");
    await headline(page, "a character that no key has");
    await page.reload();
    await enter("#key", KEYS.observer);
    await headline(page, "All well");
  });

  const unused = answer => ({ ...answer, topics: answer.topics.map(row => ({ ...row, subscriptions: 0 })) });
  await run("another topic opens in its namespace, and a send counts", DEV, {}, async () => {
    await shows("#topic-list a", "orders");
    await enter("#other", "orders");
    await shows("#about-topic h3", "namespace tenant-7");
    await enter("#event", "hello");
    await shows("#sent", "The topic has 212 subscriptions");
    mock.changes["GET status/why"] = unused;
    await enter("#other", "unlisted");
    await shows("#about-topic h3", "namespace default");
    await enter("#event", "hello");
    await shows("#sent", "no client subscribes to this topic in the namespace default");
    await page.evaluate(() => { location.hash = "open=orders"; });
    await shows("#about-topic a", "tenant-7");
    await page.evaluate(() => { location.hash = "open=orders&in=ключ"; });
    await shows("#about-topic .failure", "a character that no namespace has");
  });

  await run("a reserved event shows the refusal", BOARD, {}, async () => {
    await enter("#event", "phx_close");
    await shows("#sent", "the event phx_close belongs to the protocol choose another name");
  });

  await run("a topic reads history again after a restart", BOARD, {}, async () => {
    await shows("#about-topic", "with history");
    mock.changes[MESSAGES] = () => { throw new Failure(503, "no_node", "no node runs"); };
    await shows("#about-topic .failure", "no node runs");
    mock.changes = { [MESSAGES]: () => ({ messages: [] }), [HISTORY]: () => ({ messages: [message("meanwhile")] }) };
    await shows("#messages pre", "meanwhile");
    await shows("#messages pre", "Yes, have a look.");
    await shows("#messages .note", "may have missed messages");
  });

  const noHistory = () => { throw new Failure(400, "no_history", "this topic has no history"); };
  const from = (follower, more, ...payloads) => () => ({ follower, more, messages: payloads.map(message) });
  await run("a topic notes the time that no node followed", BOARD, { [HISTORY]: noHistory, [MESSAGES]: from("a/1", 0, "first") }, async () => {
    const note = page.locator("#messages .note", { hasText: "may have missed messages" });
    await shows("#messages pre", "first");
    assert.equal(await note.count(), 0);
    mock.changes[MESSAGES] = from("b/1", 0, "third");
    await note.waitFor();
    // The first node has followed the topic all the time.
    mock.changes[MESSAGES] = from("a/1", 0, "first", "second", "third");
    await note.waitFor({ state: "detached" });
    assert.equal(await page.locator("#messages li").count(), 3);
    mock.changes[MESSAGES] = from("a/1", 9, "tenth");
    await note.waitFor();
  });

  await run("a hung node gives way to another one", BOARD, {}, async () => {
    await shows("#about-topic", "with history");
    const hangOnce = (route, next) => {
      mock.changes[route] = () => new Promise(() => { mock.changes[route] = next; });
    };
    hangOnce(MESSAGES, from("b/1", 0, "from b"));
    hangOnce("GET status/dev", all => ({ ...all, people: [{ ...all.people[0], user: "carol" }] }));
    await shows("#messages pre", "from b");
    await shows("#people", "carol");
  });

  await run("the stream continues at once on another node", "well/", {}, async () => {
    // The longest pause after a failure.
    await page.addInitScript(() => { Math.random = () => 1; });
    await page.reload();
    await shows("#scope", "node a");
    const { well } = mock.scenes;
    try {
      const start = Date.now();
      mock.scenes.well = second => ({ ...well(second), node: "b" });
      for (const stream of mock.streams) stream.end();
      await shows("#scope", "node b");
      assert.ok(Date.now() - start < 5000, "the page has waited so long that it reports a silent node");
    } finally {
      mock.scenes.well = well;
    }
  });

  await run("application servers are listed and explained", "servers/", {}, async () => {
    await shows("#servers h2", "Application servers");
    assert.deepEqual(await page.locator("#servers tbody tr").last().locator("td").allTextContents(),
      ["billing@web-3 waxwing-python/0.3.0", "shop", "a", "1", "billing", "0"]);
    assert.equal(await page.locator("#figures .value").first().textContent(), "120");
    assert.match(await page.locator("#figures .chart").first().getAttribute("aria-label"), /120 to 120/);
    await shows("#problems code", "waxwing rebalance");
    assert.equal(await page.locator("#cluster .note", { hasText: /cut|incomplete/ }).count(), 0);
    await page.locator("#servers a", { hasText: "gateway@web-1" }).click();
    await shows("#answer h3", "application server");
    await enter("#about", "alice");
    await shows("#answer .cause", "alice");
    const cells = ["Client", "Group", "Users"].map(head => page.locator(`#answer td[data-head=${head}] :is(a, div:not(:has(a)))`).textContent());
    assert.deepEqual(await Promise.all(cells), ["gateway@web-1", "chat", "20"]);
  });

  const cutAnswer = answer => ({ ...answer, cut: ["refused", "ended", "messages"], silent: [{ name: "c", reason: "no answer" }] });
  await run("cut lists of the cluster and of an answer say so", "cut/#why=42&topic=room:7", { "GET status/why": cutAnswer }, async () => {
    for (const id of ["problems", "slow", "groups", "handlers", "servers"]) await shows(`#${id}`, "This list is cut");
    await shows("#topics", "This list is cut: it has at least 12 more rows");
    await shows("#answer p", "At least 212 subscriptions");
    assert.equal(await page.locator("#answer .note", { hasText: "This list is cut" }).count(), 3);
  });

  await run("figures without a silent node say so", "crowd/", {}, async () => {
    for (const id of ["past", "refused", "topics", "quiet"]) await shows(`#${id}`, "May be incomplete: no figures from c.");
  });

  await run("cut lists of jobs say so", "jobs/", {
    "GET status/jobs": all => ({ ...all, failed: 10_000, queues: times(200, () => all.queues[0]), errors: times(100, () => all.errors[0]) }),
    "GET status/jobs/search": ({ jobs }) => ({ jobs: times(20, at => ({ ...jobs[0], id: 900 - at })) }),
  }, async () => {
    await shows("#queues", "at least 180 more rows");
    await shows("#jobs", "at least 80 more rows");
    await shows("#jobs", "Only the latest 10,000 failed jobs are counted");
    await button("Search").click();
    await shows("#found-jobs", "Older ones may match");
  });

  await run("cut lists of a developer say so", BOARD, {
    "GET status/dev": all => ({ is_partial: true, people: [], topics: times(15, at => ({ ...all.topics[0], namespace: `t${at}` })) }),
    [HISTORY]: (_, { since }) => (since === "100"
      ? { messages: times(60, at => message(`old ${at}`)), more: true, position: "p60", reason: "unavailable" }
      : { messages: times(40, at => message(`new ${at}`)), more: false }),
  }, async () => {
    for (const id of ["topic-list", "people"]) await shows(`#${id}`, "This list may be cut");
    await shows("#topic-list h3", "15+");
    await shows("#tenants", "and 3 more");
    await shows("#about-topic", "at least 0 subscriptions");
    await shows("#messages pre", "new 39");
    await shows("#messages", "only the latest 100 messages");
    await shows("#messages", "History may lack messages: unavailable");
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
    await page.locator("#sent", { hasText: "The topic has 1 subscription." }).waitFor();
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
  const pattern = new RegExp(process.argv[2] ?? "");
  await testStatus({ run: (name, ...rest) => pattern.test(name) && tests.run(name, ...rest) }, null);
  process.exit(tests.failed ? 1 : 0);
}
