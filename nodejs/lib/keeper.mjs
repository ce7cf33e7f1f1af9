import { clearTimeout, now, setTimeout } from "./clock.mjs";
import { TicketingError } from "./errors.mjs";

/** @import { Reservation } from "./reservation.mjs" */

const MAX_RENEWAL_PAUSE_SECONDS = 10; // bounds how long a forced release goes unnoticed

/** Renews a lease and reports its loss (H14, H30). It never throws, and its timer does not keep the process alive. */
export class Keeper {
  /** @type {TicketingError | undefined} the reason of `lost` */
  loss;
  #reservation;
  #leaseSeconds;
  #marginSeconds;
  #renewsUntil;
  #renewsAt = Infinity;
  /** @type {AbortController | undefined} */
  #lost;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;
  /** @type {AbortController | undefined} */
  #renewal;
  /** @type {unknown} */
  #failure;

  /** @param {Reservation} reservation @param {number} leaseSeconds @param {number} maxRenewSeconds */
  constructor(reservation, leaseSeconds, maxRenewSeconds) {
    this.#reservation = reservation;
    this.#leaseSeconds = leaseSeconds;
    const time = now();
    const remaining = reservation.remaining();
    this.#marginSeconds = Math.min(remaining / 10, 1);
    this.#renewsUntil = time + maxRenewSeconds;
    this.#planRenewal(time, remaining);
  }

  /** Most holds never use the signal, which is costly to create. @returns {AbortSignal} */
  get lost() {
    this.#lost ??= new AbortController();
    if (this.loss) this.#lost.abort(this.loss);
    return this.#lost.signal;
  }

  stop() {
    clearTimeout(this.#timer);
    this.#renewal?.abort();
  }

  /** Only the first report counts. */
  reportLoss() {
    const { ended } = this.#reservation;
    const message = `the lease was lost during the work: ${ended ?? this.#failure ?? "it was not renewed in time"}`;
    this.stop();
    this.loss ??= new TicketingError("lease_lost", message, { ended }, this.#failure);
    this.#lost?.abort(this.loss);
  }

  /** @param {number} time @param {number} remaining */
  #planRenewal(time, remaining) {
    this.#renewsAt = time + Math.min(remaining / 3, this.#failure ? 1 : MAX_RENEWAL_PAUSE_SECONDS);
    this.#watch(time, remaining);
  }

  async #renew() {
    this.#renewsAt = Infinity;
    if (now() >= this.#renewsUntil) {
      this.#failure = new Error("the work has outlasted maxRenewSeconds");
      return;
    }
    this.#renewal = new AbortController();
    const { signal } = this.#renewal;
    try {
      await this.#reservation.renew(this.#leaseSeconds, { signal });
      this.#failure = undefined;
    } catch (error) {
      this.#failure = signal.aborted ? this.#failure : error;
    }
    if (signal.aborted) return;
    if (this.#reservation.over) this.reportLoss();
    else this.#planRenewal(now(), this.#reservation.remaining());
  }

  /** Timers stop during a suspend, so this looks at the clock every second. @param {number} time @param {number} remaining */
  #watch(time, remaining) {
    const left = remaining - this.#marginSeconds;
    if (left <= 0) {
      this.reportLoss();
      return;
    }
    if (time >= this.#renewsAt) this.#renew();
    clearTimeout(this.#timer);
    const seconds = Math.min(left, this.#renewsAt - time, 1);
    this.#timer = setTimeout(() => this.#watch(now(), this.#reservation.remaining()), Math.ceil(1000 * seconds)).unref();
  }
}
