// Lets Turbo replace a permanent element if the next page has other parts in it, as for another team.
import { claimsOf } from '../src/browser/claims.js';
import { ROOT } from './page.js';

const PERMANENT = 'data-turbo-permanent';

function partsIn(element: Element): string {
  const roots = [...element.querySelectorAll<HTMLElement>(ROOT)];
  return roots.map(({ id, dataset }) => `${id} ${claimsOf(dataset.phxSession!).namespace}`).join();
}

export function startPermanent(): void {
  addEventListener('turbo:before-render', (event) => {
    const { newBody } = (event as CustomEvent<{ newBody: Element }>).detail;
    for (const next of newBody.querySelectorAll(`[id][${PERMANENT}]`)) {
      const [present, parts] = [document.getElementById(next.id), partsIn(next)];
      if (!present || !parts || parts === partsIn(present)) continue;
      next.removeAttribute(PERMANENT);
      addEventListener('turbo:render', () => next.setAttribute(PERMANENT, ''), { once: true });
    }
  });
}
