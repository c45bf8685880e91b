// Holds back the HTML of an edited form if it has other rows or records than the user sees.
//
// Invariant: only an event of this user changes the rows of an edited form.
import { isEdited, isPreview, ownAnswers, type OwnAnswer } from './drafts.js';
import { FIELDS, hiddenIn, isId, isLiveName, isRecord, renderedOf, rowOf } from './fields.js';
import { bindingsOf, RECORD_ID, recordOf, signatureOf, survivors, type Field } from './fields.js';
import { patchElement, rootOf } from './page.js';

/** The newest HTML of each form that does not show it. */
export const held = new WeakMap<Element, Element>();
const renderedRows = new WeakMap<Element, string>();

/** Describes the rows and records of a form, with hidden values as `read` returns them. */
function rowsOf(form: HTMLFormElement, read = (it: Field) => renderedOf(it)[0]): string {
  const fields = [...form.querySelectorAll<Field>(FIELDS)].filter(isLiveName);
  const hidden = hiddenIn(form);
  const ids = hidden.filter(({ name }) =>
    rowOf(name) || RECORD_ID.test(name) || hidden.filter((it) => it.name === name).length > 1);
  return JSON.stringify([
    form.hasAttribute('id') ? bindingsOf(form, /^phx-value/) : signatureOf(form),
    [...new Set(fields.flatMap(({ name }) => rowOf(name) ?? []))],
    ids.map((it) => [it.name, read(it)]),
  ]);
}

/** A patch pairs forms without an id by their position, so `to` can be another form. */
function isSameForm(from: HTMLFormElement, to: HTMLFormElement): boolean {
  if (from.hasAttribute('id')) return true;
  const eventsOf = (form: Element) => bindingsOf(form, /^phx-(change|submit)/).join();
  const isAlike = (form: Element) => eventsOf(form) === eventsOf(from);
  const hasOne = (tree: Element) => [...tree.querySelectorAll('form')].filter(isAlike).length === 1;
  return isAlike(to) && hasOne(rootOf(from)!) && hasOne(to.getRootNode() as Element);
}

/** Notes the ids of `to` that an earlier render had. A kept form's rows only repeat the sent ids. */
function noteSurvivors(from: HTMLFormElement, to: HTMLFormElement, isEcho?: boolean): void {
  const idsOf = (form?: Element) =>
    new Map((form ? hiddenIn(form) : []).filter(isId).map((it) => [renderedOf(it)[0], it.name]));
  const earlier = new Map([...idsOf(held.get(from)), ...idsOf(from)]);
  for (const [id, name] of idsOf(to)) {
    if (earlier.has(id) && !(isEcho && rowOf(name) && earlier.get(id) === name)) survivors.add(id);
  }
}

/** An answer can also contain another user's change. Only rows with ids take their drafts along. */
function canChange(form: HTMLFormElement, to: HTMLFormElement, answer: OwnAnswer): boolean {
  const { hasNewState, source, isKept } = answer;
  const hasRowIds = hiddenIn(form).some((it) => isId(it) && rowOf(it.name));
  const read = (it: Field) => {
    const [value] = renderedOf(it);
    return (isId(it) ? isRecord(value) : !hasRowIds) ? value : undefined;
  };
  if (rowsOf(form, read) === rowsOf(to, read)) return true;
  const onlyIds = form.hasAttribute('id') || form === source;
  const isSameRecord = recordOf(form, onlyIds) === recordOf(to, onlyIds);
  if (!isSameRecord && !form.hasAttribute('id')) return hasNewState;
  if (hasRowIds) return hasNewState || !source;
  if ([...form.querySelectorAll<Field>(FIELDS)].some(({ name }) => rowOf(name))) {
    return hasNewState && !held.has(form);
  }
  const isFormset = form.querySelector('[name$=_FORMS]') !== null;
  return hasNewState && (!isKept || isFormset || (isSameRecord && !held.has(form)));
}

/** Whether a patch skips `from`. `to` can be LiveView's copy of HTML that was already checked. */
export function holds(from: Element, to: Element, isCopy: boolean): boolean {
  if (!(from instanceof HTMLFormElement && to instanceof HTMLFormElement)) return false;
  const root = rootOf(from);
  if (!root) return false;
  if (isCopy) return held.has(from);
  if (to !== held.get(from)) noteSurvivors(from, to, isPreview.get(root));
  const [shown, next] = [rowsOf(from), rowsOf(to)];
  const fits = next === shown || next === rowsOf(from, (it) => it.value);
  const answer = ownAnswers.get(root);
  const isOwn = answer && next !== (renderedRows.get(from) ?? shown) && canChange(from, to, answer);
  // The answer to a kept form can repeat rows that only the page has.
  if (!fits || !answer?.isKept) renderedRows.set(from, next);
  if (fits || isOwn || !isEdited(from) || !isSameForm(from, to)) held.delete(from);
  else held.set(from, to.cloneNode(true) as Element);
  return held.has(from);
}

/** Shows the newest HTML of a form whose edits have ended. */
export function release(form: HTMLFormElement): void {
  const newest = held.get(form);
  if (newest && !isEdited(form)) patchElement(form, newest);
}
