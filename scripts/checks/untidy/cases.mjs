// What the users of both applications see. Each case receives an `Application`.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { HOST, run } from "../nodes.mjs";
import { shows } from "../recipes/project.mjs";
import { here } from "./application.mjs";

// A worker notices a cancel within 2 seconds. The job then has 2 seconds, and the grace period of 1.
const WATCH_AFTER_CANCEL_MS = 8000;

// A part handles its events in order. So an event is lost if it has not arrived before "refresh".
const notes = (expected, act) => app => app.withPage(async page => {
  const before = await page.textContent("output");
  await act(page);
  await page.click("#refresh");
  const added = await app.waitFor(app.server, "the page shows the refresh", async () => {
    const text = (await page.textContent("output")).slice(before.length);
    return text.includes("refresh;") && text;
  });
  assert.equal(added, `${expected}refresh;`);
});

const answering = verb => async page => {
  const questions = [];
  page.on("dialog", dialog => questions.push(dialog.message()) && dialog[verb]());
  await page.click("#delete");
  assert.deepEqual(questions, ["Delete?"]);
};

const PAGES = {
  "a tab of Bootstrap sends its click": notes("tab;", page => page.click("#tab")),
  "a menu of Bootstrap sends its click": notes("menu;", page => page.click("#menu")),
  "Alpine's @click.prevent sends its click": notes("link;", page => page.click("#link")),
  "Alpine's @submit.prevent sends its form": notes("birds;", async page => {
    await page.fill("[name=words]", "birds");
    await page.click("#search button");
  }),
  "the page's data-confirm asks once, and OK deletes": notes("delete;", answering("accept")),
  "the page's data-confirm asks once, and Cancel keeps": notes("", answering("dismiss")),
  "a form that validates orders the product that it shows": notes("large-yearly;", async page => {
    await page.fill("[name=company]", "Ac");
    await page.locator("#order .errorlist", { hasText: "3 characters" }).waitFor();
    await page.fill("[name=company]", "Acme");
    await page.selectOption("[name=plan]", "large");
    await shows(page, "#order b", "large-yearly");
    await page.click("#order button");
  }),
  "rows with a fresh uuid keep their text": notes("Taxi;Hotel;;", async page => {
    for (const [row, text] of ["Taxi", "Hotel"].entries()) {
      await page.fill(`[name=form-${row}-title]`, text);
      await page.click("#costs [type=button]");
      await page.waitForSelector(`[name=form-${row + 1}-title]`);
    }
    await page.click("#costs [type=submit]");
  }),
};

const JOBS = {
  "a module of jobs listens on a port": app => app.withWorker({ METRICS_PORT: app.metricsPort }, async worker => {
    await app.enqueue("mail", 1);
    await app.waitFor(worker, "the mail is sent", () => app.records("mails").length);
    assert.equal((await fetch(`http://${HOST}:${app.metricsPort}`)).status, 200);
  }),
  "a lock gives 16 invoices 16 numbers": async app => {
    // The jobs wait for the worker, so that they start together.
    await app.enqueue("invoice", 16);
    await app.withWorker({}, worker => app.waitFor(worker, "16 invoices exist", () => app.records("invoices").length >= 16));
    assert.equal(new Set(app.records("invoices")).size, 16, `the numbers are ${app.records("invoices")}`);
  },
  "a cancelled job restarts none of 7 others": app => app.withWorker({}, async worker => {
    const count = word => app.records("exports").filter(it => it === word).length;
    const [id] = await app.enqueue("export", 8);
    await app.waitFor(worker, "8 exports run", () => count("began") >= 8);
    await run(app.program, ["job", "cancel", id], app.folder);
    const end = Date.now() + WATCH_AFTER_CANCEL_MS;
    await app.waitFor(worker, "a kill is overdue", () => count("began") > 8 || Date.now() > end);
    writeFileSync(join(app.folder, "delivered"), "");
    await app.waitFor(worker, "7 exports have ended", () => count("ended") >= 7);
    assert.equal(count("began") - 8, 0, `${count("began") - 8} exports began again`);
  }),
};

// A channel is reported as vacated only after the node has stopped repeating that it is occupied.
const handledOnce = channels => app => app.withPage(async page => {
  const handled = name => app.records(name).filter(it => channels.includes(it));
  const hasAll = name => () => {
    const repeated = handled("channel_occupied").filter((it, at, all) => all.indexOf(it) < at);
    assert.ok(!repeated.length, `the route has handled these again: ${repeated}`);
    return new Set(handled(name)).size === channels.length;
  };
  await page.addScriptTag({ path: here("../node_modules/pusher-js/dist/web/pusher.min.js") });
  const options = { cluster: "mt1", wsHost: HOST, wsPort: app.webPort, forceTLS: false, enabledTransports: ["ws"] };
  await page.evaluate(([names, options]) => {
    globalThis.pusher = new globalThis.Pusher("shop", options);
    for (const name of names) globalThis.pusher.subscribe(name);
  }, [channels, options]);
  await app.waitFor(app.server, "all channels are occupied", hasAll("channel_occupied"));
  await page.evaluate("pusher.disconnect()");
  await app.waitFor(app.server, "all channels are vacated", hasAll("channel_vacated"));
});

const rooms = (prefix, length) => Array.from({ length }, (_, at) => `room-${prefix}${at}`);
const WEBHOOKS = {
  "a failing webhook repeats no other event": handledOnce([...rooms("a", 4), "room-failing", ...rooms("z", 4)]),
  "a slow webhook handles 30 events once": handledOnce(rooms("slow", 30)),
};

// The groups run side by side, and the cases of a group one after another.
export const GROUPS = [{ ...PAGES, ...WEBHOOKS }, JOBS];
