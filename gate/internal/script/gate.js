// What the script asks of the gate, and the ticket with which it asks.

/**
 * @typedef {object} Place
 * @property {string} state
 * @property {string} [id]
 * @property {number} [ahead]
 * @property {number} [eta_seconds]
 * @property {number} [opens_in_seconds]
 * @property {string} [opens_at]
 * @property {boolean} [drawn]
 * @property {string} [message]
 * @property {string} [reason]
 * @property {string} [ended]
 * @property {number} [poll_after_seconds]
 * @property {boolean} [long]
 * @property {boolean} [shared_address] The room is full only for the buyer's network.
 * @property {boolean} [closed] The sale that asks for a code is closed.
 * @property {boolean} [wrong] The code that was entered is not listed.
 */

/** @typedef {{open?: boolean, cookie?: boolean}} Prospect */

const element = document.currentScript;
if (!(element instanceof HTMLScriptElement)) {
  throw new Error("load /.gate/gate.js with a script element that is not a module");
}

export const gate = new URL(element.src).origin;
export const usesHeader = gate !== location.origin; // on one origin, the cookie is enough
export const ticketHeader = "Ticketing-Ticket";

// Libraries such as zone.js replace these later, and would take the script's own work for the page's.
export const nativeFetch = fetch.bind(window);
export const startTimer = setTimeout.bind(window);
export const listen = EventTarget.prototype.addEventListener;

const storageKey = "ticketing_ticket " + gate;
const briefTimeout = 5000; // ms
const pollTimeout = 35000; // ms; beyond the gate's longest poll
const admissionTrust = 10000; // ms for which the gate's word on an admission is believed
/** @type {Place} */
const outage = {state: "outage"};

/** @type {Map<string, Promise<Prospect>>} Those in progress, by their route. */
const peeks = new Map();
let unstoredTicket = "";
let admittedUntil = 0;
/** @type {string[]} */
let hints = [];

/** @type {(milliseconds: number) => Promise<void>} */
export const sleep = milliseconds => new Promise(resume => startTimer(resume, milliseconds));

/** @returns {string} The ticket, which tabs share. It is empty on the gate's own origin. */
export function currentTicket() {
  try {
    return unstoredTicket || localStorage.getItem(storageKey) || "";
  } catch {
    return "";
  }
}

/** @type {(sent: string, received: string | null) => void} Keeps a response's ticket, unless the one that was sent has been replaced. */
export function keepTicket(sent, received) {
  if (!usesHeader || !received || currentTicket() !== sent) return;
  try {
    localStorage.setItem(storageKey, received);
    unstoredTicket = "";
  } catch {
    unstoredTicket = received;
  }
}

/** @returns {boolean} The gate has said a moment ago that the buyer is admitted, and has refused nothing since. */
export const isAdmitted = () => performance.now() < admittedUntil;

/** @type {(admitted: boolean) => void} */
export function noteAdmission(admitted) {
  admittedUntil = admitted ? performance.now() + admissionTrust : 0;
}

/** @returns {boolean} The shop's own pages would not get the cookie from this site's calls. */
export const needsHandover = () => hints.includes("handover");

/** @returns {boolean} The gate does not see the shop's responses, and so cannot keep a browser from following a redirect. */
export const isForwardAuth = () => hints.includes("forward-auth");

/** @type {(url: string) => string} After a link for basic authentication, every relative URL has its user and password. */
export const withoutLogin = url => url.replace(/^(https?:\/\/)[^/]*@/, "$1");

/** @type {(url: string) => boolean} */
export const isAtGate = url => withoutLogin(url).startsWith(gate + "/");

/** @type {(url: string | URL) => boolean} */
export function isForShop(url) {
  try {
    const target = new URL(url, document.baseURI);
    return isAtGate(target.href) && !target.pathname.startsWith("/.gate/");
  } catch {
    return false; // the browser reports it
  }
}

/** @type {(route: string, options?: RequestInit, timeout?: number) => Promise<Response>} */
async function ask(route, options = {}, timeout = briefTimeout) {
  const sent = currentTicket();
  const response = await nativeFetch(gate + "/.gate/" + route, {
    credentials: "include",
    headers: sent ? {[ticketHeader]: sent} : {},
    signal: AbortSignal.timeout?.(timeout),
    ...options,
  });
  keepTicket(sent, response.headers.get(ticketHeader));
  hints = response.headers.get("Ticketing-Storefront")?.split(", ") ?? hints;
  return response;
}

/** @type {(request: Promise<Response>) => Promise<Place>} */
async function placeFrom(request) {
  try {
    const place = await (await request).json();
    return place.state && place.state !== "invalid" ? place : outage;
  } catch {
    return outage; // the gate is unreachable, or a proxy has answered in its place
  }
}

/** @returns {Promise<Place>} Gets a ticket, or the cookie's, and takes no place. */
export const fetchTicket = () => placeFrom(ask("poll?ticket", {method: "POST"}));

/** @type {(query: string) => Promise<Place>} */
export function poll(query) {
  const send = () => ask("poll" + query, {method: "POST"}, pollTimeout);
  return placeFrom(send().then(async response => {
    if (response.status !== 403) return response;
    await ask("wait", {redirect: "manual"}); // on the gate's own origin, a poll issues no cookie
    return send();
  }));
}

/** @type {(code: string) => Promise<Place>} */
export const enterCode = code => placeFrom(ask("code", {method: "POST", body: new URLSearchParams({code})}));

/**
 * Asks whether a request is open to everyone and whether the cookie arrives, and notes whether the buyer is admitted.
 * @param {string} method
 * @param {string} url
 * @param {boolean} withTicket The ticket's header costs a preflight.
 * @returns {Promise<Prospect>}
 */
export function peek(method, url, withTicket) {
  const {pathname, search} = new URL(url);
  const route = "peek?" + new URLSearchParams({method, to: pathname + search});
  const answer = peeks.get(route) ?? prospectFrom(ask(route, withTicket ? {} : {headers: {}})).finally(() => peeks.delete(route));
  peeks.set(route, answer);
  return answer;
}

/** @type {(request: Promise<Response>) => Promise<Prospect>} */
async function prospectFrom(request) {
  try {
    const prospect = await (await request).json();
    if (prospect.admitted) noteAdmission(true);
    return prospect;
  } catch {
    return {}; // the gate is unreachable, or a proxy has answered in its place
  }
}

/** @returns {Promise<Record<string, string>>} The waiting page's texts in the buyer's language, or none. */
export async function loadTexts() {
  try {
    const response = await nativeFetch(gate + "/.gate/texts", {signal: AbortSignal.timeout?.(briefTimeout)});
    return response.ok ? await response.json() : {};
  } catch {
    return {};
  }
}
