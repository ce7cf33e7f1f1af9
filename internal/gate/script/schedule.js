// When to poll next, for gate.js and the waiting page. internal/visitor has the same rule for simulated browsers.

/** @typedef {import("./gate.js").Place} Place */

const shortestRetry = 5; // seconds
const longestRetryWithoutPlace = 30; // seconds

/** @type {number | undefined} The seconds between polls while the queue last worked; 0 near the front. */
let usualPause;
let nextRetry = 0; // seconds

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
