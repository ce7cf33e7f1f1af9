// What a response of the gate's origin means for the call, whether it was made by fetch or by XMLHttpRequest.
import {admission, noteCause} from "./admission.js";
import {gate, isAtGate, isForwardAuth, keepTicket, noteAdmission, ticketHeader, withoutLogin} from "./gate.js";

export const maxRedirects = 20; // as in browsers
const bodyHeaders = ["content-encoding", "content-language", "content-location", "content-type"];

/**
 * One request of a call. Redirects make several.
 * @typedef {object} Hop
 * @property {string} method
 * @property {string} url
 */

/**
 * The request that the script must send for a call to go on.
 * @typedef {object} Sequel
 * @property {Hop} hop
 * @property {boolean} refused The gate has refused this hop. Otherwise the shop redirects to it.
 */

/** @type {Hop} Gets the gate's refusal for a call that is given up. No gate responds to it with a success. */
export const refusedHop = {method: "POST", url: gate + "/.gate/wait?to=/.gate/none"};

/**
 * Returns the headers that the script adds to a call. A browser would send them on to the target of a redirect, so the second asks
 * the gate to leave a redirect to another origin to the script.
 * @type {(ticket: string, follows: boolean) => [string, string][]}
 */
export function ticketHeaders(ticket, follows) {
  if (!ticket) return [];
  return follows && !isForwardAuth() ? [[ticketHeader, ticket], ["Ticketing-Origin", gate]] : [[ticketHeader, ticket]];
}

/** @type {(name: string, from: Hop, to: Hop) => boolean} Whether a browser keeps a request header across a redirect. */
export function survivesRedirect(name, from, to) {
  if (name.toLowerCase() === "authorization") return new URL(from.url).origin === new URL(to.url).origin;
  return from.method === to.method || !bodyHeaders.includes(name.toLowerCase());
}

/**
 * Keeps a response's ticket, and returns null if the response is for the page.
 * @param {{status: number, url: string, header: (name: string) => string | null}} response
 * @param {string} ticket The one that was sent.
 * @param {import("./order.js").Call} call
 * @returns {Sequel | null}
 */
export function readResponse({status, url, header}, ticket, call) {
  if (!isAtGate(url)) return null;
  keepTicket(ticket, header(ticketHeader));
  if (status !== 429 && Math.floor(status / 100) !== 3) return null;

  // The gate names the method, because a script cannot see the redirects that the browser has followed. Only the waiting page lacks it.
  const method = header("Ticketing-Method") ?? "GET";
  if (status !== 429) {
    const location = header("Ticketing-Location");
    return location === null ? null : {hop: {method, url: new URL(location, url).href}, refused: false};
  }
  if (!header("Ticketing-Gate")) return null; // the shop's own
  noteCause(header("Ticketing-Ended"));
  const {pathname, searchParams} = new URL(url);
  if (pathname === "/.gate/enter") return {hop: {method, url: gate + (searchParams.get("to") ?? "/")}, refused: true};
  if (!pathname.startsWith("/.gate/")) return {hop: {method, url}, refused: true};

  // The gate has taken a write that asks for HTML for a form, and does not say which hop it has refused.
  if (pathname === "/.gate/unsent") call.noteRefusedForm();
  noteAdmission(false);
  admission();
  return null;
}

/** @type {(a: Hop, b: Hop) => boolean} A response's URL has no fragment. */
export const isSameHop = (a, b) => a.method === b.method && withoutLogin(a.url).split("#")[0] === withoutLogin(b.url).split("#")[0];
