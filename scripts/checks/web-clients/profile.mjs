// What a user does with the profile and the assistant of a starter.
import assert from "node:assert/strict";
import { PASSWORD, shows } from "./board.mjs";

const QUESTION = "<b>Why</b>";
const ANSWER = `You asked: ${QUESTION}. ${Array.from({ length: 60 }, (_, index) => index + 1).join(" ")}`;
// An image of one pixel.
const PHOTO = { name: "me.png", mimeType: "image/png", buffer: Buffer.from("iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNkYPhfDwAChwGA60e6kgAAAABJRU5ErkJggg==", "base64") };
const ABOUT = "Counts <b>birds";

// Starts an answer, and records each text that the page shows for it.
export async function ask(page) {
  await page.evaluate(() => {
    window.answers = new Set();
    const note = () => window.answers.add(document.querySelector("#answer")?.textContent.trim() ?? "");
    new MutationObserver(note).observe(document.body, { subtree: true, childList: true, characterData: true });
  });
  await page.fill("#ask [name=question]", QUESTION);
  await page.press("#ask [name=question]", "Enter");
  await shows(page, "#answer[data-waxwing-output]", `${QUESTION}. 1`);
}

// Waits for the end of the answer. No word may have been missing or doubled at any time, or vanish at the end.
export async function expectAnswer(page, { isComplete }) {
  await page.locator("#stop").waitFor({ state: "detached", timeout: 60_000 });
  const last = (await page.textContent("#answer")).trim();
  assert.ok(ANSWER.startsWith(last), last);
  for (const text of await page.evaluate(() => [...window.answers])) assert.ok(last.startsWith(text), text);
  assert.equal(last === ANSWER, isComplete, last);
}

// Fills the dialog. The password lacks its first letter.
export async function openProfile(page) {
  await page.click("#edit-profile");
  await page.fill("#profile [name=password]", PASSWORD.slice(1));
  await page.setInputFiles("#profile [name=photo]", PHOTO);
  await page.fill("#profile [name=about]", ABOUT);
}

// Closes a filled dialog that shows an error, in each way. It must forget all of that.
export async function abandonProfile(page) {
  const close = [() => page.click("#profile [data-waxwing-close]"), () => page.keyboard.press("Escape")];
  for (const way of close) {
    await openProfile(page);
    await page.click("#save-profile");
    await shows(page, "#password-error", "Wrong password.");
    await way();
    await page.waitForFunction(() => document.querySelector("#password-error").textContent === ""
      && [...document.querySelectorAll("#profile :is(input, textarea)")].every(field => field.value === ""));
  }
}

// Submits the dialog of `openProfile`, corrects the password, and expects all values to be stored.
export async function saveProfile(page) {
  await page.click("#save-profile");
  await shows(page, "#password-error", "Wrong password.");
  await page.press("#profile [name=password]", "Home");
  await page.keyboard.type(PASSWORD[0]);
  await page.keyboard.press("Enter");
  await shows(page, ".waxwing-notice", "Profile saved.");
  await page.locator("#profile-dialog").waitFor({ state: "hidden" });
  assert.equal(await page.inputValue("#profile [name=password]"), "");
  await page.reload();
  assert.equal(await page.innerText("#about"), ABOUT);
  assert.equal(await page.locator("#photo").evaluate(photo => photo.decode().then(() => photo.naturalWidth)), 1);
}
