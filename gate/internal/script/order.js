// The order in which calls go to the shop. A write is a call whose method is neither GET nor HEAD.
import {hasBuyerActed} from "./activity.js";
import {admission, awaitsTurn, onNewPlace, pendingTicket, saleMayBeOver} from "./admission.js";
import {confineNotice, forgetEarlierPage, forgetUnsentOrder, givenUpOrders, noteOrders, noteUnsentOrder} from "./admission.js";
import {currentTicket, isAdmitted, isAtGate, isForwardAuth, listen, noteAdmission, peek, sleep} from "./gate.js";

const patience = 5000; // ms for which a call without a response holds up later ones; the gate refuses sooner
const maxRepeats = 3;
const repeatPause = 1000; // ms before the second and later repeats, which follow an overload of the gate

/** @type {Set<Call>} The calls that the shop has not answered, in the order of sending. */
const unanswered = new Set();
/** @type {(() => void)[]} */
const watchers = [];

/** Gives up the orders that wait once the sale may be over. A buyer who has read "Sold out" may buy elsewhere, and expects no order. */
function notify() {
  for (const call of unanswered) {
    if (call.isWaitingOrder() && saleMayBeOver(call.madeAt)) call.giveUp();
  }
  noteOrders([...unanswered].some(call => call.isWaitingOrder()));
  watchers.splice(0).forEach(resume => resume());
}

onNewPlace(notify);

/** Gives up the orders that wait when the buyer leaves. The next page says so, and a page that is restored must then not send them. */
export function watchDeparture() {
  listen.call(window, "pagehide", () => {
    for (const call of unanswered) {
      if (call.isWaitingOrder()) call.giveUp();
    }
    notify();
  });
}

/** @returns {Promise<void>} */
const nextChange = () => new Promise(resume => watchers.push(resume));

/** @type {(method: string) => boolean} */
export const isSafe = method => method === "GET" || method === "HEAD";

/** @type {(body: unknown) => string} Equal bodies have equal results. Different files may too, which errs on the safe side. */
export function fingerprint(body) {
  if (body instanceof FormData) return JSON.stringify([...body].map(([name, value]) => [name, fingerprint(value)]));
  if (body instanceof Blob) return `blob ${body.size} ${body instanceof File ? body.name : ""}`;
  if (body instanceof ArrayBuffer || ArrayBuffer.isView(body)) return new TextDecoder().decode(body);
  return String(body ?? "");
}

/** One call of the page, from the moment the page sends it until the shop responds. */
export class Call {
  madeAt = Date.now();
  #method;
  #url;
  #describeBody;
  /** @type {Set<Call>} The calls that were unanswered when this one began, and still are. */
  #earlier = new Set(unanswered);
  /** @type {Set<Call>} Identical writes that overlap with this one, such as those of a double click. */
  #copies = new Set();
  #compared;
  /** @type {Promise<void> | undefined} */
  #peeked;
  #open = false; // the gate never refuses its URL
  #cookieArrives = false;
  #waited = false; // it was refused, or stood behind a call that was
  #superseded = false; // a copy is later, or has reached the shop, or the call is given up
  #byBuyer = hasBuyerActed(); // until the buyer acts, a write only loads the page's data
  #sent = false;
  #overdue = false;
  #repeats = 0;

  /**
   * @param {string} method
   * @param {string} url
   * @param {() => string | Promise<string>} describeBody Returns the body's fingerprint.
   */
  constructor(method, url, describeBody) {
    this.#method = method;
    this.#url = url;
    this.#describeBody = describeBody;
    const ordersAgain = !isSafe(method) && navigator.userActivation?.isActive;
    if (ordersAgain) forgetEarlierPage();
    unanswered.add(this);
    this.#compared = this.#findCopies();
  }

  /** @returns {boolean} The call can be sent now, without `awaitStart`. */
  mayStart() {
    return !pendingTicket() && !this.#avoidsHeader() && this.#obstacles().length === 0;
  }

