import { performance } from "node:perf_hooks";
import timers from "node:timers";
import promises from "node:timers/promises";
import { offAbort, onAbort } from "./signals.mjs";

// An application's tests may fake the timers, also those of these modules. After a conversion to CommonJS, an import would follow that.
export const { clearTimeout, setImmediate, setTimeout } = timers;
export const { setImmediate: nextTurn } = promises;

/** Reads the monotonic clock, in seconds. */
export function now() {
  return performance.now() / 1000;
}

/** The monotonic clock stops during a suspend, and the wall clock can be set back. A lease counts by the faster one (H7). */
export class Moment {
  #monotonic;
  #wall = Date.now();

  /** @param {number} [monotonic] a reading that the caller has just taken */
  constructor(monotonic = now()) {
    this.#monotonic = monotonic;
  }

  secondsAgo() {
    return Math.max(now() - this.#monotonic, (Date.now() - this.#wall) / 1000);
  }
}

/** One timer for many time limits, most of which are never reached. By default, it does not keep the process alive. */
export class Alarm {
  #onRing;
  #at = Infinity;
  #keepsAlive = false;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /** @param {(time: number) => void} onRing gets a time up to which all input has been read, and must ask for the next ring */
  constructor(onRing) {
    this.#onRing = onRing;
  }

  /** Makes it ring at this time, unless it rings earlier. @param {number} time */
  ringBy(time) {
    if (time >= this.#at) return;
    clearTimeout(this.#timer);
    this.#at = time;
    // Input is read between a timer and its immediate. The process may stall after that, so the timer reads the clock.
    const ringAfterInput = () => setImmediate((firedAt) => this.#ring(firedAt), now());
    this.#timer = setTimeout(ringAfterInput, Math.max(1, Math.ceil(1000 * (time - now()))));
    this.keepAlive(this.#keepsAlive);
  }

  /** @param {boolean} keepsAlive */
  keepAlive(keepsAlive) {
    this.#keepsAlive = keepsAlive;
    if (keepsAlive) this.#timer?.ref();
    else this.#timer?.unref();
  }

  /** It never rings again. */
  stop() {
    clearTimeout(this.#timer);
    this.#at = -Infinity;
  }

  /** @param {number} time */
  #ring(time) {
    if (this.#at === -Infinity) return;
    clearTimeout(this.#timer);
    this.#at = Infinity;
    this.#onRing(time);
  }
}

/** Returns early if the signal aborts. @param {number} seconds @param {{signal?: AbortSignal, ref?: boolean}} options @returns {Promise<void>} */
export function pause(seconds, { signal, ref = true }) {
  return new Promise((resolve) => {
    if (signal?.aborted) return resolve();
    const end = () => {
      clearTimeout(timer);
      offAbort(signal, end);
      resolve();
    };
    const timer = setTimeout(end, Math.max(0, 1000 * seconds));
    if (!ref) timer.unref();
    onAbort(signal, end);
  });
}
