// Checks the pages of the application in Chromium: pages.mjs URL [SCENARIO ..]
// A line "? REQUEST" asks rails_recipe.py for a step, and an empty line is its answer.
/* global window, document, history */
import assert from "node:assert/strict";
import { once } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import { launchChromium } from "../chromium.mjs";

const PATIENCE_MS = 60_000;
const [site, ...chosen] = process.argv.slice(2);
const browser = await launchChromium();

async function ask(request) {
  console.log(`? ${request}`);
  await once(process.stdin, "data");
}

// Waits until `read` returns the expected value.
async function until(what, read, expected = true) {
  const end = Date.now() + PATIENCE_MS;
  for (;;) {
    try {
      return assert.deepEqual(await read(), expected);
    } catch (error) {
      if (Date.now() > end) throw new Error(`${what}: ${error.message}`, { cause: error });
      await pause(50);
    }
  }
}

async function post(action, stream, text = "") {
  const answer = await fetch(`${site}/notes/${stream}/${action}?text=${text}`, { method: "POST" });
  assert.equal(answer.status, 200, `${action} for ${stream}`);
}

class Page {
  // The HTML that the page's sockets and event streams have received.
  received = [];
  sockets = [];

  static async open(path, prepare) {
    const page = new Page();
    const tab = (page.tab = await browser.newPage());
    const network = (page.network = await tab.context().newCDPSession(tab));
    await network.send("Network.enable");
    network.on("Network.eventSourceMessageReceived", it => page.received.push(it.data));
    network.on("Network.webSocketFrameReceived", it => page.received.push(it.response.payloadData));
    network.on("Network.webSocketCreated", it => page.sockets.push(new URL(it.url)));
    tab.on("pageerror", error => assert.fail(error));
    await tab.addInitScript(() => {
      window.loads = 0;
      document.addEventListener("turbo:load", () => window.loads++);
    });
    await prepare?.(page);
    await tab.goto(new URL(path, site).href);
    if (!path.includes("nothing")) await page.connected();
    return page;
  }

  connected() {
    const isOpen = () => Boolean(document.querySelector("turbo-cable-stream-source[connected]"))
      || document.querySelector("turbo-stream-source")?.streamSource?.readyState === 1;
    return until(`${this.tab.url()} connects`, () => this.tab.evaluate(isOpen));
  }

  loads = () => this.tab.evaluate(() => window.loads);
  count = text => this.received.filter(it => it.includes(text)).length;
  shows = notes => until(this.tab.url(), () => this.tab.locator("li").allInnerTexts(), notes);

  // A last update proves that no repeat of the others is on its way.
  async endsWith(stream, notes) {
    await this.connected();
    await post("create", stream, "end");
    await this.shows([...notes, "end"]);
  }

  async loading(step) {
    const loads = await this.loads();
    await step();
    await until(`${this.tab.url()} loads`, async () => (await this.loads()) > loads);
    await this.connected();
  }

  visit = path => this.loading(() => this.tab.evaluate(it => window.Turbo.visit(it), path));
  back = () => this.loading(() => this.tab.evaluate(() => history.back()));

  // Runs a step after Rails has rendered the next page, and before the browser has it.
  afterRender(step) {
    this.network.once("Fetch.requestPaused", async ({ requestId }) => {
      await step();
      await this.network.send("Fetch.continueRequest", { requestId });
      await this.network.send("Fetch.disable");
    });
    const patterns = [{ urlPattern: "*/notes/*", requestStage: "Response" }];
    return this.network.send("Fetch.enable", { patterns });
  }
}

// These scenarios run with both kinds of tags.
const FOR_EACH_TAG = {
  async "cached fragment gets only later updates"(stream, path) {
    const first = await Page.open(`${path}+cache`);
    await post("create", stream, "old");
    const late = page => page.afterRender(() => post("create", stream, "late"));
    const second = await Page.open(`${path}+cache`, late);
    await second.endsWith(stream, ["old", "late"]);
    const [a, b] = await Promise.all([first, second].map(it => it.tab.innerText("#rendered")));
    assert.equal(a, b, "the fragment is cached");
  },

  async "visits and Back show each update once"(stream, path) {
    const page = await Page.open(path);
    await post("create", stream, "seen");
    await page.shows(["seen"]);
    await page.visit("/notes/other");
    await post("create", stream, "away");
    await page.back();
    await page.shows(["seen", "away"]);
    await page.visit(`${path}+again`);
    // Turbo shows its copy first, so the tag subscribes twice.
    await page.afterRender(() => post("create", stream, "late"));
    await page.visit(path);
    await page.endsWith(stream, ["seen", "away", "late"]);
    assert.equal(page.count("refresh"), 0);
  },

  async "update during a visit shows once"(stream, path) {
    const page = await Page.open(path);
    // Turbo waits for the next frame before an update. This wait lasts until the visit has ended.
    await page.tab.evaluate(() => document.addEventListener("turbo:before-stream-render", event => {
      const { render } = event.detail;
      const load = new Promise(done => document.addEventListener("turbo:load", done));
      event.detail.render = stream => load.then(() => render(stream));
      window.isWaiting = true;
    }, { once: true }));
    await page.afterRender(async () => {
      await post("create", stream, "late");
      await until("the old page has the update", () => page.tab.evaluate(() => window.isWaiting));
    });
    await page.visit(`${path}+again`);
    await page.endsWith(stream, ["late"]);
  },

  async "unchanged page refreshes once"(stream, path) {
    const page = await Page.open(`${path}+etag`);
    const rendered = await page.tab.innerText("#rendered");
    await page.loading(() => post("refresh", stream));
    await page.endsWith(stream, []);
    assert.equal(await page.tab.innerText("#rendered"), rendered, "the status was 304");
    assert.equal(page.count("refresh"), 1);
  },

  async "permanent tag refreshes once after a loss"(name, path) {
    const stream = `short-${name}`;
    const page = await Page.open(`${path.replace(name, stream)}+permanent`);
    await post("create", stream, "a");
    await page.shows(["a"]);
    await page.visit("/orders");
    for (const text of "bcd") await post("create", stream, text);
    await page.back();
    await until("the page refreshes", page.loads, 4);
    await page.endsWith(stream, [..."abcd"]);
    assert.equal(page.count("refresh"), 1);
  },
};

