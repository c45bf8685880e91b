// Creates elements. Texts are always appended as text, never as markup.
export const $ = id => document.getElementById(id);

export function element(tag, className, ...children) {
  const created = document.createElement(tag);
  if (className) created.className = className;
  created.append(...children);
  return created;
}

export const fromTemplate = id => $(id).content.firstElementChild.cloneNode(true);

// Screen readers announce each change of a live region, so an equal text is not set again.
export function setText(target, text) {
  if (target.textContent !== String(text)) target.textContent = text;
}

const HUES = [212, 268, 322, 18, 150, 186, 238, 292];

// Gives the element the color of this person.
export function colored(target, name) {
  const sum = [...name].reduce((sum, letter) => (sum * 31 + letter.codePointAt()) % 9973, 0);
  target.style.setProperty('--hue', HUES[sum % HUES.length]);
  return target;
}

export function avatar(name) {
  const circle = colored(element('span', 'avatar', [...name][0]?.toUpperCase() ?? ''), name);
  circle.ariaHidden = 'true';
  return circle;
}
