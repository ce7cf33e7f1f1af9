// The holders that one transaction fences, such as the carts of a group.
import { Buffer } from "node:buffer";
import { FenceError } from "../errors.mjs";

/** @import { Holder } from "../../fence.mjs" */

const MAX_TOKEN = 2n ** 63n - 1n;

export class Group {
  /** @type {readonly Holder[]} */
  #holders;

  /** Clears the holders' marks, before anything can fail. @param {Holder | readonly Holder[]} holders */
  constructor(holders) {
    this.#holders = [holders].flat();
    for (const holder of this.#holders) holder?.markFenced?.(false);
  }

  markCommitted() {
    for (const holder of this.#holders) holder.markFenced?.(true);
  }

  /** Returns the seconds of the shortest lease. */
  remaining() {
    return Math.min(...this.#holders.map((holder) => holder.remaining()));
  }

  /** Returns the token of each key, by the key's bytes in hexadecimal. */
  tokens() {
    if (this.#holders.length === 0 || !this.#holders.every(isValid)) {
      throw new TypeError("the fence needs a holder, or an array of them; a holder needs keys, and a token that is a positive BigInt below 2^63");
    }
    /** @type {Map<string, bigint>} */
    const tokens = new Map();
    for (const { keys, token } of this.#holders) {
      for (const key of keys) {
        const name = Buffer.from(key).toString("hex");
        const other = tokens.get(name) ?? token;
        if (other !== token) throw new FenceError("stale", `two holders have the key ${key}, so the earlier one is stale`);
        tokens.set(name, token);
      }
    }
    return tokens;
  }
}

/** @param {Holder} holder */
function isValid(holder) {
  const { keys, token } = Object(holder);
  const [first] = keys ?? [];
  return first !== undefined && typeof token === "bigint" && token >= 1n && token <= MAX_TOKEN;
}
