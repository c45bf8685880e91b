// Posts the files of a form to the backend before its submit, which then carries their references.
//
// Invariant: a submit has a reference for each chosen file that no script handles, or is not sent.
import { standardType } from '../src/live/file-type.js';
import { declaredName } from '../src/live/upload-name.js';
import { elementsOf, FILES, filesIn, isLiveName } from './fields.js';
import { ERROR_EVENT, on, onPhx, rootOf, text } from './page.js';
import { report, type Failure } from './report.js';

/** The attribute `data-waxwing-uploads` of a part. */
interface Uploads {
  url: string;
  ticket: string;
  fields: Record<string, { max_size: number; max_files: number; types?: string[] }>;
}

interface Status extends Failure {
  progress?: number;
}

type Answer = Failure & { reference?: string };

const UPLOADS = 'data-waxwing-uploads';
const ERROR = 'data-waxwing-upload-error';
const IMAGES = ['image/png', 'image/jpeg', 'image/gif', 'image/webp'];
/** A reference lasts an hour. */
const REUSE_MS = 50 * 60_000;
/** An upload fails after this time without progress. */
const STALL_MS = 60_000;
const FAILED = { reason: 'upload_failed', message: 'The upload has failed. Please try again.' };
const FORBIDDEN = { reason: 'upload_forbidden', message: 'This field does not accept files.' };
const TOO_LARGE = { reason: 'file_too_large', message: 'The file is too large.' };

let references = new WeakMap<File, { reference: string; until: number }>();
const statuses = new WeakMap<HTMLFormElement, Map<string, Status>>();
const running = new WeakMap<HTMLFormElement, AbortController>();
/** For each field's name, the form that the user has used last. It gets the event's error. */
const lastForms = new Map<string, HTMLFormElement>();
/** Files that a script of the page has read, and may send by itself. */
const handled = new WeakSet<File>();
let insertedErrors = 0;

export function startUploads(): void {
  window.addEventListener('submit', onSubmit, true);
  window.addEventListener('change', onChange, true);
  refuseLostFiles();
  on('submit', (form, fields) => {
    for (const [field, files] of filesOf(form)) {
      lastForms.set(field, form);
      for (const file of files) {
        fields.append(`_upload:${field}`, references.get(file)?.reference ?? '');
      }
    }
  });
  on('reset', (form) => {
    running.get(form)?.abort();
    for (const file of [...filesOf(form).values()].flat()) references.delete(file);
    statuses.delete(form);
    show(form);
  });
  on('patched', (root) => {
    root.querySelectorAll('form').forEach(show);
  });
  onPhx<Failure>(ERROR_EVENT, ({ reason }) => {
    if (reason === 'bad_upload') references = new WeakMap();
  });
  onPhx<Failure & { field: string }>('waxwing:upload_error', ({ field, ...failure }) => {
    const form = lastForms.get(field);
    if (form) setStatus(present(form), field, failure);
    else report(`no form has sent the upload "${field}", so its error is not shown`);
  });
}

/** Stops a submit with an undeclared file, unless a script or the form's `action` can send it. */
function refuseLostFiles(): void {
  const note = (input: Element) => [...(filesIn(input) ?? [])].forEach((it) => handled.add(it));
  Object.defineProperty(HTMLInputElement.prototype, 'files', {
    ...FILES,
    get(this: Element) {
      note(this);
      return filesIn(this);
    },
  });
  let submit: Event | undefined;
  addEventListener('submit', (it) => (submit = it), true);
  addEventListener('formdata', ({ target }) => {
    if (submit?.eventPhase) inputsOf(target as HTMLFormElement).forEach(note);
  }, true);
  addEventListener('submit', (event) => {
    const form = event.target as HTMLFormElement;
    if (!form.matches('[phx-submit]:not([action]:not([action=""]))') || !rootOf(form)) return;
    for (const input of inputsOf(form)) {
      const isWidget = !isLiveName(input) || input.matches('[phx-hook], :disabled');
      if (isWidget || limitsOf(form, input.name)) continue;
      const isLost = [...filesIn(input)].some((it) => !handled.has(it));
      setStatus(form, input.name, isLost ? FORBIDDEN : {});
      if (!isLost) continue;
      report(`the file in "${input.name}" can't be sent; add the field to the \`uploads\` of the part`);
      event.preventDefault();
      event.stopImmediatePropagation();
    }
  });
}

