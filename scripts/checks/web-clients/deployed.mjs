// Two users of a deployed starter, for deploy_starters.py. Each line of standard input names a step,
// and the script prints the line when the step has passed.
//
//   deployed.mjs URL PIN       PIN: SHA-256 of the one key that Chromium trusts besides its own
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { launchChromium } from "../chromium.mjs";
import { addCard, expectEnd, isLive, meet, seesOnline, shows } from "./board.mjs";

const [url, pin] = process.argv.slice(2);
const browser = await launchChromium({ flags: ["--no-proxy-server", `--ignore-certificate-errors-spki-list=${pin}`] });
// Each page has its own cookies and connections.
const open = async () => (await browser.newContext()).newPage();
const pages = [await open(), await open()];
const [ann, bob] = pages;
const protocols = new Set();
for (const page of pages) {
  page.on("console", message => console.error(`page: ${message.text()}`));
  for (const kind of ["request", "websocket"]) page.on(kind, it => protocols.add(new URL(it.url()).protocol));
}

const steps = {
  async meet() {
    await meet(url, ann, bob);
    assert.deepEqual([...protocols].sort(), ["https:", "wss:"]);
    assert.deepEqual((await ann.context().cookies()).filter(cookie => !cookie.secure), []);
    const display = await ann.locator("header").evaluate(header => getComputedStyle(header).display);
    assert.equal(display, "flex", "the style sheet applies");
  },
  see: title => Promise.all(pages.map(page => shows(page, ".card", title))),
  online: () => Promise.all(pages.map(page => seesOnline(page, ["ann", "bob"]))),
  reload: () => bob.reload(),
  async write(text) {
    await Promise.all(pages.map(isLive));
    for (const [number, page] of pages.entries()) {
      await addCard(page, `${text} ${number}`);
      await steps.see(`${text} ${number}`);
    }
  },
  async change() {
    const id = await ann.locator(".card").first().getAttribute("id");
    for (const page of pages) await page.click(`#${id} a`);
    await seesOnline(ann, ["ann", "bob"], "#viewers");
    await ann.click("#stages button:nth-child(2)");
    await shows(bob, `.column:nth-child(2) #${id}`);
    bob.once("dialog", dialog => dialog.accept());
    await bob.click("#delete");
    await ann.locator(`#${id}`).waitFor({ state: "detached" });
  },
  leave: () => expectEnd(bob, bob.url(), "#leave-team"),
};

try {
  for await (const line of createInterface(process.stdin)) {
    const [name, ...words] = line.split(" ");
    await steps[name](words.join(" "));
    console.log(line);
  }
} finally {
  await browser.close();
}
