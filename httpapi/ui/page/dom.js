// Writes to the document. Strings become text, never markup: the Content-Security-Policy makes innerHTML throw.

export const $ = id => document.getElementById(id);

export const fromTemplate = id => $(id).content.firstElementChild.cloneNode(true);

// printable escapes control characters and invisible ones, with which one holder could pose as another.
export const printable = value => String(value).replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
  found => found.split('').map(unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`).join(''));

// setText leaves unchanged text alone, so that the user's selection stays.
export function setText(element, value) {
  const text = printable(value);
  if (element.textContent !== text) element.textContent = text;
}

// fill gives a list one copy of a template for each item, and calls draw(copy, item).
export function fill(list, template, items, draw) {
  while (list.children.length > items.length) list.lastElementChild.remove();
  items.forEach((item, i) => draw(list.children[i] ?? list.appendChild(fromTemplate(template)), item));
}