function onChange({ target }: Event): void {
  if (!(target instanceof HTMLInputElement) || target.type !== 'file' || !target.form) return;
  const { form, name } = target;
  const files = filesOf(form).get(name);
  if (!files) return;
  running.get(form)?.abort();
  lastForms.set(name, form);
  setStatus(form, name, check(form, name, files));
}

function onSubmit(event: SubmitEvent): void {
  const form = event.target;
  if (!(form instanceof HTMLFormElement && form.hasAttribute('phx-submit') && rootOf(form))) return;
  if (!running.has(form)) {
    const fields = filesOf(form);
    let isValid = true;
    for (const [field, files] of fields) {
      const failure = check(form, field, files);
      if (failure.reason) isValid = false;
      setStatus(form, field, { ...failure, progress: files[0] && files.every(isStored) ? 1 : 0 });
    }
    if (isValid && [...fields.values()].flat().every(isStored)) return;
    if (isValid) void uploadAndSubmit(form, event.submitter as HTMLButtonElement | null);
  }
  event.preventDefault();
  event.stopImmediatePropagation();
}

async function uploadAndSubmit(form: HTMLFormElement, button: HTMLButtonElement | null) {
  const abort = new AbortController();
  running.set(form, abort);
  const isComplete = await upload(form, abort.signal).finally(() => running.delete(form));
  const target = present(form);
  if (!isComplete || !target.isConnected) return;
  // A render may have replaced the button, whose value the event needs.
  const isSame = ({ type, name, value }: HTMLButtonElement) =>
    type === button?.type && name === button.name && value === button.value;
  const elements = elementsOf(target) as HTMLButtonElement[];
  target.requestSubmit(button?.form === target ? button : elements.find(isSame));
}

async function upload(form: HTMLFormElement, signal: AbortSignal): Promise<boolean> {
  for (const [field, files] of filesOf(form)) {
    const total = files.reduce((sum, { size }) => sum + size, 0) || 1;
    let sent = 0;
    const onProgress = (bytes: number) =>
      setStatus(present(form), field, { progress: (sent + bytes) / total });
    for (const file of files) {
      if (!isStored(file)) {
        // A renewal replaces the ticket, and a render may remove the form.
        const uploads = uploadsOf(present(form));
        if (!uploads) return false;
        const { reference, ...failure } = await post(uploads, field, file, signal, onProgress);
        if (signal.aborted) return false;
        if (!reference) {
          setStatus(present(form), field, failure);
          return false;
        }
        references.set(file, { reference, until: Date.now() + REUSE_MS });
      }
      sent += file.size;
      onProgress(0);
    }
  }
  return true;
}

/** `fetch` reports no progress of a request. */
function post(
  { url, ticket }: Uploads,
  field: string,
  file: File,
  signal: AbortSignal,
  onProgress: (bytes: number) => void,
): Promise<Answer> {
  const address = new URL(url, location.href);
  address.searchParams.set('field', field);
  address.searchParams.set('name', file.name);
  const request = new XMLHttpRequest();
  const abort = () => request.abort();
  let timer = setTimeout(abort, STALL_MS);
  signal.addEventListener('abort', abort);
  request.upload.onprogress = ({ loaded }) => {
    clearTimeout(timer);
    timer = setTimeout(abort, STALL_MS);
    onProgress(loaded);
  };
  request.open('POST', address);
  request.responseType = 'json';
  request.setRequestHeader('content-type', 'application/octet-stream');
  request.setRequestHeader('x-upload-ticket', ticket);
  request.setRequestHeader('x-upload-type', typeOf(file));
  request.send(file);
  return new Promise((resolve) => {
    request.onloadend = () => {
      clearTimeout(timer);
      const [status, answer] = [request.status, request.response as Answer | null];
      if (answer?.reference || answer?.reason) return resolve(answer);
      if (status) report(`${url} answers an upload with ${status}; check the route and the proxy`);
      resolve(status === 413 ? TOO_LARGE : FAILED);
    };
  });
}

