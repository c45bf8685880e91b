// Completes the events of forms, and ends drafts when the application has taken or changed them.
//
// Invariant: an answer never discards an edit that the user has made after its event.
import { collectDrafts, drafts, isEdited, KEEP_EVENT, ownAnswers } from './drafts.js';
import { TOUCHED, unsaved, widgetClock, widgetEdits, type Draft } from './drafts.js';
import { elementsOf, IGNORED, RECORD_ID, renderedOf, shown, type Field, type Value } from './fields.js';
import { FIELDS, isBox, isLiveField, isRecord, isSame, signatureOf, valueOf, write } from './fields.js';
import { held, release } from './held.js';
import { afterDiff, automatic, emit, ERROR_EVENT, on, onPhx, privateOf, showError } from './page.js';
import type { Answer, Payload } from './page.js';
import { report } from './report.js';

/** The node refuses more names. */
const USED_MAX = 2000;
const VERSION = /version\]?$/i;
/** These may be versions too. They follow a new state, unless an edit could undo another user's. */
const REVISION = /(revision|etag|updated_?at)\]?$/i;
const CHANGED = {
  reason: 'form_changed',
  message: 'The form was not saved, and its rows have changed. Check it, or reload the page.',
};

interface Source {
  form: HTMLFormElement;
  own: Draft[];
  isSubmit: boolean;
  clock: number;
}

/** The form of an event, with its drafts. A form that is sent again after a join has no entry. */
const sources = new WeakMap<Payload, Source>();
/** The drafts of the part with their values, and the `widgetClock`, when the event was sent. */
const sentDrafts = new WeakMap<Payload, { values: Map<Draft, Value>; clock: number }>();
const keys = new WeakMap<HTMLFormElement, { signature: string; key: string }>();
const keptForms = new WeakSet<HTMLFormElement>();
let lastKey = 0;

const draftsIn = (root: Element) => [...drafts.values()].filter((it) => root.contains(it.field));
const isCurrent = (draft: Draft) => drafts.get(draft.field) === draft;
const isIdOrVersion = ({ name, value }: Field) =>
  VERSION.test(name) || REVISION.test(name) || (RECORD_ID.test(name) && isRecord(value));
const widgetsEditedAfter = (clock: number, form: Element) =>
  [...form.querySelectorAll(IGNORED)].filter((it) => (widgetEdits.get(it) ?? 0) > clock);
const fieldsOf = (scope: Element) =>
  (scope instanceof HTMLFormElement ? elementsOf(scope) : [...scope.querySelectorAll(FIELDS)])
    .filter(isLiveField);

export function startForms(): void {
  onPhx<{ eventType: string; payload?: Payload }>('push', ({ eventType, payload }, { target }) => {
    if (!(target instanceof HTMLFormElement) || !payload) return;
    if (['change', 'submit'].includes(eventType)) describe(target, payload, eventType === 'submit');
  });
  on('recovery', (copy, payload) => Object.assign(payload, { used: usedIn(copy) }));
  on('push', (root, payload) => {
    collectDrafts(root);
    const values = new Map(draftsIn(root).map((it) => [it, valueOf(it.field)]));
    sentDrafts.set(payload, { values, clock: widgetClock });
    if (payload.type !== 'form') return;
    const fields = new URLSearchParams(payload.value as string);
    const source = sources.get(payload);
    if (source?.isSubmit) emit('submit', source.form, fields, payload);
    // Nodes read raw UTF-8, which has a third of the size.
    const escape = (text: string) => text.replace(/[%&+=]/g, encodeURIComponent);
    payload.value = [...fields].map((pair) => pair.map(escape).join('=')).join('&');
  });
  on('answer', onAnswer);
  addEventListener('reset', ({ target, defaultPrevented }) => {
    if (defaultPrevented || !(target instanceof HTMLFormElement)) return;
    reset(target, [...drafts.values()], widgetClock);
    // The browser writes the defaults next.
    for (const field of fieldsOf(target)) {
      if (field instanceof HTMLSelectElement) {
        const value = valueOf(field);
        for (const option of field.options) option.defaultSelected = value.includes(option.value);
      } else if (!isBox(field) && field.type !== 'file') {
        field.defaultValue = field.value;
      }
    }
  });
}

