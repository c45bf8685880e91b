// Opens examples/first-app in Chromium, and prints each text that the page shows in its <output>.
// It ends with its standard input.
//
//   first-app.mjs URL PIN      PIN: SHA-256 of the one key that Chromium trusts besides its own
import { once } from "node:events";
import { launchChromium } from "../chromium.mjs";

const [url, pin] = process.argv.slice(2);
const browser = await launchChromium({ flags: ["--no-proxy-server", `--ignore-certificate-errors-spki-list=${pin}`] });
try {
  const page = await browser.newPage();
  await page.exposeFunction("report", text => console.log(text));
  page.on("console", message => console.error(`page: ${message.text()}`));
  page.on("pageerror", error => console.error(`page: ${error}`));
  await page.goto(url);
  await page.locator("b", { hasText: "guest-" }).waitFor({ timeout: 60_000 });
  await page.locator("output").evaluate(output => {
    const onChanges = changes => changes.forEach(change => change.addedNodes.forEach(text => report(text.data)));
    new MutationObserver(onChanges).observe(output, { childList: true });
  });
  console.log("online");
  await once(process.stdin.resume(), "end");
} finally {
  await browser.close();
}
