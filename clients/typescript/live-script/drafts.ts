// Keeps what the user has entered through all patches. forms.ts decides when a draft ends.
//
// Invariant: between patches, only the field has the value. So a script of the page can change it.
import { boundId, defaultOf, FIELDS, isBox, isField, isLiveField, isSame, keyed } from './fields.js';
import { IGNORED, isHidden, rendered, renderedOf, rowOf, shown, signatureOf } from './fields.js';
import { filesIn, recordOf, valueOf, write, type Field, type Value } from './fields.js';
import { on, privateOf, rootOf } from './page.js';

/** The last edit of a field. Each edit creates another object. */
export interface Draft {
  field: Field;
  /** The field's value in the last HTML that was no preview. */
  base: Value;
  isSent?: boolean;
  /** Whether `base` has changed since the first edit, as after another user's save. */
  hasNewBase?: boolean;
  /** Whether this is no edit, but a hidden value that belongs to the edits of its form. */
  isPinned?: boolean;
}

export interface OwnAnswer {
  hasNewState: boolean;
  /** The form of a change or a submit. */
  source?: HTMLFormElement;
  isKept: boolean;
}

export const KEEP_EVENT = 'waxwing:keep';
/** LiveView's marks of a field that the user has touched, and of one that was submitted. */
export const TOUCHED = ['phx-has-focused', 'phx-has-submitted'] as const;
/** LiveView patches a copy of an element that waits for a reply, and stores it under this name. */
export const LOCK = 'data-phx-ref-lock';

const FIXED_VALUE = 'input:is([type=checkbox], [type=radio], [type=submit], [type=reset])';

export const drafts = new Map<Field, Draft>();
/** Forms with edits that await a submit. Widgets, and values that the HTML repeats, have no draft. */
export const unsaved = new WeakSet<Element>();
/** Counts the edits in all widgets. */
export let widgetClock = 0;
/** The `widgetClock` at each widget's last edit, until its reset. */
export const widgetEdits = new WeakMap<Element, number>();
/** The parts whose newest HTML answers an event of the user. */
export const ownAnswers = new WeakMap<Element, OwnAnswer>();
/** Whether a part's HTML answers a kept form. It can repeat values that the next HTML lacks. */
export const isPreview = new WeakMap<Element, boolean>();

/** Restarts the debounce of a field that a patch has replaced. It is no edit. */
const repeat = new Event('input', { bubbles: true });

const edits = () => [...drafts.values()].filter((it) => !it.isPinned && it.field.isConnected);
const fieldsIn = (scope: Element) => [scope, ...scope.querySelectorAll(FIELDS)].filter(isLiveField);

export const isEdited = (form: Element) =>
  unsaved.has(form) || edits().some(({ field }) => field.form === form);

export function hasEdits(root: Element): boolean {
  collectDrafts(root);
  const forms = [...root.querySelectorAll('form')];
  return forms.some((it) => unsaved.has(it)) || edits().some(({ field }) => root.contains(field));
}

/** Adds the drafts that no event announces: values from scripts, and pinned hidden values. */
export function collectDrafts(scope: Element): void {
  const fields = fieldsIn(scope);
  for (const field of fields) {
    if (drafts.has(field) && !drafts.get(field)?.isPinned) continue;
    const value = valueOf(field);
    if (isSame(value, shown.get(field) ?? value) || isSame(value, renderedOf(field))) continue;
    if (!field.matches('[type=radio]:not(:checked)')) onEdit(field);
  }
  const edited = new Set(edits().map(({ field }) => field.form));
  for (const field of fields.filter(isHidden)) {
    const { form, name } = field;
    // A formset's counts belong to its rows, which held.ts keeps.
    if (!form || name.endsWith('_FORMS')) continue;
    if (!edited.has(form) && !unsaved.has(form)) drafts.delete(field);
    else if (!drafts.has(field)) drafts.set(field, { field, base: renderedOf(field), isPinned: true });
  }
}

function noteValues(scope: Element): void {
  for (const field of fieldsIn(scope)) {
    rendered.set(field, renderedOf(field));
    shown.set(field, valueOf(field));
  }
}

