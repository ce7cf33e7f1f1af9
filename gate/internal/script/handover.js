// Takes the admission along when the buyer goes from a storefront on another site to the shop's own pages. The ticket travels in the
// body of a form, so no URL has it, and the gate's redirect sets the cookie.
import {currentTicket, gate, isForShop, listen, needsHandover, startTimer} from "./gate.js";

const frameLifetime = 60000; // ms; a navigation may end with the frame that began it

let blocked = false; // the page's Content-Security-Policy forbids the form

/** @type {(url: string) => boolean} */
const handsOverTo = url => needsHandover() && !blocked && window === top && currentTicket() !== "" && isForShop(url);

/** @type {(url: string | URL, target?: string) => void} Goes to the URL in this tab, or in a new one if the target is "_blank". */
export function navigate(url, target) {
  const destination = new URL(url, document.baseURI);
  const newTab = target === "_blank";
  if (!handsOverTo(destination.href)) {
    if (newTab) open(destination, "_blank", "noopener");
    else location.assign(destination);
    return;
  }
  // The form gets a document of its own, because the page's referrer policy may hide the Origin that the gate requires.
  const view = newTab ? openTab() : addFrame();
  if (view) submitTicket(view, destination);
}

/** @returns {Window | null} */
function openTab() {
  const tab = open("", "_blank");
  if (tab) tab.opener = null;
  return tab;
}

/** @returns {Window | null} */
function addFrame() {
  const frame = document.createElement("iframe");
  frame.style.display = "none";
  document.documentElement.append(frame);
  startTimer(() => frame.remove(), frameLifetime);
  return frame.contentWindow;
}

/** @type {(view: Window, destination: URL) => void} */
function submitTicket(view, destination) {
  const blank = view.document;
  blank.head.append(Object.assign(blank.createElement("meta"), {name: "referrer", content: "strict-origin"}));
  const action = `${gate}/.gate/enter?to=${encodeURIComponent(destination.pathname + destination.search)}${destination.hash}`;
  const form = Object.assign(blank.createElement("form"), {method: "POST", action, target: "_top"});
  form.append(Object.assign(blank.createElement("input"), {type: "hidden", name: "ticket", value: currentTicket()}));
  blank.body.append(form);
  for (const source of new Set([blank, view.top?.document])) {
    listen.call(source, "securitypolicyviolation", event => {
      const {effectiveDirective, disposition} = /** @type {SecurityPolicyViolationEvent} */ (event);
      if (blocked || effectiveDirective !== "form-action" || disposition !== "enforce") return;
      blocked = true;
      view.top?.location.assign(destination);
    });
  }
  form.submit();
}

/** @param {MouseEvent} event */
function followLink(event) {
  const link = event.composedPath().find(node => node instanceof HTMLAnchorElement || node instanceof HTMLAreaElement);
  if (!link || event.defaultPrevented || event.button > 1 || event.altKey || !handsOverTo(link.href)) return;
  const target = link.target || document.querySelector("base")?.target || "_self";
  if (!["_self", "_parent", "_top", "_blank"].includes(target)) return; // it may name a frame, which gets no cookie
  event.preventDefault();
  const newTab = target === "_blank" || event.button === 1 || event.ctrlKey || event.metaKey || event.shiftKey;
  navigate(link.href, newTab ? "_blank" : "_self");
}

/** @param {any} event A NavigateEvent, which also reports assignments to `location` and forms. */
function followNavigation(event) {
  const isPlain = !event.formData && (event.navigationType === "push" || event.navigationType === "replace");
  if (!isPlain || !event.cancelable || event.defaultPrevented || !handsOverTo(event.destination.url)) return;
  event.preventDefault();
  startTimer(() => navigate(event.destination.url)); // after the canceled one has ended
}

export function interceptNavigation() {
  for (const type of ["click", "auxclick"]) {
    // A listener that is added as the event sets out runs after all of the page's, which may cancel it.
    listen.call(window, type, begun => {
      listen.call(window, type, event => event === begun && followLink(/** @type {MouseEvent} */ (event)), {once: true});
    }, {capture: true});
  }
  if ("navigation" in window && window.navigation instanceof EventTarget) listen.call(window.navigation, "navigate", followNavigation);
}
