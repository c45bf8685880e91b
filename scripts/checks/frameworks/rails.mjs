// Tests of Rails and Turbo, with the settings and the adapter of rails-without-gem.md.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { parseEnv } from "node:util";
import { becomes, here, send } from "./setup.mjs";

/**
 * Starts the application, and returns the address of its orders.
 * @param {import("./setup.mjs").Setup} setup
 * @param {"redis" | "waxwing"} adapter
 */
async function start(setup, adapter) {
  const [settings, httpAdapter] = setup.blocks("rails", "ruby");
  const [head, events] = setup.blocks("rails", "erb");
  const files = {
    "config/recipe.rb": settings,
    "config/cable.yml": setup.blocks("rails", "yaml")[0].replace("adapter: redis", `adapter: ${adapter}`),
    "config/database.yml": "development: { adapter: sqlite3, database: shop.sqlite3 }",
    [httpAdapter.match(/^# (\S+)/)[1]]: httpAdapter,
    "public/index.html": "",
    "public/favicon.ico": "",
    "public/turbo.js": readFileSync(here("../node_modules/@hotwired/turbo-rails/app/assets/javascripts/turbo.js"), "utf8"),
    "app/views/layouts/application.html.erb":
      `<!doctype html><head>${head}<script type="module" src="/turbo.js"></script></head><%= yield %><ul id="orders"></ul>`,
    "app/views/orders/cable.html.erb": '<%= turbo_stream_from "orders" %>',
    "app/views/orders/events.html.erb": events,
    "app/views/orders/_order.html.erb": '<li id="<%= dom_id order %>">\n<%= order.name %>\n</li>',
  };
  const url = setup.urls[`rails-${adapter}`];
  const command = ["puma", "--bind", url.replace("http", "tcp"), "config.ru"];
  await setup.serve(`rails-${adapter}`, { source: "rails", files, command, env: parseEnv(await setup.show("rails")) });
  return `${url}/orders`;
}

/**
 * Returns what the rolling restart needs.
 * @param {(name: string, test: () => Promise<void>) => Promise<void>} test
 * @param {import("./setup.mjs").Setup} setup
 */
export async function testRails(test, setup) {
  const [Redis, HTTP] = await Promise.all([start(setup, "redis"), start(setup, "waxwing")]);
  const [cable, events, pinned] = await Promise.all(["cable", "events", "events"].map(view => setup.open(`${HTTP}/${view}`)));
  const orders = page => page.locator("li").allInnerTexts();
  const allShow = (pages, names) => becomes(() => Promise.all(pages.map(orders)), pages.map(() => names));
  const connected = async () => {
    await cable.locator("turbo-cable-stream-source[connected]").waitFor({ state: "attached" });
    for (const page of [events, pinned]) await becomes(() => page.locator("turbo-stream-source").evaluate(it => it.streamSource?.readyState), 1);
  };

  await test("Rails: pages subscribe at the nodes", async () => {
    // This page bypasses haproxy, so it is certain to be offline while its node is down.
    await pinned.locator("turbo-stream-source").evaluate((source, addresses) => {
      source.outerHTML = source.outerHTML.replace(...addresses);
    }, [setup.cluster.web, setup.cluster.nodes[1].web]);
    assert.equal(new URL(await pinned.getAttribute("turbo-stream-source", "src")).host, setup.cluster.nodes[1].web);
    assert.equal(new URL(await cable.getAttribute("[name=action-cable-url]", "content")).host, setup.cluster.web);
    await connected();
  });
  for (const [adapter, url] of Object.entries({ Redis, HTTP })) {
    await test(`Rails: broadcasts_to updates pages over ${adapter}`, async () => {
      const name = `"Grüße" & <${adapter}>`;
      const id = await send(url, { name });
      await allShow([cable, events, pinned], [name]);
      await send(`${url}/${id}`, {}, { method: "DELETE" });
      await allShow([cable, events, pinned], []);
    });
  }

  return {
    whileDown: (/** @type {string} */ name) => send(HTTP, { name }),
    async afterRestart() {
      for (const page of [events, pinned]) await becomes(async () => (await orders(page)).sort(), ["a", "b", "c"]);
      await connected();
      await send(Redis, { name: "back" });
      for (const page of [cable, events, pinned]) await becomes(async () => (await orders(page)).at(-1), "back");
    },
  };
}
