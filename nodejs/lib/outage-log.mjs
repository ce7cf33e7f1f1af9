// Logs once that a member has failed, however many calls find out.
import { now } from "./clock.mjs";

/** @import { Reply } from "./reply.mjs" */

const MIN_INTERVAL_SECONDS = 10; // between two lines about a member that flaps

/** The record of one address. */
export class OutageLog {
  // Whether the address has answered since the last line.
  hasAnswered = true;
  #address;
  #successor;
  #nextLine = -Infinity;

  /** @param {string} address @param {string} successor which is the same address if there is no other */
  constructor(address, successor) {
    this.#address = address;
    this.#successor = successor;
  }

  /** Records that the client leaves the address, or would if it had another. @param {Reply} reply */
  leave(reply) {
    if (!this.hasAnswered || now() < this.#nextLine) return;
    this.hasAnswered = false;
    this.#nextLine = now() + MIN_INTERVAL_SECONDS;
    const cause = reply.describe().replace(`${this.#address}: `, "");
    if (this.#successor === this.#address) console.warn(`ticketing: ${this.#address} has stopped answering: ${cause}`);
    else console.warn(`ticketing: leaving ${this.#address} for ${this.#successor}: ${cause}`);
  }
}