function describe(form: HTMLFormElement, payload: Payload, isSubmit: boolean): void {
  const signature = signatureOf(form);
  if (keys.get(form)?.signature !== signature) keys.set(form, { signature, key: `${++lastKey}` });
  collectDrafts(form);
  const own = [...drafts.values()].filter(({ field }) => field.form === form);
  for (const draft of own) {
    if (!draft.isPinned) privateOf(draft.field)[TOUCHED[0]] = draft.isSent = true;
  }
  Object.assign(payload, { form_key: keys.get(form)?.key, used: usedIn(form) });
  sources.set(payload, { form, own, isSubmit, clock: widgetClock });
}

/** The names of the fields that the user has touched. */
function usedIn(form: HTMLFormElement): string[] {
  const touched = elementsOf(form).filter((it) => TOUCHED.some((mark) => privateOf(it)[mark]));
  return [...new Set(touched.flatMap((it) => it.getAttribute('name') || []))].slice(0, USED_MAX);
}

function onAnswer(root: HTMLElement, payload: Payload, answer: Answer, hasNewState: boolean): void {
  const { diff, redirect } = answer;
  // A change that a later one has replaced has no diff.
  if (!diff || redirect) return;
  const effects = diff.e ?? [];
  const has = (name: string) => effects.some(([it]) => it === name);
  const source = sources.get(payload);
  const { values = new Map<Draft, Value>(), clock = 0 } = sentDrafts.get(payload) ?? {};
  const sent = [...values.keys()];
  const isAddress = payload.url !== undefined;
  const isByUser = payload.type === 'form' ? source : isAddress || !automatic.has(payload);
  // With the same state, a new value outside the event's form can be another user's change.
  const replaceable = hasNewState ? sent : (source?.own ?? []);
  const bases = new Map(isByUser ? replaceable.map((draft) => [draft, draft.base]) : []);
  if (isByUser) ownAnswers.set(root, { hasNewState, source: source?.form, isKept: has(KEEP_EVENT) });
  afterDiff(diff, () => {
    ownAnswers.delete(root);
    // The patch can have replaced the form's element.
    const form = source?.own.find(isCurrent)?.field.form ?? source?.form;
    if (form && has(KEEP_EVENT)) keptForms.add(form);
    if (!has(KEEP_EVENT) && !has(ERROR_EVENT)) {
      if (form && source?.isSubmit) {
        reset(form, source.own, source.clock, isAccepted(form, source.own));
      }
      for (const draft of draftsIn(root)) if (!draft.isPinned) settle(draft, bases.get(draft));
      for (const it of root.querySelectorAll('form')) settlePins(it, bases, values, hasNewState);
      const focused = document.activeElement;
      if (isAddress && isLiveField(focused) && root.contains(focused) && !drafts.has(focused)) {
        write(focused, renderedOf(focused));
      }
    }
    for (const draft of isByUser ? draftsIn(root) : []) {
      if (draft.isPinned && !isIdOrVersion(draft.field)) settle(draft, []);
    }
    for (const [name, detail] of effects) {
      if (name !== 'waxwing:reset') continue;
      const id = detail?.form;
      const scope = id ? root.querySelector(`#${CSS.escape(id)}`) : (form ?? root);
      if (scope) reset(scope, sent, clock);
      else report(`${root.id} can't reset the form "${id}"; give a form of the part this id`);
    }
    if (form) release(form);
    // The errors are in HTML that the form does not show.
    if (form && held.has(form) && source?.isSubmit && has(KEEP_EVENT) && !has(ERROR_EVENT)) {
      showError(CHANGED);
    }
  });
}

