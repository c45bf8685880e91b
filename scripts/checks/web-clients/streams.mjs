// Follows topics with htmx, Turbo, Datastar and fetch-event-source from another origin, while each
// node drains. The HTML is that of docs/browser-http.md.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { chromium } from "playwright-core";
import { HOST, until } from "../nodes.mjs";

const MANUAL = readFileSync(new URL("../../../docs/browser-http.md", import.meta.url), "utf8");
const MODULES = new URL("node_modules/", import.meta.url);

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
    html: `<ul id="news"></ul><script type="module">
      import { fetchEventSource } from "/@microsoft/fetch-event-source/lib/esm/index.js";
      fetchEventSource("STREAM", { onmessage: ({ event, data }) => event || news.insertAdjacentHTML("beforeend", data) });
    </script>`,
  },
];

/** @type {(at: number) => string} */
const topicOf = at => `history:streams-${at}`;

/**
 * Serves the page of each library under its index, and the packages.
 * @param {(at: number) => string} streamOf
 */
async function servePages(streamOf) {
  const server = createServer(async (request, response) => {
    const path = new URL(request.url ?? "", "http://localhost").pathname.slice(1);
    if (/^\d+$/.test(path)) {
      const { html, scripts = "" } = LIBRARIES[Number(path)];
      response.setHeader("content-type", "text/html");
      response.end(`<!doctype html>${html.replace("STREAM", streamOf(Number(path)))}${scripts}`);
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
 * @param {string} executablePath
 */
export async function testStreams(tests, cluster, executablePath) {
  const token = await (await fetch(`http://${cluster.web}/demo/token?user=ann`)).text();
  const server = await servePages(at => `http://${cluster.web}/v1/events?topic=${topicOf(at)}&since=10&access_token=${token}`);
  const browser = await chromium.launch({ executablePath });
  try {
    /** @type {string[]} */
    const published = [];
    const publish = async (/** @type {{http: string}} */ node, /** @type {string} */ text) => {
      published.push(text);
      await Promise.all(LIBRARIES.map(async ({ event, payload = item }, at) => {
        const request = { method: "POST", headers: event ? { "waxwing-event": event } : undefined, body: payload(text) };
        const response = await fetch(`http://${node.http}/v1/topics/${topicOf(at)}/publish?confirm=cluster`, request);
        assert.equal(response.status, 200, await response.text());
      }));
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
  } finally {
    server.close();
    await browser.close();
  }
}
