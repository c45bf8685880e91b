// Follows topics with htmx, Turbo, Datastar and fetch-event-source from another origin, while each
// node drains, and while tokens expire. The HTML is that of docs/browser-http.md.
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { launchChromium } from "../chromium.mjs";
import { HOST, until } from "../nodes.mjs";

const MANUAL = readFileSync(new URL("../../../docs/browser-http.md", import.meta.url), "utf8");
const MODULES = new URL("../node_modules/", import.meta.url);

/** @type {(heading: string) => string} The first HTML below this heading of the manual. */
const snippet = heading => MANUAL.split(`\n### ${heading}\n`)[1].split("```html\n")[1].split("```")[0];
/** @type {(text: string) => string} */
const item = text => `<li>${text}</li>`;

// npm has no later Datastar than 1.0.0-beta.11, whose names differ from those of the manual.
const DATASTAR = {
  scripts: '<script type="module" src="/@starfederation/datastar/dist/datastar.js"></script>',
  html: snippet("Datastar").replace("data-init", "data-on-load"),
  event: "datastar-merge-fragments",
  payload: (/** @type {string} */ text) => `selector #news\nmergeMode append\nfragments ${item(text)}`,
};

/** @type {{name: string, scripts?: string, html: string, event?: string, payload?: (text: string) => string}[]} */
const LIBRARIES = [
  {
    name: "htmx 2",
    scripts: '<script src="/htmx-2/dist/htmx.js"></script><script src="/htmx-ext-sse/sse.js"></script>',
    html: snippet("htmx 2"),
  },
  {
    name: "htmx 4",
    scripts: '<script src="/htmx.org/dist/htmx.js"></script><script src="/htmx.org/dist/ext/hx-sse.js"></script>',
    html: snippet("htmx 4"),
  },
  {
    name: "Turbo",
    scripts: '<script type="module" src="/@hotwired/turbo/dist/turbo.es2017-esm.js"></script>',
    html: snippet("Turbo"),
    payload: text => `<turbo-stream action="append" target="news"><template>${item(text)}</template></turbo-stream>`,
  },
  { name: "Datastar", ...DATASTAR },
  { name: "Datastar without options", ...DATASTAR, html: `<ul id="news" data-on-load="@get('STREAM')"></ul>` },
  {
    name: "fetch-event-source",
    html: `<ul id="news" data-stream="STREAM"></ul><script type="module">
      import { fetchEventSource } from "/@microsoft/fetch-event-source/lib/esm/index.js";
      fetchEventSource("STREAM", { onmessage: ({ event, data }) => event || news.insertAdjacentHTML("beforeend", data) });
    </script>`,
  },
];

/** @type {(at: number) => string} */
const topicOf = at => `history:streams-${at}`;

/** @type {(library: typeof LIBRARIES[0], node: {http: string}, topic: string, text: string) => Promise<void>} */
async function publishFor({ event, payload = item }, node, topic, text) {
  const request = { method: "POST", headers: event ? { "waxwing-event": event } : undefined, body: payload(text) };
  const response = await fetch(`http://${node.http}/v1/topics/${topic}/publish?confirm=cluster`, request);
  assert.equal(response.status, 200, await response.text());
}

