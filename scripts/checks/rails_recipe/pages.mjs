// Opens the two pages of the application at this address, and prints their orders after each change.
import { launchChromium } from "../chromium.mjs";

const browser = await launchChromium();
for (const view of ["cable", "events"]) {
  const page = await browser.newPage();
  await page.exposeFunction("report", orders => console.log(`${view}: ${orders}`));
  await page.goto(`${process.argv[2]}/orders/${view}`);
  await page.waitForFunction(`document.querySelector("turbo-cable-stream-source[connected]")
    || document.querySelector("turbo-stream-source")?.streamSource?.readyState === 1`);
  await page.evaluate(`new MutationObserver(() => report([...orders.children].map(it => it.innerText).join(" ")))
    .observe(orders, { childList: true })`);
}
console.log("connected");
