// When to poll next, for gate.js and the waiting page. internal/visitor has the same rule for simulated browsers.

/** @typedef {import("./gate.js").Place} Place */

const shortestRetry = 5; // seconds
const longestRetryWithoutPlace = 30; // seconds
const wakingTime = 3000; // ms in which a waking page polls several times; below shortestRetry with its jitter

/** @type {number | undefined} The seconds between polls while the queue last worked; 0 near the front. */
let usualPause;
let nextRetry = 0; // seconds
/** @type {number | undefined} When the first of the latest polls failed, if they did. */
let failingSince;

/** @type {(seconds: number) => number} Returns milliseconds. A pause is never longer than the hint, which the server relies on. */
export const withJitter = seconds => 1000 * seconds * (0.7 + 0.3 * Math.random());

/**
 * Returns the seconds until the poll after the one that brought this place, or 0 if none is due. Call it once for each place.
 *
 * A failed poll is repeated after half the usual pause, which is in time to keep the buyer's turn, and
 * from then on at the usual pace. An outage therefore doubles the crowd's polls at most.
 * @param {Place} place
 * @returns {number}
 */
export function pauseAfter(place) {
  const hint = place.poll_after_seconds ?? 0;
  if (place.state !== "outage" && place.state !== "full") {
    if (place.id) usualPause = place.long ? 0 : hint;
    nextRetry = (usualPause ?? 0) / 2;
    return hint;
  }
  // After a reload, only the gate knows whether the buyer is near the front.
  if (usualPause === undefined && place.state === "outage" && hint) return hint;

  const seconds = Math.max(nextRetry, shortestRetry);
  nextRetry = Math.min(2 * seconds, usualPause ?? longestRetryWithoutPlace);
  return seconds;
}

/**
 * Reports whether a poll has failed in a way that should leave the countdown or the position on show.
 * A phone often wakes before its network, so only a failed retry counts as an outage. Call it once for each poll.
 * @param {Place} shown
 * @param {Place} response
 * @returns {boolean}
 */
export function isBriefFailure(shown, response) {
  const wasRefused = response.state === "full" && shown.state !== "full" && response.id === shown.id;
  const hasFailed = response.state === "outage" || wasRefused;
  const showsFigure = shown.ahead !== undefined || shown.opens_in_seconds !== undefined;
  if (!hasFailed || !showsFigure) {
    failingSince = undefined;
    return false;
  }
  if (failingSince === undefined) failingSince = Date.now();
  return Date.now() - failingSince < wakingTime;
}
