// Keeps what the user has entered through all patches. forms.ts decides when a draft ends.
//
// Invariant: between patches, only the field has the value. So a script of the page can change it.
import { defaultOf, FIELDS, isBox, isField, isLiveField, isSame, keyed } from './fields.js';
import { valueOf, write, type Field, type Value } from './fields.js';
import { on, privateOf, rootOf } from './page.js';

/** The last edit of a field. Each edit creates another object. */
export interface Draft {
  field: Field;
  /** The field's value in the last HTML that was no preview. */
  base: Value;
  isSent?: boolean;
}

export const KEEP_EVENT = 'waxwing:keep';
/** LiveView's marks of a field that the user has touched, and of one that was submitted. */
export const TOUCHED = ['phx-has-focused', 'phx-has-submitted'] as const;
/** LiveView patches a copy of an element that waits for a reply, and stores it under this name. */
export const LOCK = 'data-phx-ref-lock';

export const drafts = new Map<Field, Draft>();
/** LiveView does not keep the defaults of fields up to date. */
const rendered = new WeakMap<object, Value>();
/** Whether a part's HTML answers a kept form. It can repeat values that the next HTML lacks. */
const isPreview = new WeakMap<Element, boolean>();

/** Restarts the debounce of a field that a patch has replaced. It is no edit. */
const repeat = new Event('input', { bubbles: true });

export const renderedOf = (field: Field) => rendered.get(field) ?? defaultOf(field);

export function startDrafts(): void {
  for (const field of document.querySelectorAll(FIELDS)) {
    if (isLiveField(field) && wasEdited(field)) onEdit(field);
  }
  // Chromium sends these when a patch removes the focused field. LiveView would send half a form.
  let isPatching = false;
  const mute = (it: Event) => isPatching && isField(it.target) && it.stopPropagation();
  for (const name of ['blur', 'change']) addEventListener(name, mute, true);
  addEventListener('input', (event) => event !== repeat && onEdit(event.target), true);
  // Widgets can send only `change`. That of the browser repeats an earlier `input`.
  const onChange = ({ target, isTrusted }: Event) => {
    if (!isTrusted && !drafts.has(target as Field)) onEdit(target);
  };
  addEventListener('change', onChange, true);
  on('html', (root, effects) => isPreview.set(root, effects.flat().includes(KEEP_EVENT)));
  on('element', (from, to) => {
    if (!isField(from) || !isField(to)) return;
    const value = renderedOf(to);
    rendered.set(from, value).set(privateOf(from)[LOCK] ?? from, value);
    if (from instanceof HTMLInputElement && from.files) (to as typeof from).files = from.files;
  });
  on('patching', (container, atEnd) => {
    for (const field of drafts.keys()) if (!field.isConnected) drafts.delete(field);
    const inUse = [...drafts.keys(), document.activeElement];
    if (inUse.some((it) => isField(it) && container.contains(it))) atEnd(save(container));
    isPatching = true;
    atEnd(() => (isPatching = false));
  });
}

/** Compares with a copy, because the browser corrects defaults, such as that of a range. */
function wasEdited(field: Field): boolean {
  if (isSame(valueOf(field), defaultOf(field))) return false;
  const copy = field.cloneNode(true) as Field;
  write(copy, defaultOf(field));
  return field instanceof HTMLSelectElement || !isSame(valueOf(field), valueOf(copy));
}

function onEdit(field: unknown): void {
  // A box with `phx-click` is a button that shows the application's value.
  if (!isLiveField(field) || (isBox(field) && field.hasAttribute('phx-click'))) return;
  drafts.set(field, { field, base: drafts.get(field)?.base ?? renderedOf(field) });
}

/** Reads the drafts and the focus in the container, and returns the function that puts them back. */
function save(container: Element): () => void {
  const focused = document.activeElement;
  const { selectionStart, selectionEnd } = (focused ?? {}) as Partial<HTMLInputElement>;
  const saved = [...keyed<Field>(container, FIELDS)].flatMap(([key, old]) => {
    const draft = drafts.get(old);
    if (!draft && old !== focused) return [];
    const scroll = old instanceof HTMLTextAreaElement ? old.scrollTop : 0;
    return { key, old, draft, value: valueOf(old), name: old.name, scroll };
  });
  return () => {
    const fields = keyed<Field>(container, FIELDS);
    const moves = saved.map((it) => {
      const { old } = it;
      const isInUse = old === document.activeElement && old.name === it.name && !isBox(old);
      const field = fields.get(it.key) ?? (isInUse ? old : undefined);
      drafts.delete(old);
      // The patch can turn the element into the field of another row.
      if (field !== old && isField(old)) write(old, renderedOf(old));
      return { ...it, field };
    });
    for (const { old, field, draft, value, scroll } of moves) {
      if (!isLiveField(field)) continue;
      if (draft) restore(draft, field, value);
      if (scroll) field.scrollTop = scroll;
      if (field === old || old !== focused) continue;
      field.focus({ preventScroll: true });
      if ('selectionStart' in field && field.selectionStart !== null) {
        field.setSelectionRange(selectionStart ?? null, selectionEnd ?? null);
      }
    }
  };
}

function restore(draft: Draft, field: Field, value: Value): void {
  drafts.set(field, draft);
  if (!isPreview.get(rootOf(field)!)) draft.base = renderedOf(field);
  write(field, value);
  if (field === draft.field) return;
  draft.field = field;
  privateOf(field)[TOUCHED[0]] = true;
  if (draft.isSent || !field.hasAttribute('phx-debounce')) return;
  queueMicrotask(() => drafts.get(field) === draft && field.dispatchEvent(repeat));
}
