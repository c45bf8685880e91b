// Keeps each <dialog> and <details> open or closed, until a render changes its attribute `open`.
import { keyed } from './fields.js';
import { on, onPhx } from './page.js';
import { report } from './report.js';

type Openable = HTMLDialogElement | HTMLDetailsElement;
const OPENABLE = 'dialog, details';
/** In a form, these would be submit buttons. */
const UNTYPED = 'button:not([type]):is([data-waxwing-open], [data-waxwing-close])';

/** The last rendered `open`. It is unknown before the first join. */
const rendered = new WeakMap<Element, boolean>();
/** The dialogs that this script has opened. */
const modals = new WeakSet<Element>();

const isOpenable = (it: unknown): it is Openable =>
  it instanceof HTMLDialogElement || it instanceof HTMLDetailsElement;
const renderedOf = (element: Openable) => rendered.get(element) ?? element.open;

export function startDialogs(): void {
  on('added', (node) => isOpenable(node) && rendered.set(node, renderedOf(node)));
  on('element', (from, to) => {
    if (!isOpenable(from) || !isOpenable(to)) return;
    const next = renderedOf(to);
    const hasChanged = rendered.get(from) === !next;
    rendered.set(from, next);
    to.toggleAttribute('open', hasChanged ? next : from.open);
    // A modal dialog that only loses the attribute still blocks the page.
    if (from.open && !to.open) setOpen(from, false);
  });
  on('patching', (container, atEnd) => atEnd(save(container)));
  onPhx<{ id: string }>('waxwing:close', ({ id }) => setOpenById(id, false));
  // The copy in a cache of pages would be open, but not modal.
  for (const name of ['turbo:before-cache', 'htmx:beforeHistorySave']) {
    addEventListener(name, () => document.querySelectorAll('dialog').forEach((it) => modals.has(it) && it.close()));
  }
  // Enter in a field clicks the first submit button, which must not be "Cancel".
  addEventListener('keydown', ({ key }) => {
    if (key !== 'Enter') return;
    for (const button of document.querySelectorAll(UNTYPED)) button.setAttribute('type', 'button');
  });
  addEventListener('click', (event) => {
    const { target } = event;
    if (!(target instanceof Element)) return;
    if (target.closest<HTMLButtonElement>(UNTYPED)?.form) event.preventDefault();
    for (const action of ['close', 'open']) {
      const id = target.closest(`[data-waxwing-${action}]`)?.getAttribute(`data-waxwing-${action}`);
      if (typeof id === 'string') setOpenById(id, action === 'open');
    }
  });
}

/** Returns the function that repairs elements which the patch has moved or replaced. */
function save(container: Element): () => void {
  const saved = [...keyed<Openable>(container, OPENABLE)()].map(([key, old]) => {
    return { key, old, wasModal: old.open && old.matches(':modal') };
  });
  return () => {
    let all: Map<string, Openable> | undefined;
    for (const { key, old, wasModal } of saved) {
      const element = old.isConnected ? old : (all ??= keyed<Openable>(container, OPENABLE)()).get(key);
      if (!element) continue;
      if (element !== old) {
        const next = renderedOf(element);
        rendered.set(element, next);
        if (rendered.get(old) !== !next) element.open = old.open;
      }
      if (!wasModal || !element.open || element.matches(':modal')) continue;
      const focused = document.activeElement;
      element.open = false;
      setOpen(element, true);
      if (focused instanceof HTMLElement) focused.focus();
    }
  };
}

function setOpenById(id: string, isOpen: boolean): void {
  const element = document.getElementById(id);
  if (isOpenable(element)) return setOpen(element, isOpen);
  report(`can't ${isOpen ? 'open' : 'close'} "${id}"; give a <dialog> or <details> this id`);
}

function setOpen(element: Openable, isOpen: boolean): void {
  if (element instanceof HTMLDetailsElement) element.open = isOpen;
  else if (!isOpen) element.close();
  else if (!element.open) {
    element.showModal();
    modals.add(element);
  }
}
