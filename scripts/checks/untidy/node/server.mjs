import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import express from "express";
import { html, http, live, liveHandler, liveScript } from "waxwing-client";
import { record } from "./jobs.mjs";

const [head, inbox] = ["head.html", "inbox.html"].map(name => readFileSync(name, "utf8"));
const row = (_, at) => html`<p><input type="hidden" name="form-${at}-uuid" value="${randomUUID()}"><input name="form-${at}-title"></p>`;

const shop = live("shop", {
  state: { error: "", product: "small-yearly", count: 1, notes: "" },
  events: {
    note: ({ state, payload }) => (state.notes += `${payload.what};`),
    search: ({ state, form }) => (state.notes += `${form.get("words")};`),
    check({ state, form, keepForm }) {
      state.error = form.get("company").length < 3 ? "Use at least 3 characters." : "";
      state.product = `${form.get("plan")}-yearly`;
      keepForm();
    },
    order: ({ state, form }) => (state.notes += `${form.get("product")};`),
    add_row: ({ state }) => (state.count += 1),
    save({ state, form }) {
      for (let at = 0; at < state.count; at++) state.notes += `${form.get(`form-${at}-title`)};`;
    },
  },
  render: ({ state }) => inbox + html`
    <form id="order" phx-change="check" phx-submit="order">
      <input name="company">${state.error && html`<p class="errorlist">${state.error}</p>`}
      <select name="plan"><option>small</option><option>large</option></select><b>${state.product}</b>
      <input type="hidden" name="product" value="${state.product}"><button>Order</button>
    </form>
    <form id="costs" phx-submit="save">
      ${Array.from({ length: state.count }, row)}
      <button type="button" phx-click="add_row">Add</button><button type="submit">Save</button>
    </form>
    <output>${state.notes}</output>`,
});

let outages = 2;
const app = express();
app.get("/", async (_, response) => response.send(`${head}${liveScript()}${await shop()}`));
app.use("/static", express.static("node_modules"));
app.post("/waxwing", liveHandler(shop));
app.post("/start/:kind/:once", async ({ params: { kind, once } }, response) => response.json(await http().enqueue("default", kind, {}, { once })));
app.post("/webhook", express.json(), async ({ body }, response) => {
  for (const { name, channel } of body.events) {
    if (channel === "room-failing" && outages-- > 0) return response.sendStatus(500);
    if (name === "channel_occupied") await sleep(400); // stands for a call to another service
    record(name, channel);
  }
  response.end();
});
app.listen(new URL(process.env.APP_URL).port, "127.0.0.1");
