// What users do on the pages of a starter.
import assert from "node:assert/strict";
import { until } from "../nodes.mjs";

export const PASSWORD = "seven green kettles";

export const shows = (page, selector, hasText) => page.locator(selector, { hasText }).waitFor();
export const isLive = page => page.waitForFunction(() => {
  const parts = [...document.querySelectorAll("[data-phx-session]")];
  return parts.length > 0 && parts.every(part => part.classList.contains("phx-connected"));
});
export const seesOnline = (page, names, list = "#online") => until(`${list} has ${names}`, async () => {
  const listed = await page.locator(`${list} li`).allTextContents();
  return listed.length === names.length && names.every(name => listed.some(text => text.includes(name)));
});

// Submits an ordinary form, and waits for the next page.
async function submit(page, action) {
  await Promise.all([page.waitForEvent("load"), action()]);
}

export async function enter(page, url, user) {
  await page.goto(url);
  await page.fill("[name=username]", user);
  await page.fill("[name=password]", PASSWORD);
  await submit(page, () => page.press("[name=password]", "Enter"));
  await shows(page, "#logout");
}

export async function addCard(page, title) {
  await page.fill("#new-card [name=title]", title);
  await page.press("#new-card [name=title]", "Enter");
}

// Ends a user's access with a button in a second window. The first window must lose the board.
export async function expectEnd(page, board, button) {
  const second = await page.context().newPage();
  second.on("dialog", dialog => dialog.accept());
  await second.goto(board);
  await submit(second, () => second.click(button));
  await page.locator("#new-card").waitFor({ state: "detached" });
  await page.waitForLoadState();
  assert.equal(await page.locator("[data-phx-session], .card").count(), 0);
  await second.close();
}

// Returns the address of the new board.
export async function createTeam(page) {
  await page.fill("[name=team]", "Birds");
  await submit(page, () => page.click("#create-team"));
  assert.match(page.url(), /\/teams\/\d+$/);
  return page.url();
}

// Ann creates a team, and Bob joins it while her page is open. Returns the address of the board.
export async function meet(url, ann, bob) {
  await Promise.all([enter(ann, `${url}/signup`, "ann"), enter(bob, `${url}/signup`, "bob")]);
  const board = await createTeam(ann);
  await isLive(ann);
  await bob.goto(await ann.locator("#invite").evaluate(link => link.href));
  await submit(bob, () => bob.click("#join-team"));
  await Promise.all([ann, bob].flatMap(page => [isLive(page), seesOnline(page, ["ann", "bob"])]));
  await Promise.all([ann, bob].map(page => shows(page, ".card", "Say hello to bob")));
  return board;
}
