// The wait for the buyer's turn.
import {Dialog} from "./dialog.js";
import {enterCode, fetchTicket, gate, isAdmitted, listen, noteAdmission, poll, startTimer, usesHeader} from "./gate.js";
import {isBriefFailure, pauseAfter, withJitter} from "./schedule.js";
import {swapUnsent} from "./unsent.js";

const codePollSeconds = 30;
const maxActionRepeats = 3; // while polls pass; a firewall may reject one code for its text
const pauseWithoutHint = 5; // seconds
const longestSilence = 300000; // ms without news of the sale that an order outlasts; a hidden tab polls every two minutes at worst
const statesWithoutNews = ["outage", "full", "lost", "cookies"]; // these can hide a closed sale
/** @type {(keyof import("./gate.js").Place)[]} What the dialog shows while it waits for the buyer. */
const shownFields = ["state", "message", "reason", "closed", "opens_at"];

/** @type {Promise<void> | null} */
let turn = null;
/** @type {Promise<void> | null} Pending while the page's first calls would each get a ticket of their own. */
let ticketRequest = null;
let endPause = () => {};
/** @type {string | undefined} */
let cause;
/** @type {Dialog | undefined} */
let shownDialog;
/** @type {Set<object | string>} The orders that were given up, until the buyer has read that. */
const unsentOrders = new Set();
const earlierPage = "an order of an earlier page";
let lastNews = 0; // by Date, because performance.now() can stop while a device sleeps
let isOver = false; // the dialog's place says that the sale is closed, or belongs to the next sale
let reviewOrders = () => {};

/**
 * What the buyer has asked for with the dialog's button, in that state.
 * @typedef {{state: string, send: () => Promise<import("./gate.js").Place>, repeats: number}} Action
 */

/** @type {Action | undefined} It has met an outage. */
let failedAction;

/** @type {(review: () => void) => void} Sets what to call when `saleMayBeOver` may have changed. */
export function onNewPlace(review) {
  reviewOrders = review;
}

/** @type {(orderedAt: number) => boolean} The sale is over, or the page has been out of touch for long enough to miss a closure. */
export function saleMayBeOver(orderedAt) {
  const silence = Date.now() - Math.max(orderedAt, lastNews);
  return isOver || silence > longestSilence;
}

/** @type {(waiting: boolean) => void} Tells the buyer whether an order waits. */
export function noteOrders(waiting) {
  shownDialog?.showOrders(waiting, unsentOrders.size > 0);
}

/** @type {(order: object) => void} Records that an order is given up. If the wait has ended, a new one brings back the dialog to say so. */
export function noteUnsentOrder(order) {
  unsentOrders.add(order);
  swapUnsent(gate, true);
  noteAdmission(false);
  admission();
}

/** @type {(order: object | string) => void} Withdraws the notice about an order. */
export function forgetUnsentOrder(order) {
  if (unsentOrders.delete(order) && unsentOrders.size === 0) swapUnsent(gate, false);
}

/** Keeps the notice from later pages, because the buyer may be ordering again. On a confirmation, it would ask for one more order. */
export function confineNotice() {
  if (unsentOrders.size > 0) swapUnsent(gate, false);
}

/** Withdraws the notice that an earlier page has left. */
export const forgetEarlierPage = () => forgetUnsentOrder(earlierPage);

/** @returns {(object | string)[]} */
export const givenUpOrders = () => [...unsentOrders];

/** Shows the notice that an earlier page of this tab has left. That joins no queue, and blocks nothing. */
async function showEarlierNotice() {
  unsentOrders.add(earlierPage);
  swapUnsent(gate, true);
  const dialog = new Dialog();
  shownDialog = dialog;
  dialog.showOrders(false, true);
  await dismiss(dialog, {state: "notice"});
}

/** @type {(place: import("./gate.js").Place) => void} After a reset, a poll joins the next draw without the buyer's doing. */
function notePlace(place) {
  const isNextSale = place.state === "countdown" && place.ended === "removed";
  isOver = place.state === "closed" || place.closed === true || isNextSale;
  noteNews(place);
}

/** @type {(place: import("./gate.js").Place) => void} The review comes first, so that it sees the silence that this place ends. */
function noteNews(place) {
  reviewOrders();
  if (!statesWithoutNews.includes(place.state)) lastNews = Date.now();
}

/** @type {(ended: string | null) => void} Keeps why a refused call has replaced a place or visit, which no later poll repeats. */
export function noteCause(ended) {
  cause = ended ?? cause;
}

