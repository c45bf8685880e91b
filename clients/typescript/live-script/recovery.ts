// Sends the changes of forms that a part's state lacks after a join. LiveView would send each form
// after a reconnect, although the state has survived, and an old search would then undo later clicks.
import { drafts, isEdited, KEEP_EVENT } from './drafts.js';
import { isSame, renderedOf, valueOf } from './fields.js';
import { automatic, on, onPhx, recoverForm, type Payload } from './page.js';
import { isTemporary } from './report.js';

interface Sent {
  last?: Payload;
  /** The changes and submits without an outcome. */
  open: Set<Payload>;
  /** Whether the last change has not reached the state. */
  isLost?: boolean;
}

/** What each form has sent, by its id. */
const forms = new Map<string, Sent>();
/** The change that a part's last HTML shows as a preview. A join renders without it. */
const previews = new WeakMap<Element, Payload>();

export function startRecovery(): void {
  const note = (form: Element, payload: Payload) => {
    const id = form.getAttribute('id');
    if (!id) return;
    const sent = forms.get(id) ?? { open: new Set() };
    forms.set(id, { ...sent, last: payload, open: sent.open.add(payload) });
  };
  onPhx<{ payload?: Payload }>('push', ({ payload }, { target }) => {
    if (payload?.type === 'form' && target instanceof HTMLFormElement) note(target, payload);
  });
  on('recovery', note);
  on('answer', (root, payload, { diff }) => {
    if (payload.meta?._target && diff?.e?.some(([name]) => name === KEEP_EVENT)) previews.set(root, payload);
    else if (!automatic.has(payload) || payload.url) previews.delete(root);
  });
  on('ended', (_root, payload, failure) => {
    const isLost = failure !== undefined && isTemporary(failure);
    for (const [id, sent] of forms) {
      if (sent.open.delete(payload) && (payload.meta?._target || !isLost)) sent.isLost = isLost;
      if (sent.open.size === 0 && !document.getElementById(id)) forms.delete(id);
    }
  });

  // The browser restores fields after the back button, and the user can type before this script runs.
  const filled = new WeakSet<Element>();
  on('entered', (root, { isRestored }) => {
    if (isRestored || [...drafts.keys()].some((it) => root.contains(it))) filled.add(root);
  });
  // LiveView completes the join after this moment.
  on('joined', (root) => filled.delete(root) && queueMicrotask(() => sendChanges(root)));
}

/** Whether the part needs the form with this id again after a reconnect. */
export function needsRecovery(root: Element, id: string): boolean {
  const [form, sent] = [document.getElementById(id), forms.get(id)];
  if (!form || sent?.open.size) return false;
  if (sent?.isLost) return true;
  const isPreview = sent !== undefined && sent.last === previews.get(root);
  return isEdited(form) && (isPreview || form.hasAttribute('phx-auto-recover'));
}

function sendChanges(root: Element): void {
  const changed = new Set<HTMLFormElement>();
  for (const { field, isSent } of [...drafts.values()].filter((it) => root.contains(it.field))) {
    const { form, type } = field;
    if (!form || ['hidden', 'file'].includes(type) || isSame(valueOf(field), renderedOf(field))) continue;
    if (isSent || form.getAttribute('phx-auto-recover') === 'ignore') continue;
    if (field.hasAttribute('phx-change')) field.dispatchEvent(new Event('input', { bubbles: true }));
    else if (form.hasAttribute('phx-change')) changed.add(form);
  }
  changed.forEach(recoverForm);
}
