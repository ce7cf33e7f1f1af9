// Keeps the dialog within the buyer's reach, whatever the page shows while its call is pending.
import {listen} from "./gate.js";

const highestZIndex = "2147483647";
/** The focus trap of a page's own dialog cancels or undoes these events when they happen outside of it. */
const trappedEvents = ["pointerdown", "mousedown", "touchstart", "click", "focusin", "keydown"];

/** @type {(box: HTMLDialogElement, signal: AbortSignal) => void} Hides the buyer's input in the box from the page, until the signal. */
export function escapeFocusTraps(box, signal) {
  /** @type {(event: Event) => void} */
  const conceal = event => {
    if (event.composedPath().includes(box)) event.stopPropagation();
  };
  for (const type of trappedEvents) listen.call(window, type, conceal, {capture: true, signal});
}

/** @type {(box: HTMLDialogElement) => boolean} */
export const isShown = box => box.isConnected && (box.open || box.hasAttribute("popover"));

/** @type {(box: HTMLDialogElement, button: HTMLElement) => Element | null} Returns the page's element that a tap on the button would hit. */
export function coverOf(box, button) {
  const frame = box.getBoundingClientRect();
  const {x, y, width, height} = button.getBoundingClientRect();
  const isScrolledOut = y < frame.top || y + height > frame.bottom;
  const middle = isScrolledOut ? frame.y + frame.height / 2 : y + height / 2;
  const hit = document.elementFromPoint(x + width / 2, middle);
  return box.contains(hit) ? null : hit;
}

/** @type {(box: HTMLDialogElement) => void} Shows the box on top, and blocks the page. */
export function showBlocking(box) {
  attachBox(box, document.documentElement);
  box.showModal();
}

/** @type {(box: HTMLDialogElement, button: HTMLElement) => void} Shows the box on top, and blocks the page only as a last resort. */
export function showBeside(box, button) {
  attachBox(box, document.documentElement);
  box.show();
  const cover = coverOf(box, button);
  if (cover && typeof box.showPopover === "function") {
    // No z-index reaches the top layer, and everything outside of a modal dialog is inert.
    attachBox(box, cover.closest("dialog:modal") ?? document.documentElement);
    box.popover = "manual";
    box.showPopover();
  }
  if (coverOf(box, button)) showBlocking(box); // as for a modal dialog in a shadow tree
}

/** @type {(box: HTMLDialogElement, parent: Element) => void} Closes the box, and makes it the parent's last child. */
function attachBox(box, parent) {
  box.close();
  box.removeAttribute("popover");
  box.inert = false;
  box.style.position = "fixed";
  box.style.zIndex = highestZIndex;
  box.style.pointerEvents = "auto";
  parent.append(box);
}
