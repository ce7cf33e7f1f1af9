// Whether the buyer has acted on this page. The browser's own `hasBeenActive` is also true after a link from the same site.
import {listen, startTimer} from "./gate.js";

let hasActed = false;

/** @returns {boolean} The buyer has tapped or typed on this page or in one of its frames, or the browser cannot tell. */
export function hasBuyerActed() {
  hasActed ||= navigator.userActivation?.isActive ?? true;
  return hasActed;
}

/** Input to a frame, such as a payment form, sends the page no event. It only takes the focus. */
function noteFocusInFrame() {
  hasActed ||= document.hasFocus() && navigator.userActivation?.hasBeenActive;
}

/** Remembers each action, because `isActive` lasts only for seconds. */
export function watchActivity() {
  hasBuyerActed();
  for (const type of ["pointerdown", "pointerup", "keydown", "click"]) listen.call(window, type, hasBuyerActed, {capture: true});
  listen.call(window, "blur", () => startTimer(noteFocusInFrame));
}
