// Changes LiveView's view of a part, so that actions outlast a join. waiting.ts holds them meanwhile.
import { LOCK } from './drafts.js';
import { emit, on, urgent, type Payload, type View } from './page.js';
import { needsRecovery } from './recovery.js';

/** How long the element of an event stays disabled while the browser loads the event's redirect. */
const LEAVING_MS = 3000;

/** These attributes have the number of the action that an element waits for. */
const REFS = ['data-phx-ref-loading', LOCK];

const redirected = new WeakSet<Element>();

export function startViews(): void {
  on('answer', (root, _payload, { redirect }) => {
    if (!redirect) return;
    redirected.add(root);
    queueMicrotask(() => redirected.delete(root));
  });
}

export function adaptView(view: View): void {
  const own = Object.getPrototypeOf(view) as View;
  // LiveView would drop the action, and leave the element of a failed one disabled.
  view.isConnected = () => true;
  // A copy from a cache of pages can have locks. Later ones end with their actions.
  view.dropPendingRefs();
  view.dropPendingRefs = () => {};
  // LiveView takes an answer for that of all earlier actions too, but these may still wait.
  const open = new Set<string | null>();
  /** Actions that have ended before an earlier one, with their events. Their elements are still marked. */
  const early = new Map<number, string>();
  view.putRef = (...args) => {
    const result = own.putRef.apply(view, args);
    open.add(`${result[0]}`);
    return result;
  };
  view.undoElRef = (element, ref, event) => {
    const waits = (it: string | null) => open.has(it) && Number(it) < ref;
    if (REFS.some((name) => waits(element.getAttribute(name)))) early.set(ref, event);
    else own.undoElRef.call(view, element, ref, event);
  };
  view.undoRefs = (ref, ...rest) => {
    const undo = () => {
      const again = [...early];
      early.clear();
      open.delete(`${ref}`);
      own.undoRefs.call(view, ref, ...rest);
      for (const it of again) own.undoRefs.call(view, ...it);
    };
    if (redirected.delete(view.el)) setTimeout(undo, LEAVING_MS);
    else undo();
  };
  view.pushFormRecovery = (copy, form, html, done) => {
    const isJoining = view.isJoinPending();
    if (isJoining && !needsRecovery(view.el, copy.getAttribute('id')!)) return done();
    // After a join, the form is a detached copy, whose events don't reach `window`.
    const onPush = (event: Event) => {
      const { payload } = (event as CustomEvent<{ payload: Payload }>).detail;
      if (isJoining) urgent.add(payload);
      emit('recovery', copy, payload);
    };
    copy.addEventListener('phx:push', onPush);
    own.pushFormRecovery.call(view, copy, form, html, done);
    copy.removeEventListener('phx:push', onPush);
  };
}
