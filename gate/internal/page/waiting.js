// The waiting page: it shows the buyer's place, and polls until the turn has come.
//
// The hints spread the polls at the end of a countdown, in a pause and after a closing, so none of
// these causes a burst. In an outage, schedule.js at most doubles the polls of waiting pages. A poll
// outlasts a failover of up to 4 s. After one that fails, the page keeps its countdown or position,
// and reports an outage only if the retry fails too.
//
// A page without scripts and an app remember nothing between polls, so in an outage of the server the
// gate backs off for them (queue/hints.go): its hint grows from 5 to 30 s, and stays short for buyers
// near the front.
import {Announcer} from "../script/announcer.js";
import {countdown, duration, localTime} from "../script/clock.js";
import {isBriefFailure, pauseAfter, withJitter} from "../script/schedule.js";
import {swapUnsent} from "../script/unsent.js";
import {writeText, writtenText} from "../script/writing.js";
import {embedded, headers, language, loadAgain, next, pollURL, requestPlace, text, unsent, unsentAdvice} from "./common.js";

/** @typedef {import("../script/gate.js").Place} Place */

const pollTimeout = 35000; // ms; beyond the gate's longest poll

/** @type {(id: string) => HTMLElement} A custom page may lack any element. */
const element = id => document.getElementById(id) || document.createElement("p").appendChild(document.createElement("p"));
/** @type {Place} */
let place = embedded("place");
let opensAt = 0;
const announcer = new Announcer();
/** @type {ReturnType<typeof setTimeout> | undefined} */
let timer;
/** @type {AbortController | null} */
let pending = null;

/** @type {(id: string, value?: string, box?: HTMLElement) => void} */
function show(id, value, box = element(id)) {
  writeText(element(id), value || "");
  box.hidden = !value;
}

/** @type {(id: string, value?: string) => void} */
const showLabeled = (id, value) => show(id, value, element(id).parentElement ?? undefined);

/** @type {() => number} */
const secondsLeft = () => Math.max(0, Math.ceil((opensAt - Date.now()) / 1000));

/** @returns {string} The name of the heading's text. */
function topic() {
  if (place.shared_address) return "shared_address";
  if (place.state === "countdown" && !secondsLeft()) return "starting"; // in a crowd, the next poll can be a minute away
  return place.state;
}

/** @type {() => string} */
const heading = () => topic() === "outage" && !navigator.onLine ? text.offline : text[topic()];

/** @type {(current: number) => number} The furthest position seen with this reference, in any tab. */
function furthest(current) {
  const key = ["ticketing_gate", ...Object.values(headers ?? {})].join(" "); // one for each room
  try {
    const [id, ahead] = (localStorage.getItem(key) || "").split(" ");
    const most = Math.max(current, id === place.id ? Number(ahead) : 0);
    localStorage.setItem(key, place.id + " " + most);
    return most;
  } catch {
    return current;
  }
}

/** @type {() => void} */
function tick() {
  const left = secondsLeft();
  show("heading", heading());
  show("advice", unsent && topic() === "waiting" ? unsentAdvice : text[topic() + "_advice"]);
  showLabeled("countdown", countdown(left, text));
  const isPausedEarly = place.state === "paused" && place.opens_at !== undefined;
  element("figures").hidden = place.ahead === undefined && !left && !isPausedEarly;
}

/** @type {() => void} The first render must not call it, because screen readers skip the text with which a live region first appears. */
function announce() {
  const position = writtenText(element("position"));
  announcer.update(element("status"), [heading(), place.reason], position && text.position + " " + position);
}

/** @type {() => void} */
function render() {
  const ahead = place.ahead;
  const ranked = ahead !== undefined;
  const moving = place.state === "waiting";
  element("room").dataset.state = place.state;
  show("next", text[place.state + "_action"]);
  show("reason", place.reason);
  show("message", place.message);
  show("drawn", place.drawn ? text.drawn : "");
  showLabeled("opening", localTime(place.opens_at, language));
  if (place.ended) show("cause", text["ended_" + place.ended] || text.ended_unknown);
  if (place.id) showLabeled("reference", place.id);
  showLabeled("position", ranked ? (ahead + 1).toLocaleString(language) : "");
  showLabeled("estimate", moving && place.eta_seconds !== undefined ? duration(place.eta_seconds, text) : "");
  element("progress").hidden = !ranked || place.state === "countdown";
  if (ranked) element("progress").setAttribute("value", String(Math.max(0.02, 1 - (ahead + 1) / (furthest(ahead) + 2))));
  opensAt = Date.now() + 1000 * (place.opens_in_seconds || 0);
  tick();
}

/** @type {(latest: Place) => void} A long poll starts without a timer, which a hidden tab would delay. */
function schedule(latest) {
  const seconds = pauseAfter(latest);
  if (latest.long) poll(true);
  else if (seconds) timer = setTimeout(poll, withJitter(seconds));
}

/** @type {(long?: boolean) => Promise<void>} */
async function poll(long) {
  clearTimeout(timer);
  if (pending) pending.abort();
  const mine = new AbortController();
  pending = mine;
  const timeout = setTimeout(() => mine.abort(), pollTimeout);
  /** @type {Place} */
  let response = {state: "outage", message: place.message};
  try {
    const body = await (await requestPlace(long ? "?wait" : "", {signal: mine.signal})).json();
    if (text[body.state]) response = body;
  } catch {
    // The gate is unreachable, or a proxy has answered in its place.
  }
  clearTimeout(timeout);
  if (pending !== mine) return;
  if (response.state === "code") return location.reload(); // the form is a page of its own
  if (isBriefFailure(place, response)) return schedule(response);
  place = response;
  render();
  announce();
  if (place.state !== "admitted") schedule(place);
  else if (!unsent) loadAgain();
  else if (!document.hidden && !showsLink()) location.replace(next);
}

/** @returns {boolean} The notice about a form stays until the buyer goes on, unless a custom page has no link for that. */
const showsLink = () => element("next").getClientRects().length > 0;

/** @type {(event: SecurityPolicyViolationEvent) => void} If the page may not poll, it reloads as it does without scripts. */
function reloadInstead(event) {
  if (event.disposition !== "enforce" || !event.blockedURI.startsWith(pollURL)) return;
  clearTimeout(timer);
  pending = null;
  place = embedded("place"); // the failed poll is no outage
  render();
  timer = setTimeout(loadAgain, 1000 * (place.poll_after_seconds ?? 0) - performance.now());
}

// A reload has dropped an order that gate.js kept waiting. The page for a refused form says so.
const hasDroppedOrder = window === top && swapUnsent(location.origin, false);
if (hasDroppedOrder && !unsent) location.replace("/.gate/unsent?to=" + encodeURIComponent(next));

if (place.poll_after_seconds) {
  element("next").addEventListener("click", event => {
    if (unsent) return;
    event.preventDefault(); // a link to this page's own URL would drop the fragment
    loadAgain();
  });
  document.addEventListener("visibilitychange", () => {
    if (!document.hidden) poll(false);
  });
  document.addEventListener("resume", () => poll(false));
  addEventListener("online", () => poll(false));
  document.addEventListener("securitypolicyviolation", reloadInstead);
  setInterval(tick, 1000);
  setInterval(announce, 1000);
  render();
  schedule(place);
}
