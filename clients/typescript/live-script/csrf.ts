// Puts the user's CSRF token into the plain forms of parts. Renders have only a placeholder.
//
// Invariant: the token goes only into the body of a POST to the page's origin.
import { rootOf } from './page.js';

const PLACEHOLDER = 'input[type=hidden][value=waxwing-csrf]';

export function startCsrf(): void {
  let submit: SubmitEvent | undefined;
  const onSubmit = (event: SubmitEvent) => {
    submit = event;
    setTimeout(() => submit === event && (submit = undefined));
  };
  const onData = ({ target: form, formData }: FormDataEvent) => {
    if (!(form instanceof HTMLFormElement)) return;
    const token = rootOf(form)?.dataset.waxwingCsrf;
    const button = submit?.target === form ? submit.submitter : null;
    const read = (name: string) => button?.getAttribute(`form${name}`) ?? form.getAttribute(name);
    if (!token || read('method')?.toLowerCase() !== 'post') return;
    const action = new URL(read('action') || location.href, document.baseURI);
    if (action.origin !== location.origin) return;
    for (const { name } of form.querySelectorAll<HTMLInputElement>(PLACEHOLDER)) {
      if (formData.has(name)) formData.set(name, token);
    }
  };
  addEventListener('submit', onSubmit, true);
  addEventListener('formdata', onData, true);
}