/** @returns {Promise<void> | null} */
export const pendingTicket = () => ticketRequest;

/** @returns {boolean} */
export const awaitsTurn = () => turn !== null;

/** Gets the ticket, shows what an earlier page has left unsaid, and from then on polls at once when a sleeping page wakes. */
export function prepareAdmission() {
  if (usesHeader) {
    ticketRequest = fetchTicket().then(() => {
      ticketRequest = null;
    });
  }
  if (window === top && swapUnsent(gate, false)) showEarlierNotice();
  for (const type of ["click", "submit"]) listen.call(window, type, confineNotice, {capture: true});
  listen.call(document, "visibilitychange", () => document.hidden || endPause());
  listen.call(document, "resume", () => endPause());
  listen.call(window, "online", () => endPause());
}

/** @returns {Promise<void>} Joins the queue if necessary, and resolves once the buyer is admitted. All callers share one wait. */
export function admission() {
  if (isAdmitted()) return Promise.resolve();
  turn ??= awaitTurn().finally(() => {
    turn = null;
  });
  return turn;
}

/** @returns {Promise<void>} */
async function awaitTurn() {
  await ticketRequest;
  let place = await poll("");
  // A call would replace such a place too. After a checkout, a thank-you page must not take a waiter's turn.
  if (place.state === "lost" && place.ended !== "released") place = await poll("?rejoin");
  const waits = place.state !== "admitted";
  shownDialog?.remove();
  const dialog = new Dialog();
  shownDialog = dialog;
  reviewOrders();
  while (place.state !== "admitted") {
    notePlace(place);
    const ended = place.ended ?? cause;
    cause = undefined;
    await dialog.show({...place, ended});
    const shown = place;
    do {
      place = await nextPlace(place, dialog);
    } while (isBriefFailure(shown, place));
  }
  cause = undefined;
  notePlace(place);
  dismiss(dialog, place);
  noteAdmission(true);
  if (waits) dispatchEvent(new Event("ticketing-admitted"));
}

/** @type {(dialog: Dialog, place: import("./gate.js").Place) => Promise<void>} The notice that an order was not sent stays until the buyer acts. */
async function dismiss(dialog, place) {
  if (unsentOrders.size > 0) {
    await dialog.show(place);
    await dialog.awaitAction();
    givenUpOrders().forEach(forgetUnsentOrder);
  }
  dialog.remove();
}

/** @type {(place: import("./gate.js").Place, dialog: Dialog) => Promise<import("./gate.js").Place>} */
async function nextPlace(place, dialog) {
  if (place.state === "code" || place.state === "lost" || place.state === "cookies") return placeAfterAction(place, dialog);
  const seconds = pauseAfter(place);
  if (place.long) return poll("?wait"); // without a timer, which a hidden tab would delay
  await pause(seconds || pauseWithoutHint);
  const latest = await poll("");
  if (latest.state === "outage") return latest;
  const action = failedAction;
  failedAction = undefined;
  return action?.state === latest.state ? perform({...action, repeats: action.repeats + 1}) : latest;
}

/** @type {(action: Action) => Promise<import("./gate.js").Place>} After an outage, it is repeated if the gate still asks for it. */
async function perform(action) {
  const place = await action.send();
  failedAction = place.state === "outage" && action.repeats < maxActionRepeats ? action : undefined;
  return place;
}

/**
 * Waits for the buyer to press the button. A presale may end meanwhile, or a draw be scheduled, so it also polls for such a change.
 * @type {(place: import("./gate.js").Place, dialog: Dialog) => Promise<import("./gate.js").Place>}
 */
async function placeAfterAction(place, dialog) {
  const action = dialog.awaitAction();
  const pollAfter = place.state === "code" ? codePollSeconds : place.poll_after_seconds;
  while (pollAfter) {
    const entered = await Promise.race([action, pause(pollAfter)]);
    if (entered !== null) break;
    const latest = await Promise.race([action, poll("")]);
    if (typeof latest === "string") break;
    const changed = shownFields.some(name => latest[name] !== place[name]);
    if (changed && latest.state !== "outage") return latest;
    noteNews(latest);
  }
  const code = await action;
  const send = () => place.state === "code" ? enterCode(code) : poll("?rejoin");
  return perform({state: place.state, send, repeats: 0});
}

/** @type {(seconds: number) => Promise<null>} Ends early when a sleeping page wakes. */
function pause(seconds) {
  return new Promise(resume => {
    endPause = () => resume(null);
    startTimer(endPause, withJitter(seconds));
  });
}