/** A part with the form in its state repeats the text of an invalid submit, without keep. */
function isAccepted(form: HTMLFormElement, own: Draft[]): boolean {
  const isReplaced = ({ field, base }: Draft) =>
    !['password', 'file'].includes(field.type) && !isSame(valueOf(field), base);
  return keptForms.has(form) || own.some(isReplaced);
}

/** Ends the draft if the application renders its value, or has changed the field in this answer. */
function settle({ field, base }: Draft, before = base): void {
  if (isSame(base, before) && !isSame(base, valueOf(field))) return;
  drafts.delete(field);
  shown.set(field, valueOf(field));
  // As in LiveView, text does not change under the caret.
  if (field !== document.activeElement || isBox(field)) write(field, base);
}

/** Whether the application has saved or replaced an edit. It may trim the text that it saves. */
function isTaken({ field }: Draft, sent: Value): boolean {
  const trim = (value: Value) => value.map((it) => (typeof it === 'string' ? it.trim() : it));
  return [sent, valueOf(field)].some((it) => isSame(trim(it), trim(renderedOf(field))));
}

/** Ends the pins of ids and versions, unless edits could get those of another user's change. */
function settlePins(
  form: HTMLFormElement,
  bases: Map<Draft, Value>,
  sent: Map<Draft, Value>,
  hasNewState: boolean,
): void {
  const all = [...drafts.values()].filter(({ field }) => field.form === form);
  const pins = all.filter((it) => it.isPinned);
  const isOpen = ([it, value]: [Draft, Value]) =>
    !it.isPinned && it.field.form === form && !isTaken(it, value);
  const open = [...sent].filter(isOpen).map(([it]) => it);
  const hasWidgetEdits = widgetsEditedAfter(0, form).length > 0;
  const hasEdits = open.length > 0 || hasWidgetEdits;
  // A widget or a chosen radio button does not show whether another user has changed the value.
  const mayConflict = hasWidgetEdits ||
    [...all, ...open].some((it) => !it.isPinned && (it.hasNewBase || it.field.type === 'radio'));
  const isOtherRecord = hasNewState &&
    pins.some((it) => RECORD_ID.test(it.field.name) && !isSame(it.base, bases.get(it) ?? it.base));
  for (const pin of pins) {
    const { name } = pin.field;
    const isFromState = hasNewState && !VERSION.test(name) && !(mayConflict && REVISION.test(name));
    if (isOtherRecord) settle(pin, []);
    else if (!hasEdits || isFromState) settle(pin, bases.get(pin));
  }
  if (isOtherRecord && !hasEdits && all.length === pins.length) unsaved.delete(form);
}

/** Shows the rendered values. Drafts outside `ended`, and widgets edited after `clock`, stay. */
function reset(scope: Element, ended: Draft[], clock: number, clearsTouched = true): void {
  for (const { field } of ended.filter(isCurrent)) {
    if (field.form === scope || scope.contains(field)) drafts.delete(field);
  }
  const forms = scope instanceof HTMLFormElement ? [scope] : [...scope.querySelectorAll('form')];
  for (const form of forms) {
    if (widgetsEditedAfter(clock, form).length === 0) unsaved.delete(form);
    if (!isEdited(form)) for (const field of fieldsOf(form)) drafts.delete(field);
  }
  const chosen = [...drafts.keys()].filter((field) => field.matches('[type=radio]:checked'));
  for (const field of fieldsOf(scope).filter((it) => !drafts.has(it))) {
    write(field, renderedOf(field));
    if (clearsTouched) for (const mark of TOUCHED) delete privateOf(field)[mark];
  }
  // The rendered choice of a group has just unchecked a later one.
  for (const radio of chosen) write(radio, [true]);
  for (const form of forms) {
    const later = widgetsEditedAfter(clock, form);
    release(form);
    emit('reset', form);
    const widgets = [...form.querySelectorAll(IGNORED)].filter((it) => !later.includes(it));
    for (const it of widgets) it.dispatchEvent(new Event('waxwing:reset'));
    // A widget can report its own reset as an edit.
    for (const it of widgets) widgetEdits.delete(it);
    if (later.length === 0) unsaved.delete(form);
  }
}
