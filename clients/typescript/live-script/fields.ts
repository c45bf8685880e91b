// Reads and writes the values of fields, and finds an element again after a patch has replaced it.
import { rootOf } from './page.js';

export type Field = HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement;
/** One text, the state of one box, the selected options, or the chosen files. */
export type Value = (string | boolean | File)[];

export const FIELDS = 'input, textarea, select';
const NOT_EDITABLE = ['hidden', 'submit', 'reset', 'button', 'image'];
const IGNORED = '[phx-update=ignore], [data-phx-update=ignore]';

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
  return field.files ? [...field.files] : [isBox(field) ? field.checked : field.value];
}

/** The value that the field's HTML has. */
export function defaultOf(field: Field): Value {
  if (field instanceof HTMLTextAreaElement) return [field.defaultValue];
  if (field instanceof HTMLInputElement) {
    return field.files ? [] : [isBox(field) ? field.defaultChecked : field.defaultValue];
  }
  const options = [...field.options];
  const selected = options.filter((it) => it.defaultSelected);
  if (field.multiple || field.size > 1) return selected.map((it) => it.value);
  const shown = selected.at(-1) ?? options.find((it) => !it.disabled);
  return shown ? [shown.value] : [];
}

export function write(field: Field, value: Value): void {
  if (isSame(valueOf(field), value)) return;
  if (field instanceof HTMLSelectElement) {
    const options = [...field.options];
    // If a render has removed the chosen option, the rendered choice stays.
    if (value.length > 0 && !options.some((it) => value.includes(it.value))) return;
    for (const option of options) option.selected = value.includes(option.value);
  } else if (field instanceof HTMLInputElement && field.files) {
    const transfer = new DataTransfer();
    for (const file of value) transfer.items.add(file as File);
    field.files = transfer.files;
  } else if (field instanceof HTMLInputElement && isBox(field)) {
    field.checked = value[0] === true;
  } else {
    field.value = value[0] as string;
  }
}

/** What tells a form from those of other rows. The CSRF token changes at the first join. */
export function signatureOf(form: HTMLFormElement): string {
  const bindings = [...form.attributes].filter((it) => /^phx-(value|change|submit)/.test(it.name));
  const hidden = form.querySelectorAll<HTMLInputElement>('[type=hidden]:not([name*=csrf i])');
  return JSON.stringify([...bindings, ...hidden].map(({ name, value }) => [name, value]).sort());
}

/** The matching elements, each with a key that the same element has in the next render. */
export function keyed<Kind extends Element>(container: Element, selector: string) {
  const all = [...container.querySelectorAll<Kind>(selector)];
  if (container.matches(selector)) all.unshift(container as Kind);
  const forms = new Map<HTMLFormElement | null, string>();
  const counts = new Map<string, number>();
  const elements = new Map<string, Kind>();
  for (const element of all) {
    // An input named `id` hides the property `id` of its form.
    const traits: unknown[] = [element.localName, element.closest('[id]')?.getAttribute('id')];
    if (isField(element)) {
      const { form, name, type } = element;
      if (form && !forms.has(form)) forms.set(form, form.getAttribute('id') ?? signatureOf(form));
      traits.push(forms.get(form), name, type === 'file', isBox(element) && element.value);
    }
    const key = JSON.stringify(traits);
    counts.set(key, (counts.get(key) ?? 0) + 1);
    elements.set(`${key}${counts.get(key)}`, element);
  }
  return elements;
}
