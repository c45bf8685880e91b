// Finds and launches the Chromium of the system, for all tests in JavaScript.
import { findProgram } from "./nodes.mjs";

const executablePath = process.env.CHROMIUM ?? ["chromium", "chromium-browser", "google-chrome"].map(findProgram).find(Boolean);
const FLAGS = ["--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync"];

// Why tests in a browser can't run, or `false`.
export const noChromium = !executablePath && "install chromium, or set CHROMIUM to the path of a Chromium";

// Returns a browser with these further flags. A project with its own packages passes its Playwright.
export async function launchChromium({ flags = [], playwright } = {}) {
  if (noChromium) throw new Error(noChromium);
  const { chromium } = playwright ?? await import("playwright-core");
  return chromium.launch({ executablePath, args: [...FLAGS, ...flags] });
}
