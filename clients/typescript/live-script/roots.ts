// Lets parts join when their elements enter the page, and leave when they are gone. So libraries
// such as htmx and Turbo can insert parts and replace the page.
//
// Invariant: exactly one of the page's parts is the main one.
import { IGNORED } from './fields.js';
import type { PageLiveSocket } from './live-socket.js';
import { emit, ROOT, rootOf } from './page.js';
import { report } from './report.js';
import { noteSource, startSources } from './sources.js';

interface View {
  readonly el: HTMLElement;
  readonly isDead: boolean;
  readonly channel: { part?: { token: string } };
  destroy(): void;
}

/** The members of LiveView's client that its types hide. */
interface Client {
  roots: Record<string, View>;
  main: View | null;
  href: string;
  joinRootViews(): boolean;
  bindNav(): void;
  bindForms(): void;
}

const MAIN = 'data-phx-main';
/** LiveView sets this attribute. So a new element that has it is a copy from a cache of pages. */
const JOINED = 'data-phx-root-id';

/** The path of the page's address when each part has entered. */
const paths = new WeakMap<Element, string>();
/** The parts whose HTML has requested the address. */
const wantsMain = new WeakSet<Element>();
const duplicates = new WeakSet<Element>();

const hasPart = (node: Node) => node instanceof Element && (node.matches(ROOT) || node.querySelector(ROOT));

function changesParts({ type, target, addedNodes, removedNodes }: MutationRecord): boolean {
  if (type === 'attributes') return true;
  if (target instanceof Element && rootOf(target) && !target.closest(IGNORED)) return false;
  return [...addedNodes, ...removedNodes].some(hasPart);
}

/** Connects the parts that the page has, and follows its changes. */
export function startRoots(live: PageLiveSocket): void {
  const client = live as unknown as Client;
  startSources();
  enter(client, true);
  // LiveView listens to forms and links only if the page begins with a part.
  let isBound = document.querySelector(ROOT) !== null;
  live.connect();
  const update = (mayWait = true) => {
    if (live.isUnloaded()) return;
    if (!leave(client, mayWait)) setTimeout(() => update(false));
    if (enter(client, false) && !isBound) {
      isBound = true;
      client.bindNav();
      client.bindForms();
    }
    live.connectParts();
  };
  const observer = new MutationObserver((records) => records.some(changesParts) && update());
  observer.observe(document, { subtree: true, childList: true, attributeFilter: ['data-phx-session'] });
}

/**
 * Ends the parts that are gone or replaced. Returns `false` if it has left one that may return at
 * once, as Turbo's permanent elements do.
 */
function leave(client: Client, mayWait: boolean): boolean {
  let isComplete = true;
  for (const [id, view] of Object.entries(client.roots)) {
    const { el, channel } = view;
    // A library that morphs the page keeps the element, and gives it another token.
    const stays = el.isConnected && el.id === id && el.dataset.phxSession === channel.part?.token;
    if (stays || view.isDead) continue;
    if (mayWait && !el.isConnected && !document.getElementById(id)) {
      isComplete = false;
      continue;
    }
    view.destroy();
    delete client.roots[id];
    emit('left', el);
  }
  return isComplete;
}

/** Joins the new parts, and chooses the main one. Returns whether there are new parts. */
function enter(client: Client, isFirst: boolean): boolean {
  const roots = [...document.querySelectorAll<HTMLElement>(ROOT)].filter((root) => {
    const live = client.roots[root.id]?.el;
    if (root === (live?.isConnected ? live : document.getElementById(root.id))) return true;
    if (!duplicates.has(root)) {
      report(`the page has ${root.id} twice, and only the first is live; give them different args`);
    }
    duplicates.add(root);
    root.removeAttribute(MAIN);
    return false;
  });
  const added = roots.filter((root) => !client.roots[root.id]);
  for (const root of added) {
    paths.set(root, location.pathname);
    if (root.hasAttribute(MAIN)) wantsMain.add(root);
    noteSource(root, isFirst);
  }
  const main = chooseMain(roots, client.main?.el);
  for (const root of roots) root.toggleAttribute(MAIN, root === main);
  const [navigation] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[];
  const isBack = isFirst && navigation?.type === 'back_forward';
  for (const root of added) {
    emit('entered', root, { follows: wantsMain.has(root), isRestored: isBack || root.hasAttribute(JOINED) });
  }
  if (added.length > 0) {
    client.href = location.href;
    client.joinRootViews();
  }
  const views = Object.values(client.roots);
  client.main = (main ? client.roots[main.id] : views.find((view) => view.isDead)) ?? null;
  if (main) emit('main', main);
  return added.length > 0;
}

/** If no part wants the address, it goes to one that has come with the present path. */
function chooseMain(roots: HTMLElement[], before: HTMLElement | undefined): HTMLElement | undefined {
  const ofPath = roots.filter((root) => paths.get(root) === location.pathname);
  const wanting = roots.filter((root) => wantsMain.has(root));
  const best = [wanting, ofPath].find((some) => some.length > 0) ?? roots;
  return best.find((root) => root === before) ?? best[0];
}