/** @type {(sub: string) => string} A token that expires within 3 seconds. */
function shortToken(sub) {
  const iat = Math.floor(Date.now() / 1000);
  const parts = [{ alg: "HS256" }, { iss: "development", aud: "waxwing", sub, iat, exp: iat + 3, subscribe: ["*"] }];
  const text = parts.map(part => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  return `${text}.${createHmac("sha256", "waxwing-development-secret-known-to-everybody").update(text).digest("base64url")}`;
}

/**
 * Serves the page of each library under its index, and the packages.
 * @param {(at: number) => string | number} streamOf The address of the stream, or an error status.
 */
async function servePages(streamOf, head = "") {
  const server = createServer(async (request, response) => {
    const path = new URL(request.url ?? "", "http://localhost").pathname.slice(1);
    if (/^\d+$/.test(path)) {
      const { html, scripts = "" } = LIBRARIES[Number(path)];
      response.setHeader("content-type", "text/html");
      const stream = streamOf(Number(path));
      if (typeof stream === "number") response.writeHead(stream).end();
      else response.end(`<!doctype html>${head}${html.replaceAll("STREAM", stream)}${scripts}`);
      return;
    }
    // The modules of fetch-event-source import each other without an extension.
    const file = new URL(`./${path.replace(/(\.js)?$/, ".js")}`, MODULES);
    response.setHeader("content-type", "text/javascript; charset=utf-8");
    await readFile(file).then(text => response.end(text), () => response.writeHead(404).end());
  });
  await once(server.listen(0, HOST), "listening");
  return server;
}

/**
 * @param {import("./check.mjs").Tests} tests
 * @param {import("./cluster.mjs").Cluster} cluster
 */
export async function testStreams(tests, cluster) {
  const token = await (await fetch(`http://${cluster.web}/demo/token?user=ann`)).text();
  const server = await servePages(at => `http://${cluster.web}/v1/events?topic=${topicOf(at)}&since=10&access_token=${token}`);
  const browser = await launchChromium();
  try {
    /** @type {string[]} */
    const published = [];
    const publish = async (/** @type {{http: string}} */ node, /** @type {string} */ text) => {
      published.push(text);
      await Promise.all(LIBRARIES.map((library, at) => publishFor(library, node, topicOf(at), text)));
    };
    const pages = await Promise.all(LIBRARIES.map(async ({ name }, at) => {
      // Each context has its own six connections.
      const page = await (await browser.newContext()).newPage();
      const seen = { name, streams: 0, items: () => page.locator("#news li").allTextContents() };
      page.on("response", response => { seen.streams += Number(response.url().includes("/v1/events")); });
      await page.goto(`http://localhost:${server.address().port}/${at}`);
      return seen;
    }));
    const showsAll = async (/** @type {typeof pages[0]} */ page) => {
      await until(`${page.name} shows "${published.at(-1)}"`, async () => (await page.items()).includes(published.at(-1)), 30);
      assert.deepEqual(await page.items(), published);
    };
    const each = (/** @type {string} */ what, /** @type {typeof showsAll} */ test) =>
      Promise.all(pages.map(page => tests.run(`${page.name}: ${what}`, () => test(page))));

    await publish(cluster.nodes[0], "first");
    await each("a page of another origin receives HTML", showsAll);
    for (const [at, node] of cluster.nodes.entries()) {
      await node.run("drain", "--grace", "2s", "--wait");
      await until(`node ${node.name} has ended`, () => !node.isRunning());
      // Some pages of this node are between two streams.
      await publish(cluster.nodes[(at + 1) % cluster.nodes.length], `without ${node.name}`);
      await cluster.restart(node);
    }
    await publish(cluster.nodes[0], "last");
    await each("each message arrives once while all nodes drain", async page => {
      await showsAll(page);
      assert.ok(page.streams > 1, "the page has not reconnected");
    });
    await testRenewal(tests, cluster, browser);
  } finally {
    server.close();
    await browser.close();
  }
}

/**
 * @param {import("./check.mjs").Tests} tests
 * @param {import("./cluster.mjs").Cluster} cluster
 * @param {import("playwright-core").Browser} browser
 */
async function testRenewal(tests, { web, nodes: [node] }, browser) {
  const backends = LIBRARIES.map((_, at) => ({ topic: `${topicOf(at)}-renewed`, user: `user-${at}`, status: 200, requests: 0 }));
  const server = await servePages(at => {
    const { topic, user, status } = backends[at];
    backends[at].requests += 1;
    return status === 200 ? `http://${web}/v1/events?topic=${topic}&since=10&access_token=${shortToken(user)}` : status;
  }, snippet("Renew the token").replace("https://live.example.com", `http://${web}`));
  await Promise.all(LIBRARIES.map((library, at) => tests.run(`${library.name}: a page outlives its tokens, until its user is out`, async () => {
    const [backend, page] = [backends[at], await browser.newPage()];
    const publish = (/** @type {string} */ text) => publishFor(library, node, backend.topic, text);
    const items = () => page.locator("#news li").allTextContents();
    const shows = (/** @type {string} */ text) => until(`the page shows "${text}"`, async () => (await items()).includes(text), 30);
    await page.goto(`http://localhost:${server.address().port}/${at}`);
    await publish("first");
    await shows("first");
    for (const text of ["second", "third"]) {
      Object.assign(backend, { status: 502, requests: 0 });
      await until("the page requests a token", () => backend.requests > 0, 30);
      await publish(text);
      backend.status = 200;
      await shows(text);
    }
    // The backend refuses the user, or another user has logged in.
    Object.assign(backend, at % 2 ? { status: 403 } : { user: "other" });
    await page.waitForEvent("console", message => message.text().includes("a stream stops"));
    await publish("secret");
    assert.deepEqual(await items(), ["first", "second", "third"]);
  })));
  server.close();
}
