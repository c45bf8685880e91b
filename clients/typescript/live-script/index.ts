// The script that nodes serve as /v1/live.js. It connects the live parts of a page with LiveView.
//
// `window.waxwing` has the options of LiveView's `LiveSocket`, such as `hooks`, and those of
// `Options`. `window.liveSocket` is the `LiveSocket`.
import type { LiveSocket, LiveSocketOptions } from 'phoenix_live_view';
import { memoryStorage, pageStorage, storedTab } from '../src/browser/storage.js';
import { startAddress } from './address.js';
import { startBoosts } from './boosts.js';
import { startConfirm } from './confirm.js';
import { startCsrf } from './csrf.js';
import { startDialogs } from './dialogs.js';
import { startDrafts } from './drafts.js';
import { startFocus } from './focus.js';
import { startForms } from './forms.js';
import { startHistory } from './history.js';
import { startLeaving } from './leaving.js';
import { PageLiveSocket } from './live-socket.js';
import { startNavigate } from './navigate.js';
import { startNotices } from './notices.js';
import { watchPatches } from './page.js';
import { startPermanent } from './permanent.js';
import { startPieces } from './pieces.js';
import { startRecovery } from './recovery.js';
import { report } from './report.js';
import { startRoots } from './roots.js';
import { startTimers } from './timers.js';
import { startTyping } from './typing.js';
import { startUploads } from './uploads.js';
import { startViews } from './views.js';
import { startWaiting } from './waiting.js';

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

const script = document.currentScript ?? document.querySelector('script[src*="/v1/live.js"]');

async function start(): Promise<void> {
  if (window.liveSocket) return;
  const { url = addressOfScript(), ...options } = window.waxwing ?? {};
  if (!url) {
    const hint = "load it from a node, or set window.waxwing.url to the nodes' address for pages";
    return report(`the script can't tell where the nodes are; ${hint}`);
  }
  startAddress();
  startConfirm();
  // A dialog must be open before its field can get the focus back.
  startDialogs();
  startDrafts();
  startFocus();
  startForms();
  startRecovery();
  startTyping();
  startWaiting();
  startNavigate();
  startLeaving();
  startPermanent();
  startViews();
  startCsrf();
  startNotices();
  startTimers();
  startPieces();
  startUploads();
  options.dom = watchPatches(options.dom);
  const address = new URL(`${url.replace(/\/$/, '')}/v1/live`, location.href).href;
  const live = new PageLiveSocket(address.replace(/^http/, 'ws'), options);
  window.liveSocket = live;
  // /v1/waxwing.js on the same page has another connection, and needs another secret.
  live.tab = await storedTab(pageStorage() ?? memoryStorage(), 'live-tab');
  // On localhost, LiveView would log each change, and bury the errors.
  if (!live.isDebugEnabled()) live.disableDebug();
  startRoots(live);
}

function addressOfScript(): string | undefined {
  const source = script instanceof HTMLScriptElement ? script.src : '';
  return /^(https?:\/\/[^?#]+)\/v1\/live\.js(?:[?#]|$)/.exec(source)?.[1];
}

// A page may include the script twice.
const STARTED = Symbol.for('waxwing.live');
if (!(STARTED in window)) {
  Object.assign(window, { [STARTED]: true });
  startBoosts();
  startHistory();
  // Later scripts of the page can still set `window.waxwing`, also deferred ones and modules.
  const loaded = new Promise((resolve) => {
    document.addEventListener('DOMContentLoaded', resolve);
    window.addEventListener('load', resolve);
  });
  void (document.readyState === 'complete' ? start() : loaded.then(start));
}
