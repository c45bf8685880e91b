// Lets the user type on while a submit waits for its answer. LiveView would lock the fields.
//
// Invariant: if the answer resets a field, the field keeps what the user has typed since the submit.
import { drafts } from './drafts.js';
import { elementsOf, isLiveField, renderedOf, write } from './fields.js';
import { on, type Payload } from './page.js';

type TextField = HTMLInputElement | HTMLTextAreaElement;

interface Typing {
  field: TextField;
  /** The submitted text, unless the user has replaced it. */
  sent?: string;
  /** The field's text at each later Enter. */
  entered: string[];
  hasChanged?: boolean;
}

interface Submit {
  form: HTMLFormElement;
  typings: Typing[];
  isAccepted?: boolean;
}

const TEXT_TYPES = ['text', 'textarea', 'search', 'email', 'url', 'tel', 'password', 'number'];

const submits = new Map<Payload, Submit>();

export const isText = (it: unknown): it is TextField => isLiveField(it) && TEXT_TYPES.includes(it.type);
const typingOf = (field: unknown) =>
  [...submits.values()].flatMap((it) => it.typings).find((it) => present(it) === field);
const announce = (field: Element) => field.dispatchEvent(new Event('input', { bubbles: true }));

/** Whether a change of this field must wait, because its text may begin with the submitted one. */
export function holdsChange(field: Element): boolean {
  const typing = typingOf(field);
  return typing !== undefined && (typing.hasChanged = true);
}

export function startTyping(): void {
  on('submit', (form, _fields, payload) => {
    const typings = elementsOf(form).filter(isText).map((field) => ({ field, sent: field.value, entered: [] }));
    submits.set(payload, { form, typings });
  });
  addEventListener('beforeinput', ({ target }) => {
    const typing = typingOf(target);
    const { selectionStart, selectionEnd, value } = typing?.field ?? {};
    if (typing && value && selectionStart === 0 && selectionEnd === value.length) typing.sent = undefined;
  }, true);
  // Fields for numbers and e-mail addresses report no selection.
  addEventListener('input', ({ target, inputType = '' }: Partial<InputEvent>) => {
    const typing = typingOf(target);
    if (!typing?.sent || !inputType) return;
    const least = typing.sent.length + (inputType.startsWith('insert') ? 1 : 0);
    if (typing.field.value.length < least) typing.sent = undefined;
  }, true);
  // The browser ignores Enter while the form's button is disabled.
  addEventListener('keydown', ({ target, key, isComposing, defaultPrevented }) => {
    const typing = key === 'Enter' && !isComposing && !defaultPrevented && typingOf(target);
    if (!typing || !(target instanceof HTMLInputElement)) return;
    if (target.value !== (typing.entered.at(-1) ?? typing.sent)) typing.entered.push(target.value);
  });
  on('reset', (form) => {
    for (const submit of submits.values()) {
      const typings = submit.typings.filter((it) => present(it).form === form);
      if (typings.length > 0) submit.isAccepted = true;
      typings.forEach(removeSent);
    }
  });
  on('ended', (_root, payload) => {
    if (!submits.has(payload)) return;
    queueMicrotask(() => window.liveSocket?.requestDOMUpdate(() => finish(payload)));
  });
}

/** The field, or the one to which a patch has moved its draft. */
function present(typing: Typing): TextField {
  const { field } = typing;
  if (field.isConnected) return field;
  const formId = [...submits.values()].find((it) => it.typings.includes(typing))?.form.getAttribute('id');
  const isHeir = (it: TextField) => it.name === field.name && it.form?.getAttribute('id') === formId;
  return (typing.field = [...drafts.keys()].filter(isText).find(isHeir) ?? field);
}

/** Puts the rendered value in place of the submitted text, if the user has only added to that. */
function removeSent(typing: Typing): void {
  const { field, sent } = typing;
  const rendered = renderedOf(field)[0] as string;
  if (sent === undefined || [sent, sent.trim()].includes(rendered) || !drafts.has(field)) return;
  const without = (text: string) => {
    let start = 0;
    while (start < sent.length && text[start] === sent[start]) start += 1;
    const rest = sent.slice(start);
    const isAdded = text.length >= sent.length && text.endsWith(rest) && (rest === '' || rendered === '');
    return isAdded ? rendered + text.slice(start, text.length - rest.length) : text;
  };
  write(field, [without(field.value)]);
  Object.assign(typing, { sent: rendered, entered: typing.entered.map(without), hasChanged: true });
}

function finish(payload: Payload): void {
  const { typings, isAccepted } = submits.get(payload)!;
  typings.forEach(present);
  submits.delete(payload);
  for (const { field, entered, hasChanged } of typings.filter((it) => it.field.isConnected)) {
    const [next, ...later] = isAccepted ? entered : [];
    const { value, form } = field;
    if (next !== undefined && form) {
      write(field, [next]);
      const button = elementsOf(form).find((it) => (it as HTMLButtonElement).type === 'submit');
      if (button) (button as HTMLElement).click();
      else form.requestSubmit();
      write(field, [value]);
      typingOf(field)?.entered.push(...later);
      if (value === next) continue;
    }
    if (hasChanged || next !== undefined) announce(field);
  }
}
