// The dialog, which says what the waiting page says.
import {Announcer} from "./announcer.js";
import {countdown, duration, localTime} from "./clock.js";
import {Figure} from "./figure.js";
import {listen, loadTexts, sleep} from "./gate.js";
import {coverOf, escapeFocusTraps, isShown, showBeside, showBlocking} from "./layer.js";
import {writeText, writtenText} from "./writing.js";

/** @typedef {import("./gate.js").Place} Place */

const tickEvery = 250; // ms; also the longest that the page can cover the button

/** @type {Record<string, string>} The least that will do while the gate is unreachable. */
const fallbackTexts = {
  title: "Waiting room", outage: "The queue is temporarily unavailable", position: "Your position", lost_action: "Join again",
  pending: "An order or another request of yours is waiting.", unsent: "Your request did not reach the shop.", admitted_action: "Continue",
  notice_action: "OK", offline: "Check your internet connection",
};

/** @type {(state: string) => boolean} A buyer whose visit has ended may still be reading the confirmation, and an admitted one may shop. */
const blocksNothing = state => ["lost", "admitted", "notice"].includes(state);

// These outrank a page's CSS reset, and yield to any rule that names the dialog.
const defaultStyles = `
  :where(#ticketing-gate) { box-sizing: border-box; width: min(30rem, 100% - 2rem); margin: auto; padding: 1rem 1.75rem; border: 1px solid GrayText;
    border-radius: 1rem; font: 1rem/1.5 system-ui, sans-serif; overflow-wrap: anywhere }
  :where(#ticketing-gate :is(h2, p, button)) { margin: .75rem 0 }
  :where(#ticketing-gate :is(h2, [data-part=position], [data-part=countdown])) { font-size: 1.4rem; font-weight: 600; font-variant-numeric: tabular-nums }
  :where(#ticketing-gate :is(progress, input)) { box-sizing: border-box; width: 100% }
  :where(#ticketing-gate :is(input, button)) { padding: .5rem .75rem; border: 1px solid GrayText; border-radius: .5rem; font: inherit }
  :where(#ticketing-gate :is([data-part=pending], [data-part=unsent], [data-part=wrong])) { padding-inline-start: .75rem; border-inline-start: .25rem solid }
  :where(#ticketing-gate [aria-invalid=true]) { border: 2px solid #d04800 }
  :where(#ticketing-gate [data-part=wrong]) { border-color: #d04800; font-weight: 600 }
  :where(#ticketing-gate [data-part=reason]) { white-space: pre-line }`;

/** @type {CSSStyleSheet | undefined} Unlike a style element, it needs no permission from a Content-Security-Policy. */
let styleSheet;

function adoptStyles() {
  if (!document.adoptedStyleSheets) return;
  styleSheet ??= new CSSStyleSheet();
  if (document.adoptedStyleSheets.includes(styleSheet)) return;
  styleSheet.replaceSync(defaultStyles);
  document.adoptedStyleSheets = [styleSheet, ...document.adoptedStyleSheets];
}

/** @type {<T extends keyof HTMLElementTagNameMap>(parent: Element, tag: T, name: string) => HTMLElementTagNameMap[T]} */
function addPart(parent, tag, name) {
  const part = document.createElement(tag);
  part.dataset.part = name;
  parent.append(part);
  return part;
}

export class Dialog {
  #box = document.createElement("dialog");
  #title = addPart(this.#box, "p", "title");
  #heading = addPart(this.#box, "h2", "heading");
  #message = addPart(this.#box, "p", "message");
  #cause = addPart(this.#box, "p", "cause");
  #reason = addPart(this.#box, "p", "reason");
  #pending = addPart(this.#box, "p", "pending");
  #unsent = addPart(this.#box, "p", "unsent");
  #countdown = new Figure(addPart(this.#box, "p", "countdown"));
  #opening = new Figure(addPart(this.#box, "p", "opening"));
  #position = new Figure(addPart(this.#box, "p", "position"));
  #estimate = new Figure(addPart(this.#box, "p", "estimate"));
  #progress = addPart(this.#box, "progress", "progress");
  #drawn = addPart(this.#box, "p", "drawn");
  #advice = addPart(this.#box, "p", "advice");
  #form = addPart(this.#box, "form", "form");
  #label = addPart(this.#form, "label", "label");
  #code = addPart(this.#form, "input", "code");
  #wrong = addPart(this.#form, "p", "wrong");
  #action = addPart(this.#form, "button", "action");
  #reference = new Figure(addPart(this.#box, "p", "reference"));
  #translated = addPart(this.#box, "p", "translated");
  #status = addPart(this.#box, "p", "status");

