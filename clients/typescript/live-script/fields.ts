// Reads and writes the values of fields, and finds an element again after a patch has replaced it.
import { rootOf } from './page.js';

export type Field = HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement;
/** One text, the state of one box, the selected options, or the chosen files. */
export type Value = (string | boolean | File)[];

export const FIELDS = 'input, textarea, select';
const NOT_EDITABLE = ['submit', 'reset', 'button', 'image'];
export const IGNORED = '[phx-update=ignore], [data-phx-update=ignore]';
export const RECORD_ID = /^\W?(id|pk|uuid)\W?$/;

/** LiveView does not keep the defaults of fields up to date, and a hidden input has none. */
export const rendered = new WeakMap<object, Value>();
/** The value after the last patch or `write`. Another value comes from the user or a script. */
export const shown = new WeakMap<Field, Value>();

/** Ids that two renders had. Any other can be new in each render, as with `initial=uuid4`. */
export const survivors = new Set<unknown>();

/** Reads `files` without the getter that uploads.ts adds. */
export const FILES = Object.getOwnPropertyDescriptor(HTMLInputElement.prototype, 'files')!;
export const filesIn = (input: Element) => FILES.get!.call(input) as FileList;

export const renderedOf = (field: Field) => rendered.get(field) ?? defaultOf(field);
/** The CSRF token is left out, because it changes at the first join. */
export const isHidden = ({ type, name }: Field) =>
  type === 'hidden' && !/csrf|^_token$|^authenticity_token$/i.test(name);
export const isLiveName = (field: Field) => field.name !== '' && !field.closest(IGNORED);
/** The row of a name such as `form-2-title` or `rows[2][title]`. */
export const rowOf = (name: string) => /^.*(-\d+-|\[\d+\])/.exec(name)?.[0];
export const hiddenIn = (form: Element) =>
  [...form.querySelectorAll('input')].filter(isHidden).filter(isLiveName);
/** Whether this is the id of a form or of a row. */
export const isId = (it: Field) => isHidden(it) && RECORD_ID.test(it.name.slice(rowOf(it.name)?.length));
/** Whether the id names a stored record: it is empty, a number, or has survived a render. */
export const isRecord = (id: unknown) => /^\d{0,12}$/.test(id as string) || survivors.has(id);
/** The record that a field's own events name. */
export const boundId = (field: Field) => field.getAttribute('phx-value-id');
/** An input named `elements` hides the property. */
export const elementsOf = (form: HTMLFormElement): Element[] =>
  [...Reflect.get(HTMLFormElement.prototype, 'elements', form)];

export const isField = (it: unknown): it is Field =>
  (it instanceof HTMLInputElement && !NOT_EDITABLE.includes(it.type)) ||
  it instanceof HTMLTextAreaElement ||
  it instanceof HTMLSelectElement;

/** Whether renders change this field. */
export const isLiveField = (it: unknown): it is Field =>
  isField(it) && rootOf(it) !== null && !it.closest(IGNORED);

export const isBox = (field: Field) => field.type === 'checkbox' || field.type === 'radio';

export const isSame = (one: Value, other: Value) =>
  one.length === other.length && one.every((item, index) => item === other[index]);

export function valueOf(field: Field): Value {
  if (field instanceof HTMLSelectElement) return [...field.selectedOptions].map((it) => it.value);
  if (field instanceof HTMLTextAreaElement) return [field.value];
  return field.type === 'file' ? [...filesIn(field)] : [isBox(field) ? field.checked : field.value];
}

/** The value that the field's HTML has. */
export function defaultOf(field: Field): Value {
  if (field instanceof HTMLTextAreaElement) return [field.defaultValue];
  if (field instanceof HTMLInputElement) {
    return field.type === 'file' ? [] : [isBox(field) ? field.defaultChecked : field.defaultValue];
  }
  const options = [...field.options];
  const selected = options.filter((it) => it.defaultSelected);
  if (field.multiple || field.size > 1) return selected.map((it) => it.value);
  const shown = selected.at(-1) ?? options.find((it) => !it.disabled);
  return shown ? [shown.value] : [];
}

/**
 * Whether a render leaves a select as it is. Patches add the attribute `selected`, so LiveView would
 * find a change in each render, and close the list.
 */
