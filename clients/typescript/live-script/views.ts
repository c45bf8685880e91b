// Changes LiveView's view of a part, so that actions outlast a join. waiting.ts holds them meanwhile.
import { emit, on, urgent, type Payload, type View } from './page.js';
import { needsRecovery } from './recovery.js';

/** How long the element of an event stays disabled while the browser loads the event's redirect. */
const LEAVING_MS = 3000;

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
  view.undoRefs = (...args) => {
    const undo = () => own.undoRefs.apply(view, args);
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
