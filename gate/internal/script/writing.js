// Writes text so that a browser can translate it. A translator replaces an element's content, so
// comparing new text with that content would undo the translation at every update.

/** @type {WeakMap<Element, string>} */
const written = new WeakMap();

/** @type {(target: Element) => string} Returns the element's text from before any translation. */
export const writtenText = target => written.get(target) ?? target.textContent ?? "";

/** @type {(target: Element, line: string) => void} Touches the element only if its text has changed. */
export function writeText(target, line) {
  if (writtenText(target) !== line) target.textContent = line;
  written.set(target, line);
}