/** The backend checks the same limits. This check saves the user the wait. */
function check(form: HTMLFormElement, field: string, files: File[]): Failure {
  const { max_size: size, max_files: count, types = [] } = limitsOf(form, field)!;
  if (files.length > count) {
    const message = `Choose at most ${count} ${count === 1 ? 'file' : 'files'}.`;
    return { reason: 'too_many_files', message };
  }
  if (files.some((file) => file.size > size)) {
    const limit = size < 1e6 ? `${size / 1000} kB` : `${Math.floor(size / 1e5) / 10} MB`;
    return { ...TOO_LARGE, message: `${TOO_LARGE.message} The limit is ${limit}.` };
  }
  const allowed = types.flatMap((type) => (type === 'image/*' ? IMAGES : type.toLowerCase()));
  const fits = (type: string) =>
    [type, type.replace(/\/.*/, '/*')].some((it) => allowed.includes(it));
  const chosen = files.map((file) => standardType(typeOf(file), file.name, allowed));
  if (allowed.length === 0 || chosen.every(fits)) return {};
  return { reason: 'bad_file_type', message: `Choose a file of the type ${allowed.join(', ')}.` };
}

function setStatus(form: HTMLFormElement, field: string, status: Status): void {
  statuses.set(form, (statuses.get(form) ?? new Map<string, Status>()).set(field, status));
  show(form);
}

function show(form: HTMLFormElement): void {
  for (const input of inputsOf(form)) {
    const { progress = 0, reason, message } = statuses.get(form)?.get(input.name) ?? {};
    const find = (attribute: string) => {
      const selector = `[${attribute}="${CSS.escape(input.name)}"]`;
      const outside = () => rootOf(form)?.querySelector(`${selector}:not(form *)`);
      return form.querySelector(selector) ?? outside();
    };
    const bar = find('data-waxwing-upload');
    bar?.setAttribute('value', String(progress * Number(bar.getAttribute('max') ?? 1)));
    const error = find(ERROR) ?? (reason ? insertError(input) : undefined);
    if (!error || !(reason || error.hasAttribute('data-reason'))) continue;
    // The application has written the message of a refusal in its user's language.
    const own = reason === 'refused' ? message : undefined;
    error.textContent = reason ? (own ?? text(reason, message ?? FAILED.message)) : '';
    if (reason) error.setAttribute('data-reason', reason);
    else error.removeAttribute('data-reason');
  }
}

/** The id keeps a patch from taking the element for one of its neighbours. */
function insertError(input: HTMLInputElement): Element {
  const id = `waxwing-upload-error-${++insertedErrors}`;
  const error = Object.assign(document.createElement('span'), { id, role: 'alert' });
  error.setAttribute(ERROR, input.name);
  input.after(error);
  return error;
}

function limitsOf(form: HTMLFormElement, field: string): Uploads['fields'][string] | undefined {
  const fields = uploadsOf(form)?.fields ?? {};
  const name = declaredName(fields, field);
  return name === undefined ? undefined : fields[name];
}

/** The chosen files of each declared field. */
function filesOf(form: HTMLFormElement): Map<string, File[]> {
  const fields = new Map<string, File[]>();
  for (const input of inputsOf(form)) {
    // LiveView disables file inputs during a submit, and notes their own state.
    const isOff = input.matches(':disabled') && input.dataset.phxDisabled !== 'false';
    if (isOff || !limitsOf(form, input.name)) continue;
    fields.set(input.name, [...(fields.get(input.name) ?? []), ...filesIn(input)]);
  }
  return fields;
}

function inputsOf(form: HTMLFormElement): HTMLInputElement[] {
  const elements = elementsOf(form) as HTMLInputElement[];
  return elements.filter((it) => it.type === 'file' && it.name);
}

function uploadsOf(form: HTMLFormElement): Uploads | null {
  return JSON.parse(rootOf(form)?.getAttribute(UPLOADS) ?? 'null') as Uploads | null;
}

/** The form itself, or the one with which a render has replaced it. */
function present(form: HTMLFormElement): HTMLFormElement {
  const other = form.isConnected || document.getElementById(form.getAttribute('id') ?? '');
  return other instanceof HTMLFormElement ? other : form;
}

const isStored = (file: File) => (references.get(file)?.until ?? 0) > Date.now();
const typeOf = (file: File) => file.type || 'application/octet-stream';
