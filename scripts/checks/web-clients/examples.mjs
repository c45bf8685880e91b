// Opens the pages of examples/web in two windows each.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { launchChromium } from "../chromium.mjs";
import { until } from "../nodes.mjs";

const EXAMPLES = fileURLToPath(new URL("../../../examples/web", import.meta.url));
const MODULES = fileURLToPath(new URL("../node_modules", import.meta.url));

export async function testExamples(tests, cluster, folder) {
  // The packages of these tests serve the examples, too.
  const copy = join(folder, "examples");
  rmSync(copy, { recursive: true, force: true });
  cpSync(EXAMPLES, copy, { recursive: true, filter: path => !path.includes("node_modules") });
  symlinkSync(MODULES, join(copy, "node_modules"));
  const env = { ...process.env, PORT: "0", WAXWING_HTTP: cluster.nodes[0].http, WAXWING_WEB: cluster.web };
  const server = spawn(process.execPath, [join(copy, "server.mjs")], { env, stdio: ["ignore", "pipe", "inherit"] });
  const browser = await launchChromium();
  try {
    const [line] = await once(server.stdout, "data");
    const url = String(line).trim();
    const open = async name => {
      const page = await (await browser.newContext()).newPage();
      await page.goto(url + name);
      return page;
    };
    for (const name of ["phoenix.html", "supabase.html"]) {
      await tests.run(`examples/web/${name}`, async () => {
        const [one, other] = [await open(name), await open(name)];
        await one.locator("#people", { hasText: /user\d+, user\d+/ }).waitFor({ timeout: 20_000 });
        // The list can show the users of another example, while the other page is still connecting.
        let x = 100;
        await until("the other page shows a cursor", async () => {
          await one.mouse.move(x += 1, 100);
          return other.locator("b", { hasText: "user" }).count();
        });
      });
    }
    await tests.run("examples/web/events.html", async () => {
      const page = await open("events.html");
      await page.locator("#orders.online").waitFor({ state: "attached", timeout: 20_000 });
      await page.locator("button").click();
      await page.locator("#orders li b").waitFor({ timeout: 20_000 });
    });
  } finally {
    server.kill();
    await browser.close();
  }
}
