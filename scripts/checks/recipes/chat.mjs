// Tests docs/recipes/fastapi.md. Both of its backends must behave alike.
import assert from "node:assert/strict";
import { until } from "../nodes.mjs";
import { shows } from "./project.mjs";

export const testFastapi = testChat.bind(null, "uvicorn");
export const testFlask = testChat.bind(null, "flask");

/**
 * @param {string} server
 * @param {import("./project.mjs").Test} test
 * @param {import("./project.mjs").Project} project
 */
async function testChat(server, test, project) {
  let ann, bob;
  const bothShow = (...expected) => Promise.all([ann, bob].map(page => shows(page, ...expected)));

  await test("pages and the backend see who is online", async () => {
    await project.serve(server);
    [ann, bob] = await Promise.all(["ann", "bob"].map(user => project.open(`/?user=${user}`)));
    await bothShow("b", "ann, bob");
    // The backend may call another node, which lists a presence up to 200 ms later.
    const online = async () => (await project.shell("curl http://localhost:8000/online")).trim();
    await until("the backend lists both users", async () => (await online()) === '["ann","bob"]');
  });
  await test("the handler publishes only valid messages", async () => {
    await ann.press("input", "Enter");
    await shows(ann, "output", "write 1 to 500 characters");
    await ann.fill("input", "<i>hello</i>");
    await ann.press("input", "Enter");
    await bothShow("li", "ann: <i>hello</i>");
  });
  await test("published messages reach open and reloaded pages", async () => {
    await project.shell("curl http://localhost:8000/announce");
    await bob.reload();
    await bothShow("li", "ann: <i>hello</i>", "server: Lunch");
  });
  await test("the handler refuses strangers and unsigned calls", async () => {
    await bob.goto(`${project.url}/?user=eve`);
    await shows(bob, "output", "members only");
    assert.equal(await bob.locator("li").count(), 0);
    assert.equal((await fetch(`${project.url}/waxwing`, { method: "POST", body: "{}" })).status, 401);
  });
}
