import { performance } from "node:perf_hooks";
import timers from "node:timers";
import promises from "node:timers/promises";

// An application's tests may fake the timers, also those of these modules. After a conversion to CommonJS, an import would follow that.
export const { clearTimeout, setImmediate, setTimeout } = timers;
export const { setImmediate: nextTurn, setTimeout: sleep } = promises;

/** Reads the monotonic clock, in seconds. */
export function now() {
  return performance.now() / 1000;
}

/** The monotonic clock stops during a suspend, and the wall clock can be set back. A lease counts by the faster one (H7). */
export class Moment {
  #monotonic = now();
  #wall = Date.now();

  secondsAgo() {
    return Math.max(now() - this.#monotonic, (Date.now() - this.#wall) / 1000);
  }
}

/** Returns early if the signal aborts. @param {number} seconds @param {{signal?: AbortSignal, ref?: boolean}} options */
export async function pause(seconds, options) {
  await sleep(Math.max(0, 1000 * seconds), undefined, options).catch(() => {});
}
