// The form for codes: it shows the operator's messages, and leaves once the sale needs no code.
import {writeText, writtenText} from "../script/writing.js";
import {next, requestPlace} from "./common.js";

const pollEvery = 30000; // ms
// A link's form stays for someone who has a place and wants to enter another code.
const staysWithPlace = location.pathname === "/.gate/code";

/** @type {(id: string, value?: string) => void} */
function show(id, value) {
  const element = /** @type {HTMLElement} */ (document.getElementById(id));
  writeText(element, value || "");
  element.hidden = !value;
}

/** @returns {Promise<Partial<import("../script/gate.js").Place>>} It is empty if the poll says nothing about the form. */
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
  } else if (place.state && place.state !== "invalid") {
    location.replace(next);
  }
}

if (document.querySelector("#code[required]")) {
  // This records the texts before a browser translates them.
  for (const element of document.querySelectorAll("#message, #reason")) writeText(element, writtenText(element));
  document.addEventListener("visibilitychange", () => document.hidden || poll());
  document.addEventListener("resume", poll);
  setInterval(poll, pollEvery * (0.7 + 0.3 * Math.random()));
}
