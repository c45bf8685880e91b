// The Chromium of the system, with the Playwright of this package.
import * as playwright from 'playwright-core';
import { launchChromium, noChromium } from '../../../../scripts/checks/chromium.mjs';

/** Why tests in a browser can't run, or `false`. */
export const skip = noChromium;

export const launch = () => launchChromium({ playwright });
