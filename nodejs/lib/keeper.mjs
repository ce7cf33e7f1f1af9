import { clearTimeout, now, setTimeout } from "./clock.mjs";
import { TicketingError } from "./errors.mjs";

/** @import { Reservation } from "./reservation.mjs" */

const MAX_RENEWAL_PAUSE_SECONDS = 10; // bounds how long a forced release goes unnoticed

/** Renews a lease and reports its loss (H14, H30). It never throws, and its timers do not keep the process alive. */
export class Keeper {
  /** @type {TicketingError | undefined} the reason of `lost` */
  loss;
  #reservation;
  #lost = new AbortController();
  // Most holds end before either timer. Clearing one is far cheaper than aborting a pause.
  /** @type {{renewal?: NodeJS.Timeout, watch?: NodeJS.Timeout}} */
  #timers = {};
  /** @type {AbortController | undefined} */
  #renewal;
  /** @type {unknown} */
  #failure;

  /** @param {Reservation} reservation @param {number} leaseSeconds @param {number} maxRenewSeconds */
  constructor(reservation, leaseSeconds, maxRenewSeconds) {
    this.#reservation = reservation;
    this.#planRenewal(leaseSeconds, now() + maxRenewSeconds);
    this.#watch(Math.min(reservation.remaining() / 10, 1));
  }

  /** Node.js creates the signal at its first use, which is costly. @returns {AbortSignal} */
  get lost() {
    return this.#lost.signal;
  }

  stop() {
    clearTimeout(this.#timers.renewal);
    clearTimeout(this.#timers.watch);
    this.#renewal?.abort();
  }

  /** Only the first report counts. */
  reportLoss() {
    const { ended } = this.#reservation;
    const message = `the lease was lost during the work: ${ended ?? this.#failure ?? "it was not renewed in time"}`;
    this.stop();
    this.loss ??= new TicketingError("lease_lost", message, { ended }, this.#failure);
    this.#lost.abort(this.loss);
  }

  /** @param {number} leaseSeconds @param {number} until */
  #planRenewal(leaseSeconds, until) {
    const seconds = Math.min(this.#reservation.remaining() / 3, this.#failure ? 1 : MAX_RENEWAL_PAUSE_SECONDS);
    this.#timers.renewal = setTimeout(() => this.#renew(leaseSeconds, until), 1000 * seconds).unref();
  }

  /** @param {number} leaseSeconds @param {number} until */
  async #renew(leaseSeconds, until) {
    if (now() >= until) {
      this.#failure = new Error("the work has outlasted maxRenewSeconds");
      return;
    }
    this.#renewal = new AbortController();
    const { signal } = this.#renewal;
    try {
      await this.#reservation.renew(leaseSeconds, { signal });
      this.#failure = undefined;
    } catch (error) {
      this.#failure = signal.aborted ? this.#failure : error;
    }
    if (signal.aborted) return;
    if (this.#reservation.over) this.reportLoss();
    else this.#planRenewal(leaseSeconds, until);
  }

  /** Timers stop during a suspend, so this looks at the clock every second. @param {number} marginSeconds */
  #watch(marginSeconds) {
    const left = this.#reservation.remaining() - marginSeconds;
    if (left <= 0) this.reportLoss();
    else this.#timers.watch = setTimeout(() => this.#watch(marginSeconds), 1000 * Math.min(left, 1)).unref();
  }
}
