// The script that nodes serve as /v1/live.js. It connects the live parts of a page with LiveView.
//
// `window.waxwing` has the options of LiveView's `LiveSocket`, such as `hooks`, and those of
// `Options`. `window.liveSocket` is the `LiveSocket`.
import { LiveSocket, type LiveSocketOptions } from 'phoenix_live_view';
import { memoryStorage, pageStorage, storedTab } from '../src/browser/storage.js';
import { startAddress } from './address.js';
import { startConfirm } from './confirm.js';
import { startCsrf } from './csrf.js';
import { startDialogs } from './dialogs.js';
import { startDrafts } from './drafts.js';
import { startForms } from './forms.js';
import { holds } from './held.js';
import { startNotices } from './notices.js';
import { ROOT, watchPatches } from './page.js';
import { startPieces } from './pieces.js';
import { report } from './report.js';
import { PageSocket } from './socket.js';
import { startTimers } from './timers.js';
import { startUploads } from './uploads.js';

interface Options {
  /** The nodes' address for pages. */
  url?: string;
  /** Texts for the user, under `error`, `offline`, or the reason of a failure. */
  texts?: Record<string, string>;
  /** `false` turns off the notices of failed events and of a lost connection. */
  notices?: boolean;
  /** `true` sends clicks and submits that a script has prevented, except after a Cancel. */
  sendPrevented?: boolean;
}

declare global {
  interface Window {
    waxwing?: LiveSocketOptions & Options;
    liveSocket?: LiveSocket;
  }
}

class PageLiveSocket extends LiveSocket {
  /** scripts/bundle.mjs makes each patch call this. */
  readonly holds = holds;

  /**
   * LiveView reloads after a close with the code 1000, and if a connection ends during a patch
   * link. That would lose the state, and the page too if the backend is away. Parts join again.
   */
  override reloadWithJitter(): void {}
}

const script = document.currentScript ?? document.querySelector('script[src*="/v1/live.js"]');

async function start(): Promise<void> {
  // A page may include the script twice.
  if (window.liveSocket) return;
  const { url = addressOfScript(), ...options } = window.waxwing ?? {};
  if (!url) {
    const hint = "load it from a node, or set window.waxwing.url to the nodes' address for pages";
    return report(`the script can't tell where the nodes are; ${hint}`);
  }
  startAddress(checkParts());
  startConfirm();
  // A dialog must be open before its field can get the focus back.
  startDialogs();
  startDrafts();
  startForms();
  startCsrf();
  startNotices();
  startTimers();
  startPieces();
  startUploads();
  options.dom = watchPatches(options.dom);
  const address = new URL(`${url.replace(/\/$/, '')}/v1/live`, location.href).href;
  const live = new PageLiveSocket(address.replace(/^http/, 'ws'), PageSocket, options);
  window.liveSocket = live;
  // /v1/waxwing.js on the same page has another connection, and needs another secret.
  (live.socket as PageSocket).tab = await storedTab(pageStorage() ?? memoryStorage(), 'live-tab');
  // On localhost, LiveView would log each change, and bury the errors.
  if (!live.isDebugEnabled()) live.disableDebug();
  live.connect();
}

function addressOfScript(): string | undefined {
  const source = script instanceof HTMLScriptElement ? script.src : '';
  return /^(https?:\/\/[^?#]+)\/v1\/live\.js(?:[?#]|$)/.exec(source)?.[1];
}

/** Makes exactly one part the main part. Returns the parts that follow the address. */
function checkParts(): Element[] {
  const parts = [...document.querySelectorAll(ROOT)];
  const main = parts.find((part) => part.hasAttribute('data-phx-main')) ?? parts[0];
  const followers = parts.filter((part) => part === main || part.hasAttribute('data-phx-main'));
  const ids = new Set<string>();
  for (const part of parts) {
    part.toggleAttribute('data-phx-main', part === main);
    if (ids.has(part.id)) {
      report(`the page has ${part.id} twice, and only the first is live; give them different args`);
    }
    ids.add(part.id);
  }
  return followers;
}

// Later scripts of the page can still set `window.waxwing`, also deferred ones and modules.
if (document.readyState === 'complete') {
  void start();
} else {
  const once = new Promise((resolve) => {
    document.addEventListener('DOMContentLoaded', resolve);
    window.addEventListener('load', resolve);
  });
  void once.then(start);
}
