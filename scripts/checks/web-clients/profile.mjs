// What a user does with the profile and the assistant of a starter.
import assert from "node:assert/strict";
import { PASSWORD, shows } from "./board.mjs";

const QUESTION = "<b>Why</b>";
const ANSWER = `You asked: ${QUESTION}. ${Array.from({ length: 60 }, (_, index) => index + 1).join(" ")}`;
const PHOTO = { name: "me.png", mimeType: "image/png", buffer: Buffer.from("89504e470d0a1a0a0000000d49484452", "hex") };
const ABOUT = "#profile [name=about]";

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

// Waits for the end of the answer. No word may have been missing or doubled at any time.
export async function expectAnswer(page, { isComplete }) {
  await page.locator("#stop").waitFor({ state: "detached", timeout: 60_000 });
  for (const text of await page.evaluate(() => [...window.answers])) assert.ok(ANSWER.startsWith(text), text);
  const last = (await page.textContent("#answer")).trim();
  assert.equal(last === ANSWER, isComplete, last);
}

// Fills the dialog. The password lacks its first letter.
export async function openProfile(page) {
  await page.click("#edit-profile");
  await page.fill("#profile [name=password]", PASSWORD.slice(1));
  await page.setInputFiles("#profile [name=photo]", PHOTO);
  await page.focus(ABOUT);
}

// Types before, during and after a failure, and expects each letter in the field.
export async function typeDuring(page, failure) {
  let text = await page.inputValue(ABOUT);
  let isOver = false;
  const type = async (count, shouldStop) => {
    for (let left = count; left > 0 && !shouldStop?.(); left--) {
      const letter = "abcdefgäöüж"[text.length % 11];
      text += letter;
      await page.keyboard.type(letter, { delay: 50 });
    }
  };
  await type(3);
  // The field takes 500 letters.
  await Promise.all([type(200, () => isOver), failure().finally(() => { isOver = true; })]);
  await type(3);
  assert.equal(await page.inputValue(ABOUT), text);
  return text;
}

// Submits the dialog of `openProfile`, corrects the password, and expects all values to be stored.
export async function saveProfile(page, about) {
  await page.click("#save-profile");
  await shows(page, "#password-error", "Wrong password.");
  await page.press("#profile [name=password]", "Home");
  await page.keyboard.type(PASSWORD[0]);
  await page.keyboard.press("Enter");
  await shows(page, ".waxwing-notice", "Profile saved.");
  await page.locator("#profile-dialog").waitFor({ state: "hidden" });
  assert.equal(await page.inputValue("#profile [name=password]"), "");
  await page.reload();
  assert.deepEqual(await page.locator("#about, #photo-name").allInnerTexts(), [about, PHOTO.name]);
}
