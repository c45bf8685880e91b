// Sends the changes of forms whose fields the browser has restored, as after the back button. The
// part begins with its first state, so a filter would otherwise stand above other data.
import { drafts } from './drafts.js';
import { isSame, renderedOf, valueOf } from './fields.js';
import { on, recoverForm } from './page.js';

export function startRestored(): void {
  const restored = new WeakSet<Element>();
  on('entered', (root, { isRestored }) => isRestored && restored.add(root));
  // LiveView completes the join after this moment.
  on('joined', (root) => restored.delete(root) && queueMicrotask(() => sendChanges(root)));
}

function sendChanges(root: Element): void {
  const forms = new Set<HTMLFormElement>();
  for (const field of [...drafts.keys()].filter((it) => root.contains(it))) {
    const { form, type } = field;
    if (!form || ['hidden', 'file'].includes(type) || isSame(valueOf(field), renderedOf(field))) continue;
    if (form.getAttribute('phx-auto-recover') === 'ignore') continue;
    if (field.hasAttribute('phx-change')) field.dispatchEvent(new Event('input', { bubbles: true }));
    else if (form.hasAttribute('phx-change')) forms.add(form);
  }
  forms.forEach(recoverForm);
}
