// The form for codes: it shows the operator's messages, and leaves once the sale needs no code.
import {localTime} from "../script/clock.js";
import {writeText, writtenText} from "../script/writing.js";
import {embedded, language, loadAgain, next, requestPlace, text} from "./common.js";
import {hasShopFragment, shopFragmentMark} from "./link.js";

/** @typedef {Partial<import("../script/gate.js").Place>} Place */

const pollEvery = 30000; // ms
// A link's form stays for someone who has a place and wants to enter another code.
const staysWithPlace = location.pathname === "/.gate/code";
const fragment = hasShopFragment() ? location.hash : "";
/** @type {Place} */
const firstPlace = embedded("place") ?? {};
let isClosed = firstPlace.closed;

/** @type {(id: string, value?: string, boxID?: string) => void} A custom page may lack any element. */
function show(id, value, boxID = id) {
  const element = document.getElementById(id);
  const box = document.getElementById(boxID);
  if (!element || !box) return;
  writeText(element, value || "");
  box.hidden = !value;
}

/** @type {(place: Place) => void} Folds the form away while the sale is closed, when only staff have a use for it. */
function showClosure(place) {
  const entry = document.querySelector("details#entry");
  if (!(entry instanceof HTMLDetailsElement) || place.closed === isClosed) return;
  isClosed = place.closed;
  const topic = isClosed ? "closed" : "code";
  show("heading", text[topic]);
  show("advice", text[topic + "_advice"]);
  entry.open = !isClosed;
  entry.querySelector("summary")?.toggleAttribute("hidden", !isClosed);
}

/** A browser takes the fragment of a form's address along through each redirect, and sends it to no server. */
function keepFragment() {
  const form = document.querySelector("form[action^='/.gate/code?']");
  if (fragment) form?.setAttribute("action", form.getAttribute("action") + shopFragmentMark + fragment);
}

/** @returns {Promise<Place>} It is empty if the poll says nothing about the form. */
async function fetchPlace() {
  const response = await requestPlace("", {credentials: staysWithPlace ? "omit" : "same-origin"});
  if (response.status !== 401 || !staysWithPlace) return response.json();

  // A browser sends the password of basic authentication only together with the cookie. The gate's 403 means that there is no place.
  const authenticated = await requestPlace("", {});
  const place = await authenticated.json();
  return place.state === "code" || authenticated.status === 403 ? place : {};
}

/** @returns {Promise<void>} */
async function poll() {
  let place;
  try {
    place = await fetchPlace();
  } catch {
    return; // the gate is unreachable, or a proxy has answered in its place
  }
  if (place.state === "code") {
    show("message", place.message);
    show("reason", place.reason);
    show("opening", localTime(place.opens_at, language), "figures");
    showClosure(place);
  } else if (place.state && place.state !== "invalid") {
    leave();
  }
}

/** A reload keeps the notice about a form, and the fragment. On the form's own address, it could send a code again. */
function leave() {
  if (staysWithPlace) location.replace(next + fragment);
  else loadAgain();
}

keepFragment();
show("opening", localTime(firstPlace.opens_at, language), "figures");
if (document.querySelector("#code[required]")) {
  // This records the texts before a browser translates them.
  for (const element of document.querySelectorAll("#message, #reason")) writeText(element, writtenText(element));
  document.addEventListener("visibilitychange", () => document.hidden || poll());
  document.addEventListener("resume", poll);
  setInterval(poll, pollEvery * (0.7 + 0.3 * Math.random()));
}
