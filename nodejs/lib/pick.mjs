// Creates a cart of the best adjacent seats that are neither taken nor sold.
import { now } from "./clock.mjs";
import { RETRY_SECONDS } from "./cluster.mjs";
import { TicketingError } from "./errors.mjs";
import { invalid, keyName } from "./input.mjs";

/** @import { Choice } from "../hold.mjs" */
/** @import { Bounds } from "./input.mjs" */
/** @import { Reply } from "./reply.mjs" */
/** @import { Reservation } from "./reservation.mjs" */
/** @import { Seats } from "./seat-map.mjs" */

const MAX_CART_KEYS = 16;
const MAX_CANDIDATE_KEYS = 1000; // in all lists of one creation

/** One call of a seat map's `pick`. */
export class BestSeats {
  #seats;
  #count;
  #rows;
  #readSold;

  /** @param {Seats} seats @param {number} count @param {Choice | undefined} choice */
  constructor(seats, count, choice) {
    if (!Number.isInteger(count) || count < 1 || count > MAX_CART_KEYS) throw invalid(`a pick takes 1 to ${MAX_CART_KEYS} seats`);
    if (!Array.isArray(choice?.rows)) throw invalid("rows must be an array of rows, the best first");
    if (typeof choice.sold !== "function") throw invalid("sold must be a function that returns the sold seats");
    for (const row of choice.rows) seats.check(row);
    this.#seats = seats;
    this.#count = count;
    this.#rows = choice.rows;
    this.#readSold = choice.sold;
  }

  /**
   * Returns the reply that describes the cart. Nothing is deleted after a failure (H16).
   * @param {Reservation} reservation @param {() => Promise<string>} readMap @param {number | undefined} leaseSeconds @param {Bounds} bounds
   */
  async reserve(reservation, readMap, leaseSeconds, bounds) {
    const lastStart = bounds.deadline ?? now() + RETRY_SECONDS;
    const readSold = this.#readSold;
    for (;;) {
      // A seat is sold before its cart ends. In this order, it therefore shows as taken or as sold.
      const letters = await readMap();
      const sold = setOf(await readSold());
      const { lists, isCut } = this.#candidates(letters, sold);
      if (lists.length === 0) {
        const earlier = await this.#findEarlier(reservation, sold, bounds);
        if (earlier) return earlier;
        throw new TicketingError("unavailable", `no row has ${this.#count} adjacent free seats`);
      }

      const body = { pick: this.#count, from: lists, lease_seconds: leaseSeconds };
      const reply = await reservation.call("PUT", "", { body, ...bounds });
      if (reply.isReservation) return reply;
      const isConflict = reply.body.code === "conflict";
      const earlier = isConflict && (await this.#findEarlier(reservation, sold, bounds));
      if (earlier) return earlier;

      const mayFindMore = isCut && reply.body.code === "unavailable";
      const isWorthRepeating = isConflict || mayFindMore;
      if (!isWorthRepeating || now() >= lastStart) throw reply.error();
    }
  }

  /** Returns the best runs of available seats, and whether the limit has left some out. @param {string} letters @param {Set<string>} sold */
  #candidates(letters, sold) {
    const lists = [];
    let room = MAX_CANDIDATE_KEYS;
    for (const run of this.#runs(letters, sold)) {
      if (run.length > room) {
        if (room >= this.#count) lists.push(run.slice(0, room));
        return { lists, isCut: true };
      }
      lists.push(run);
      room -= run.length;
    }
    return { lists, isCut: false };
  }

  /** Yields each stretch of available seats that is long enough. @param {string} letters @param {Set<string>} sold */
  *#runs(letters, sold) {
    const { names } = this.#seats;
    for (const keys of this.#rows) {
      const row = this.#seats.positionsOf(keys);
      let start = 0;
      for (let end = 0; end <= row.length; end++) {
        const isAvailable = end < row.length && letters[row[end]] === "f" && !sold.has(names[row[end]]);
        if (isAvailable) continue;
        if (end - start >= this.#count) yield row.slice(start, end).map((position) => names[position]);
        start = end + 1;
      }
    }
  }

  /**
   * Returns the cart that an earlier call with this ID has picked, whose seats now show as held, or nothing if the ID is unused.
   * @param {Reservation} reservation @param {Set<string>} sold @param {Bounds} bounds @returns {Promise<Reply | undefined>}
   */
  async #findEarlier(reservation, sold, bounds) {
    const reply = await reservation.call("GET", "", bounds);
    if (reply.body.code === "not_found") return undefined;
    if (!reply.isReservation) throw reply.error();

    /** @type {Set<string>} */
    const keys = new Set(reply.body.keys);
    const isUsable = reply.body.state === "held" && keys.size === this.#count && keys.isDisjointFrom(sold);
    if (isUsable && this.#rows.some((row) => this.#areAdjacent(keys, row))) return reply;
    throw new TicketingError("conflict", "this ID has other seats, or sold ones; look for the buyer's order first, because it may already have them");
  }

  /** @param {Set<string>} keys @param {readonly unknown[]} row */
  #areAdjacent(keys, row) {
    let found = 0;
    for (const seat of row) {
      found = keys.has(keyName(seat)) ? found + 1 : 0;
      if (found === keys.size) return true;
    }
    return false;
  }
}

/** A mistaken result, such as the rows of a query, must not pass for a hall without sales. @param {unknown} sold @returns {Set<string>} */
function setOf(sold) {
  if (typeof sold !== "object" || sold === null || !(Symbol.iterator in sold)) throw invalid("sold must return an array or a Set of keys");
  const isReady = sold instanceof Set && sold.values().every((key) => typeof key === "string");
  if (isReady) return sold;
  return new Set(Array.from(/** @type {Iterable<unknown>} */ (sold), soldName));
}

/** @param {unknown} seat */
function soldName(seat) {
  try {
    return keyName(seat);
  } catch {
    throw invalid("sold must return keys, which are strings, BigInts or safe integers; map each row of a query to its seat's key");
  }
}
