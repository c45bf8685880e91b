// Tests of the demo in Chromium behind haproxy, while nodes are killed and drained.
import assert from "node:assert/strict";
import { launchChromium } from "../chromium.mjs";
import { sleep, until } from "../nodes.mjs";

// The time after which others see that a client has left.
const LINGER_MS = 5000;

export async function testDemo(tests, cluster) {
  const browser = await launchChromium();
  try {
    const errors = [];
    // Each context is a device of its own.
    const open = async (user, options = {}) => {
      const context = await browser.newContext({ viewport: { width: 1000, height: 640 }, ...options });
      await context.addInitScript(name => { sessionStorage.user ??= name; }, user);
      const page = await context.newPage();
      page.on("pageerror", error => errors.push(`${user}: ${error}`));
      await page.goto(`http://${cluster.web}/`);
      await page.locator("#state.online").waitFor({ timeout: 20_000 });
      return page;
    };
    // A page that is connecting again may fail to send, so a message may need several tries.
    const say = async (from, text, to, tries = 1) => {
      const heard = to.locator("#talk li", { hasText: text }).first();
      for (let left = tries; left > 0; left -= 1) {
        await from.locator("#text").fill(text);
        await from.locator("form button").click();
        const timeout = left > 1 ? 5000 : undefined; // The last try has Playwright's default.
        if (await heard.waitFor({ timeout }).then(() => true, () => false)) return;
      }
      throw new Error(`the other page has not received: ${text}`);
    };
    // Who has joined and left, as the page shows it.
    const notes = page => page.locator("#talk .note", { hasText: /joined|left/ }).allTextContents();
    const names = page => page.locator("#people li").evaluateAll(all => all.map(it => it.lastChild.data).sort());

    let ann, bob;
    await tests.run("demo: two people chat and see each other", async () => {
      ann = await open("Ann");
      bob = await open("Bob", { viewport: { width: 390, height: 760 }, isMobile: true, hasTouch: true });
      await until("both are listed", async () => (await names(ann)).length === 2 && (await names(bob)).length === 2);
      assert.deepEqual(await names(ann), ["Ann", "Bob"]);
      await say(ann, "Hello Bob, can you see me?", bob);
      await say(bob, "Yes, and I am on my phone.", ann);
    });
    if (!ann || !bob) return;

    // After `act`, the two still talk, and neither has seen a leave or a join.
    const stay = async act => {
      const before = await Promise.all([ann, bob].map(notes));
      await act();
      await Promise.all([ann, bob].map(page => page.locator("#state.online").waitFor({ timeout: 20_000 })));
      const text = `after ${Date.now()}`;
      await say(ann, text, bob, 4);
      await say(bob, `${text}, too`, ann, 4);
      await sleep(LINGER_MS + 1500);
      const after = await Promise.all([ann, bob].map(notes));
      assert.deepEqual(after.map((all, at) => all.slice(before[at].length)), [[], []]);
      assert.deepEqual(await names(ann), ["Ann", "Bob"]);
    };
    // Each node has at most a part of the clients, so all nodes are restarted.
    const eachNode = async signal => {
      for (const node of cluster.nodes) {
        try {
          await stay(() => node.end(signal));
        } finally {
          await cluster.restart(node);
        }
      }
    };
    await tests.run("demo: a reload causes no leave", async () => {
      const before = await notes(ann);
      await bob.reload();
      await bob.locator("#state.online").waitFor({ timeout: 20_000 });
      await say(ann, "Welcome back", bob);
      await sleep(LINGER_MS + 1500);
      assert.deepEqual(await notes(ann), before);
    });
    await tests.run("demo: a killed node causes no leave", () => eachNode("SIGKILL"), 180);
    await tests.run("demo: a drained node causes no leave", () => eachNode("SIGTERM"), 240);
    await tests.run("demo: a closed window leaves", async () => {
      const before = await notes(ann);
      await bob.context().close();
      await until("Ann sees a change", async () => (await notes(ann)).length > before.length, 20);
      assert.deepEqual((await notes(ann)).slice(before.length), ["Bob left"]);
      assert.deepEqual(await names(ann), ["Ann"]);
    });
    await tests.run("demo: no errors in the pages", async () => assert.deepEqual(errors, []));
  } finally {
    await browser.close();
  }
}