export function isSameSelect(from: HTMLSelectElement, to: HTMLSelectElement): boolean {
  const [one, other] = [from, to].map((select) => {
    const copy = select.cloneNode(true) as HTMLSelectElement;
    for (const option of copy.options) option.removeAttribute('selected');
    return copy;
  });
  return isSame(renderedOf(from), defaultOf(to)) && one!.isEqualNode(other!);
}

export function write(field: Field, value: Value): void {
  setValue(field, value);
  shown.set(field, valueOf(field));
}

function setValue(field: Field, value: Value): void {
  if (isSame(valueOf(field), value)) return;
  if (field instanceof HTMLSelectElement) {
    const options = [...field.options];
    // If a render has removed the chosen option, the rendered choice stays.
    if (value.length > 0 && !options.some((it) => value.includes(it.value))) return;
    for (const option of options) option.selected = value.includes(option.value);
  } else if (field instanceof HTMLInputElement && field.type === 'file') {
    const transfer = new DataTransfer();
    for (const file of value) transfer.items.add(file as File);
    field.files = transfer.files;
  } else if (field instanceof HTMLInputElement && isBox(field)) {
    field.checked = value[0] === true;
  } else {
    field.value = value[0] as string;
  }
}

export function bindingsOf(form: Element, pattern: RegExp): unknown[][] {
  const names = form.getAttributeNames().filter((it) => pattern.test(it));
  return names.sort().map((it) => [it, form.getAttribute(it)]);
}

/** What tells a form from those of other rows. */
export function signatureOf(form: HTMLFormElement, counts?: (it: Field) => boolean): string {
  const bindings = bindingsOf(form, /^phx-(value|change|submit)/);
  const hidden = hiddenIn(form).filter((it) => counts?.(it) ?? true);
  return JSON.stringify([...bindings, ...hidden.map((it) => [it.name, renderedOf(it)])].sort());
}

/** The signature without the form's rows. */
export function recordOf(form: HTMLFormElement, onlyIds: boolean): string {
  return signatureOf(form, (it) => {
    if (!onlyIds) return !rowOf(it.name) && !it.name.endsWith('_FORMS');
    return RECORD_ID.test(it.name) && (!form.hasAttribute('id') || isRecord(renderedOf(it)[0]));
  });
}

/**
 * Reads the matching elements. The returned function gives each a key that the same element has in
 * the next render. Call it after the patch, which can show that an id names a record.
 */
export function keyed<Kind extends Element>(container: Element, selector: string) {
  const all = [...container.querySelectorAll<Kind>(selector)];
  if (container.matches(selector)) all.unshift(container as Kind);
  const forms = new Map<HTMLFormElement | null, string>();
  const placeOf = ({ form, name }: Field) => {
    if (form && !forms.has(form)) forms.set(form, form.getAttribute('id') ?? signatureOf(form));
    return `${forms.get(form)} ${rowOf(name)}`;
  };
  const rowIds = (all as Element[]).filter(isField).filter((it) => isId(it) && rowOf(it.name));
  const ids = new Map(rowIds.map((it) => [placeOf(it), renderedOf(it)[0] as string]));
  const places = all.map((element) => {
    // An input named `id` hides the property `id` of its form.
    const traits: unknown[] = [element.localName, element.closest('[id]')?.getAttribute('id')];
    if (!isField(element)) return { element, traits };
    const { form, name, type } = element;
    // The field of a row belongs to the row's record, whose number can change.
    const id = ids.get(placeOf(element));
    if (id !== undefined) traits[1] = name.replace(/-\d+-|\[\d+\]/g, '-');
    traits.push(id ?? name, type === 'hidden', type === 'file', isBox(element) && element.value, boundId(element));
    return { element, traits, id, form: forms.get(form) };
  });
  return (renamed?: Map<string | undefined, string>) => {
    const counts = new Map<string, number>();
    const elements = new Map<string, Kind>();
    for (const { element, traits, id, form } of places) {
      // Rows without a record keep their order.
      if (id !== undefined && !isRecord(id)) traits[2] = null;
      const key = JSON.stringify([traits, renamed?.get(form) ?? form]);
      counts.set(key, (counts.get(key) ?? 0) + 1);
      elements.set(`${key}${counts.get(key)}`, element);
    }
    return elements;
  };
}