export function startDrafts(): void {
  const unchecked = new WeakSet<Field>();
  on('entered', (root) => {
    const first = fieldsIn(root);
    first.filter(wasEdited).forEach(onEdit);
    noteValues(root);
    for (const field of first.filter(isHidden)) unchecked.add(field);
  });
  on('left', (root) => fieldsIn(root).forEach((field) => drafts.delete(field)));
  // Chromium sends these when a patch removes the focused field. LiveView would send half a form.
  let isPatching = false;
  const mute = (it: Event) => isPatching && isField(it.target) && it.stopPropagation();
  for (const name of ['blur', 'change']) addEventListener(name, mute, true);
  addEventListener('input', (event) => event !== repeat && onEdit(event.target), true);
  // Widgets can send only `change`. That of the browser repeats an earlier `input`.
  const onChange = ({ target, isTrusted }: Event) => {
    if (!isTrusted && !edits().some(({ field }) => field === target)) onEdit(target);
  };
  addEventListener('change', onChange, true);
  on('html', (root, effects) => isPreview.set(root, effects.flat().includes(KEEP_EVENT)));
  on('html', (root) => ownAnswers.delete(root));
  on('element', (from, to) => {
    // LiveView keeps the `value` of the focused input, also if that is no text but names a record.
    if (from instanceof HTMLInputElement && from.matches(FIXED_VALUE) && to.matches(FIXED_VALUE)) {
      const value = to.getAttribute('value');
      if (value !== null && value !== from.getAttribute('value')) from.setAttribute('value', value);
    }
    if (!isField(from) || !isField(to)) return;
    const value = renderedOf(to);
    // Only the first join shows that a script has filled a hidden input before this one started.
    if (unchecked.delete(from) && from.name === to.name && from.value && !to.value) {
      to.value = from.value;
      drafts.set(from, { field: from, base: value });
    }
    rendered.set(from, value).set(privateOf(from)[LOCK] ?? from, value);
    if (from.type === 'file') (to as HTMLInputElement).files = filesIn(from);
  });
  on('patching', (container, atEnd) => {
    for (const field of drafts.keys()) if (!field.isConnected) drafts.delete(field);
    collectDrafts(container);
    // A new hidden input loses its rendered value when it receives a draft.
    atEnd(() => noteValues(container));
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
  if (isField(field) && isBox(field) && field.hasAttribute('phx-click')) return;
  const form = field instanceof Element && !field.matches('[type=reset]') && field.closest('form');
  if (form && form.matches('[id][phx-submit]')) unsaved.add(form);
  for (const widget of form ? form.querySelectorAll(IGNORED) : []) {
    if (widget.contains(field as Element)) widgetEdits.set(widget, ++widgetClock);
  }
  if (!isLiveField(field)) return;
  const { base = renderedOf(field), hasNewBase } = drafts.get(field) ?? {};
  drafts.set(field, { field, base, hasNewBase });
}

/** The user's own event can change the signature of a form without an id. Returns the new ones. */
function followForms(root: Element, forms: Set<HTMLFormElement | null>, { source }: OwnAnswer) {
  const searches = [...forms].flatMap((form) => {
    if (!form || form.hasAttribute('id')) return [];
    const record = recordOf(form, form === source);
    const find = () => [...root.querySelectorAll('form')].filter((it) => recordOf(it, form === source) === record);
    return find().length === 1 ? { signature: signatureOf(form), find } : [];
  });
  return () => new Map(searches.flatMap(({ signature, find }) => {
    const [form, other] = find();
    return form && !other ? [[signature, signatureOf(form)] as const] : [];
  }));
}

/** Reads the drafts and the focus in the container, and returns the function that puts them back. */
function save(container: Element): () => void {
  const focused = document.activeElement;
  const { selectionStart, selectionEnd } = (focused ?? {}) as Partial<HTMLInputElement>;
  const keysBefore = keyed<Field>(container, FIELDS);
  const saved = [...container.querySelectorAll(FIELDS), container].filter(isField).flatMap((old) => {
    const draft = drafts.get(old);
    if (!draft && old !== focused) return [];
    const scroll = old instanceof HTMLTextAreaElement ? old.scrollTop : 0;
    return { old, draft, value: valueOf(old), before: renderedOf(old), name: old.name, id: boundId(old), scroll };
  });
  const formOfFocus = () => isField(focused) && focused.form && signatureOf(focused.form);
  const signature = formOfFocus();
  const root = rootOf(container)!;
  const answer = ownAnswers.get(root);
  const renamed = answer && followForms(root, new Set(saved.map(({ old }) => old.form)), answer);
  return () => {
    const keys = new Map([...keysBefore(renamed?.())].map(([key, old]) => [old, key]));
    const fields = keyed<Field>(container, FIELDS)();
    const canStay =
      signature === formOfFocus() || (answer?.hasNewState && isField(focused) && !rowOf(focused.name));
    const moves = saved.map((it) => {
      const { old } = it;
      const isInUse = old === document.activeElement && old.name === it.name && boundId(old) === it.id && !isBox(old);
      const field = fields.get(keys.get(old)!) ?? (isInUse && canStay ? old : undefined);
      drafts.delete(old);
      // The patch can turn the element into the field of another row.
      if (field !== old && isField(old)) write(old, renderedOf(old));
      return { ...it, field };
    });
    for (const { old, field, draft, value, before, scroll } of moves) {
      if (!isLiveField(field)) continue;
      if (draft) restore(draft, field, value);
      // LiveView skips the focused field, whose old value would undo another user's change.
      else if (isSame(value, before)) write(field, renderedOf(field));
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
  if (draft.isPinned || !isPreview.get(rootOf(field)!)) {
    draft.hasNewBase ||= !isSame(draft.base, renderedOf(field));
    draft.base = renderedOf(field);
  }
  write(field, value);
  if (field === draft.field) return;
  draft.field = field;
  if (draft.isPinned) return;
  privateOf(field)[TOUCHED[0]] = true;
  if (draft.isSent || !field.hasAttribute('phx-debounce')) return;
  queueMicrotask(() => drafts.get(field) === draft && field.dispatchEvent(repeat));
}
