// Tests docs/recipes/yjs.md with key presses in its editor.
import assert from "node:assert/strict";
import { becomes, shows } from "./project.mjs";

const textOf = async (/** @type {import("./project.mjs").Page} */ page) => (await page.locator(".cm-line").allTextContents()).join("\n");
const sorted = (/** @type {string} */ text) => [...text].sort().join("");

/**
 * @param {import("./project.mjs").Test} test
 * @param {import("./project.mjs").Project} project
 */
export async function testYjs(test, project) {
  let editors;
  let typed = "";
  const type = (...texts) => {
    typed += texts.join("");
    return Promise.all(texts.map((text, at) => editors[at].keyboard.type(text)));
  };
  // Yjs chooses the order of concurrent edits. Both editors must have the same order, and each key once.
  const converge = async () => {
    for (const page of editors) {
      await shows(page, "output", "saved");
      await becomes(async () => sorted(await textOf(page)), sorted(typed));
    }
    assert.equal(await textOf(editors[0]), await textOf(editors[1]));
  };

  await test("two editors converge", async () => {
    await Promise.all([project.shell("npx esbuild"), project.serve("flask")]);
    editors = await Promise.all([project.open(), project.open()]);
    await type("ab\nc🐦", "ABC");
    await converge();
  });
  await test("editors that type during kill -9 converge", async () => {
    const moved = new Set();
    for (const page of editors) page.on("websocket", () => moved.add(page));
    await type("def", "DEF");
    await Promise.all([type("ghijklmnop", "GHIJKLMNOP"), project.killNode()]);
    await type("qrstu", "QRSTU");
    await converge();
    assert.equal(moved.size, 2, "an editor was not on the killed node");
  });
  await test("edits wait while the backend is down", async () => {
    await project.killBackend();
    await type("vwxyz", "VWXYZ");
    for (const page of editors) await page.getByText("not saved").waitFor();
    await project.serve("flask");
    await converge();
  });
  await test("the backend refuses an invalid update", async () => {
    const reason = await editors[0].evaluate(async () => {
      const { connect } = await import("/waxwing.js");
      const room = connect({ token: () => fetch("/documents/notes/token") }).join("doc:notes");
      await new Promise(resolve => room.onState(state => state === "joined" && resolve()));
      return room.send("update", { update: "AQID" }).catch(error => error.response?.reason);
    });
    assert.equal(reason, "invalid");
  });
  await test("a third editor loads the document from a restarted backend", async () => {
    const text = await textOf(editors[0]);
    await Promise.all([...editors.map(page => page.close()), project.killBackend()]);
    await project.serve("flask");
    const third = await project.open();
    await becomes(() => textOf(third), text);
  });
}