const SCENARIOS = {
  ...Object.fromEntries(Object.entries(FOR_EACH_TAG).flatMap(([name, run], index) =>
    ["socket", "events"].map(kind => [
      `${name} (${kind})`,
      () => run(`${kind}${index}`, `/notes/${kind}${index}?with=${kind}`),
    ]))),

  async "order arrives through its job"() {
    const page = await Page.open("/orders");
    await ask("order");
    await page.shows(["tea"]);
  },

  async "update replaces its own tag once"() {
    const page = await Page.open("/notes/own");
    await post("replace_tag", "own");
    await page.tab.waitForSelector("#rendered", { state: "detached" });
    await page.endsWith("own", []);
    assert.equal(page.count("turbo-cable-stream-source"), 1);
  },

  async "morph keeps an update after its render"() {
    const page = await Page.open("/notes/morph?with=morph");
    await page.afterRender(async () => {
      await post("create", "morph", "late");
      await page.shows(["late"]);
    });
    await page.loading(() => post("refresh", "morph"));
    await page.endsWith("morph", ["late"]);
  },

  async "pages stay right while all nodes restart"() {
    const paths = ["kept", "kept?with=events", "plain", "plain?with=events+permanent", "short"];
    const pages = [];
    for (const path of paths) pages.push(await Page.open(`/notes/${path}`));
    const [socket, events, ...losing] = pages;
    const notes = [];
    const update = async streams => {
      const text = String(notes.length);
      notes.push(text);
      for (const stream of streams) await post("create", stream, text);
    };
    const updateDuring = async (request, streams) => {
      let isDone = false;
      const step = ask(request).then(() => (isDone = true));
      while (!isDone) await Promise.all([update(streams), Promise.race([step, pause(400)])]);
    };
    const streams = ["kept", "plain", "short"];
    await update(streams);
    for (const page of pages) await page.shows(notes);
    for (const page of pages) assert.equal(page.count("refresh"), 0, "a first connect");

    await updateDuring("restart-until-last", streams);
    for (let i = 0; i < 3; i++) await update(streams);
    // An update during a refresh could arrive twice, or not at all without history.
    const beforeStart = [...notes];
    await updateDuring("start-last", ["kept"]);
    for (const page of [socket, events]) await page.shows(notes);
    for (const page of losing) {
      await until(`${page.tab.url()} refreshes`, async () => (await page.loads()) > 1);
    }
    // An event stream can return to the draining node. After that refresh, it connects as a new one.
    for (const page of losing.filter(it => it.sockets.length)) await page.shows(beforeStart);
    await socket.endsWith("kept", notes);
    await events.shows([...notes, "end"]);
    assert(socket.sockets.length > 1, "the page has reconnected");
    for (const page of [socket, events]) assert.equal(await page.loads(), 1);
    console.log(`${notes.length} updates; loads: ${await Promise.all(pages.map(it => it.loads()))}`);
  },

  async "page logs in, and reconnects after its token's expiry"() {
    await ask("login");
    const page = await Page.open(`${site.replace("127.0.0.1", "localhost")}/notes/token?with=nothing`);
    await page.visit("/notes/token?with=login");
    const opened = page.sockets.length;
    await post("disconnect", "token");
    await page.tab.waitForSelector("[signed-stream-name]:not([connected])", { state: "attached" });
    await post("create", "token", "away");
    await page.endsWith("token", ["away"]);
    const tokens = new Set(page.sockets.map(it => it.searchParams.get("waxwing_token")));
    assert.equal(tokens.size, opened + 1);
  },
};

try {
  for (const [name, run] of Object.entries(SCENARIOS)) {
    if (chosen.length && !chosen.some(it => name.includes(it))) continue;
    console.log(name);
    await run();
    for (const context of browser.contexts()) await context.close();
  }
} finally {
  await browser.close();
  process.stdin.destroy();
}