  /** @type {(withCredentials: boolean) => string} Returns the value of the ticket's header, which is empty for none. */
  ticket(withCredentials) {
    const passesWithout = this.#open || (withCredentials && this.#cookieArrives);
    if (!isAtGate(this.#url) || (this.#avoidsHeader() && passesWithout)) return "";
    return currentTicket();
  }

  /** @returns {Promise<boolean>} Waits until the call cannot overtake a write that has to wait. It is false if it is not to be sent. */
  async awaitStart() {
    await pendingTicket();
    if (this.#avoidsHeader()) await this.#peek();
    if (this.#obstacles().length === 0) return true;
    await this.#compared;
    for (const call of [...this.#obstacles(), this]) call.#peek();
    while (unanswered.has(this) && this.#obstacles().length > 0) {
      if (!this.#waited && this.#obstacles().some(call => call.#waited)) {
        this.#waited = true;
        notify();
      }
      if (this.#waited && this.#superseded) break;
      await nextChange();
    }
    if (!this.#waited || !this.#superseded) return true;
    await this.#peek();
    return this.#open;
  }

  /** Records that the browser has the request. */
  noteSent() {
    this.#sent = true;
    if (this.#mayBeOrder() && !awaitsTurn()) confineNotice();
    notify();
    const repeats = this.#repeats;
    sleep(patience).then(() => {
      this.#overdue ||= this.#sent && this.#repeats === repeats;
      notify();
    });
  }

  /** @returns {boolean} Records a refusal, and shows the dialog. It is false if the call will not be repeated. */
  noteRefusal() {
    this.#waited = true;
    this.#sent = false;
    this.#overdue = false;
    this.#repeats++;
    noteAdmission(false);
    admission();
    notify();
    return !this.#superseded && this.#repeats <= maxRepeats;
  }

  /** @returns {Promise<boolean>} Waits for admission, and for the responses to earlier calls. It is false if it is not to be sent. */
  async awaitRepeat() {
    let admitted = false;
    admission().then(() => {
      admitted = true;
      notify();
    });
    while (!admitted && !this.#superseded) await nextChange();
    if (this.#superseded) return false;
    if (this.#avoidsHeader()) await this.#peek();
    if (this.#repeats > 1) await sleep(repeatPause);
    while (unanswered.has(this) && [...this.#earlier].some(call => !call.#overdue)) await nextChange();
    notify(); // the device may have slept since the admission
    return !this.#superseded;
  }

  /** @returns {boolean} The call is a write that the buyer may have caused, and it waits for the turn. */
  isWaitingOrder() {
    const waits = this.#waited && !this.#sent && !this.#superseded && !this.#open;
    return waits && this.#mayBeOrder();
  }

  /** Makes the call end with the gate's refusal, and tells the buyer. */
  giveUp() {
    this.#superseded = true;
    noteUnsentOrder(this);
  }

  /** Records that the gate has refused the call as a form, which is never repeated. */
  noteRefusedForm() {
    if (this.#mayBeOrder()) this.giveUp();
  }

  /** Records that the shop has responded, and ends the call. */
  noteAnswer() {
    for (const copy of this.#copies) copy.#superseded = true;
    this.end();
  }

  /** Ends the call. If that is an order that waits, the page has aborted it, as libraries do at a timeout. */
  end() {
    if (this.isWaitingOrder()) this.giveUp();
    unanswered.delete(this);
    for (const call of unanswered) call.#earlier.delete(this);
    notify();
  }

  async #findCopies() {
    if (isSafe(this.#method)) return;
    const givenUp = givenUpOrders().filter(order => order instanceof Call);
    const alike = [...this.#earlier, ...givenUp].filter(call => call.#method === this.#method && call.#url === this.#url);
    if (alike.length === 0) return;
    const [mine, ...theirs] = await Promise.all([this, ...alike].map(call => call.#describeBody()));
    for (const copy of alike.filter((_, i) => theirs[i] === mine)) {
      forgetUnsentOrder(copy); // the notice would invite a second order
      copy.#superseded = true;
      copy.#copies.add(this);
      this.#copies.add(copy);
    }
    notify();
  }

  /** @returns {boolean} */
  #mayBeOrder() {
    return this.#byBuyer && !isSafe(this.#method);
  }

  /** @returns {boolean} The call may be a download, whose redirect would take the header to another origin. */
  #avoidsHeader() {
    return isSafe(this.#method) && isForwardAuth();
  }

  /** @returns {Promise<void>} */
  #peek() {
    this.#peeked ??= peek(this.#method, this.#url, !isSafe(this.#method)).then(answer => {
      this.#open = answer.open === true;
      this.#cookieArrives = answer.cookie === true;
      notify();
    });
    return this.#peeked;
  }

  /** @returns {Call[]} The earlier writes that could reach the shop after this one, if it were sent now. */
  #obstacles() {
    if (isSafe(this.#method)) return [];
    return [...this.#earlier].filter(call => {
      if (isSafe(call.#method) || call.#overdue || this.#copies.has(call)) return false;
      if (call.#waited) return !this.#open;
      const mayBeRefused = !call.#open && !isAdmitted();
      return !call.#sent || (mayBeRefused && !this.#open);
    });
  }
}