  #text = fallbackTexts;
  /** @type {Place} */
  #place = {state: ""};
  #hasPendingOrder = false;
  #hasUnsentOrder = false;
  #opensAt = 0;
  #furthest = 0;
  #announcer = new Announcer();
  /** @type {(code: string) => void} */
  #submit = () => {};
  #removal = new AbortController();

  constructor() {
    this.#box.id = "ticketing-gate";
    this.#message.dir = "auto";
    this.#message.setAttribute("aria-live", "polite");
    this.#wrong.setAttribute("role", "alert");
    this.#wrong.id = "ticketing-gate-wrong";
    this.#code.setAttribute("aria-describedby", this.#wrong.id);
    this.#status.setAttribute("role", "status");
    this.#status.style.cssText = "position: absolute; top: 0; width: 1px; height: 1px; overflow: hidden; clip-path: inset(50%)";
    this.#label.htmlFor = this.#code.id = "ticketing-gate-code";
    for (const [name, value] of Object.entries({autocomplete: "off", autocapitalize: "characters", autocorrect: "off", spellcheck: "false"})) {
      this.#code.setAttribute(name, value);
    }
    escapeFocusTraps(this.#box, this.#removal.signal);
    listen.call(this.#box, "cancel", event => event.preventDefault());
    listen.call(this.#box, "close", () => this.#box.isConnected && !isShown(this.#box) && this.#open()); // a second Escape cannot be canceled
    listen.call(this.#form, "submit", event => {
      event.preventDefault();
      event.stopPropagation(); // the page may take over all forms
      this.#submit(this.#code.value);
    });
  }

  /** @param {Place} place */
  async show(place) {
    if (!this.#text.waiting) this.#adoptTexts(await loadTexts());
    const earlier = this.#place;
    this.#place = place.state === "outage" ? {message: earlier.message, ...place} : place;
    this.#opensAt = Date.now() + 1000 * (place.opens_in_seconds ?? 0);
    if (place.id && earlier.id && place.id !== earlier.id) this.#furthest = 0;
    this.#renderWords();
    this.#renderFigures();
    this.#renderForm();
    if (this.#removal.signal.aborted) return;
    const changesMode = blocksNothing(earlier.state) !== blocksNothing(place.state);
    if (changesMode || !isShown(this.#box)) this.#open();
    if (!earlier.state) this.#tickWhileShown();
  }

  /** @type {(pending: boolean, unsent: boolean) => void} */
  showOrders(pending, unsent) {
    this.#hasPendingOrder = pending;
    this.#hasUnsentOrder = unsent;
    this.#set(this.#pending, this.#hasPendingOrder && this.#text.pending);
    this.#set(this.#unsent, this.#hasUnsentOrder && this.#text.unsent);
    const hasNothingToSay = !unsent && ["admitted", "notice"].includes(this.#place.state);
    if (hasNothingToSay) this.remove();
  }

  /** @returns {Promise<string>} Waits for the buyer to press the button, and returns the code that was entered, if any. */
  awaitAction() {
    return new Promise(resolve => {
      this.#submit = resolve;
    });
  }

  remove() {
    this.#place = {state: ""};
    this.#box.close();
    this.#box.remove();
    this.#removal.abort();
  }

  #open() {
    const beside = blocksNothing(this.#place.state);
    adoptStyles();
    this.#box.style.inset = beside ? "auto 0 1em" : "";
    if (beside) showBeside(this.#box, this.#action);
    else showBlocking(this.#box);
  }

  /** @type {(part: HTMLElement, value?: string | false) => void} */
  #set(part, value) {
    writeText(part, value || "");
    this.#reveal(part, Boolean(value));
  }

  /** @type {(figure: Figure, value?: string | false, label?: string) => void} */
  #setFigure(figure, value, label) {
    figure.write(value || "", label);
    this.#reveal(figure.part, Boolean(value));
  }

  /** @type {(part: HTMLElement, shown: boolean) => void} The page's styles could override the attribute alone. */
  #reveal(part, shown) {
    part.hidden = !shown;
    part.style.display = shown ? "" : "none";
  }

  /** @param {Record<string, string>} loaded */
  #adoptTexts(loaded) {
    this.#text = {...fallbackTexts, ...loaded};
    this.#box.lang = this.#text.language ?? "";
    this.#box.setAttribute("aria-label", this.#text.title);
    this.#progress.setAttribute("aria-label", this.#text.progress ?? "");
  }

  #renderWords() {
    const place = this.#place;
    const text = this.#text;
    this.#box.dataset.state = place.state;
    this.#set(this.#title, text.title);
    this.#set(this.#message, place.message);
    this.#set(this.#reason, place.reason);
    this.showOrders(this.#hasPendingOrder, this.#hasUnsentOrder);
    this.#set(this.#drawn, place.drawn && text.drawn);
    this.#set(this.#translated, text.translated);
    // Only one response names the cause, and not all name the reference.
    this.#set(this.#cause, place.ended ? text["ended_" + place.ended] ?? text.ended_unknown : writtenText(this.#cause));
    if (place.id) this.#setFigure(this.#reference, place.id, text.reference);
  }

  #renderFigures() {
    const {state, ahead, eta_seconds: eta, opens_at: opensAt} = this.#place;
    const text = this.#text;
    this.#setFigure(this.#opening, localTime(opensAt, text.language), text.opening);
    this.#setFigure(this.#position, ahead !== undefined && (ahead + 1).toLocaleString(text.language), text.position);
    this.#setFigure(this.#estimate, state === "waiting" && eta !== undefined && duration(eta, text), text.estimate);
    this.#reveal(this.#progress, ahead !== undefined && state !== "countdown");
    if (ahead !== undefined) {
      this.#furthest = Math.max(this.#furthest, ahead);
      this.#progress.value = Math.max(0.02, 1 - (ahead + 1) / (this.#furthest + 2));
    }
    this.#tick();
  }

  #renderForm() {
    const {state, wrong, closed} = this.#place;
    const asksCode = state === "code" && !closed;
    this.#set(this.#label, asksCode && this.#text.code_label);
    this.#reveal(this.#code, asksCode);
    this.#code.required = asksCode;
    this.#set(this.#wrong, wrong && this.#text.code_wrong);
    this.#code.setAttribute("aria-invalid", String(Boolean(wrong)));
    this.#set(this.#action, !closed && this.#text[state + "_action"]);
  }

  async #tickWhileShown() {
    while (this.#place.state) {
      this.#tick();
      if (!this.#action.hidden && coverOf(this.#box, this.#action)) this.#open();
      await sleep(tickEvery);
      // This comes last, because screen readers skip the text with which a live region first appears.
      const lines = [this.#heading, this.#reason, this.#pending, this.#unsent].map(writtenText);
      this.#announcer.update(this.#status, lines, this.#position.line);
    }
  }

  /** @type {(secondsLeft: number) => string} The name of the heading's text. */
  #topic(secondsLeft) {
    if (this.#place.shared_address) return "shared_address";
    if (this.#place.closed) return "closed";
    if (this.#place.state === "countdown" && !secondsLeft) return "starting";
    return this.#place.state;
  }

  #tick() {
    const left = Math.max(0, Math.ceil((this.#opensAt - Date.now()) / 1000));
    const topic = this.#topic(left);
    const isOffline = topic === "outage" && !navigator.onLine;
    this.#set(this.#heading, isOffline ? this.#text.offline : this.#text[topic]);
    const invitesReload = topic === "waiting" && this.#hasPendingOrder; // which would drop the order
    this.#set(this.#advice, !invitesReload && this.#text[topic + "_advice"]);
    this.#setFigure(this.#countdown, countdown(left, this.#text), this.#text.opens);
  }
}
