// Reads the letters of a fixed list of keys, by the IDs under which the server remembers them.
import { Buffer } from "node:buffer";
import { now, pause } from "./clock.mjs";
import { FAILOVER_SECONDS } from "./cluster.mjs";
import { TicketingError } from "./errors.mjs";
import { invalid, keyName } from "./input.mjs";

/** @import { Cluster } from "./cluster.mjs" */
/** @import { Bounds } from "./input.mjs" */
/** @import { Reply } from "./reply.mjs" */

const MAX_PART_BYTES = 900_000; // of JSON; the server and a default nginx accept 1 MiB

/** The keys of a seat map. Any number of calls may share it. */
export class Seats {
  names;
  /** @type {Part[] | undefined} */
  #parts;
  /** @type {Map<string, number> | undefined} */
  #index;

  /** @param {string[]} names */
  constructor(names) {
    this.names = names;
  }

  /** Returns one letter for each key. @param {Cluster} cluster @param {Bounds} bounds @returns {Promise<string>} */
  read(cluster, bounds) {
    this.#parts ??= split(this.names);
    if (this.#parts.length === 1) return this.#parts[0].read(cluster, bounds);
    const reads = this.#parts.map((part) => part.read(cluster, bounds));
    return Promise.all(reads).then((letters) => letters.join(""));
  }

  /** Fails with the code "invalid" unless this is a list of the map's seats. @param {unknown} row */
  check(row) {
    if (!Array.isArray(row)) throw invalid("each row must be an array of keys");
    let position = -1;
    for (const key of row) position = this.#locate(key, position + 1);
  }

  /** Returns where the map has each seat of a row. @param {readonly unknown[]} row */
  positionsOf(row) {
    const positions = [];
    let position = -1;
    for (const key of row) {
      position = this.#locate(key, position + 1);
      positions.push(position);
    }
    return positions;
  }

  /** Most rows are in the order of the map, and so need only one search. @param {unknown} key @param {number} guess */
  #locate(key, guess) {
    if (guess < this.names.length && this.names[guess] === key) return guess;
    const name = keyName(key);
    this.#index ??= new Map(this.names.map((each, position) => [each, position]));
    const position = this.#index.get(name);
    if (position === undefined) throw invalid(`the seat ${JSON.stringify(name)} is in a row, but not in the map`);
    return position;
  }
}

/** @param {string[]} names @returns {Part[]} */
function split(names) {
  if (names.length === 0) return [];
  const body = JSON.stringify({ keys: names });
  if (names.length === 1 || Buffer.byteLength(body) <= MAX_PART_BYTES) return [new Part(body, names.length)];
  const half = Math.ceil(names.length / 2);
  return [...split(names.slice(0, half)), ...split(names.slice(half))];
}

/** As many keys as one request can post. */
class Part {
  #body;
  #size;
  #id = "";
  /** @type {AbortSignal | undefined} aborts when the post that is under way has ended */
  #postEnded;

  /** @param {string} body @param {number} size the number of its keys */
  constructor(body, size) {
    this.#body = body;
    this.#size = size;
  }

  /** @param {Cluster} cluster @param {Bounds} bounds */
  async read(cluster, bounds) {
    let reply = await this.#readById(cluster, bounds);
    if (isUnknown(reply) && this.#postEnded) {
      // After a failover, every caller would send the keys at once. The other post's letters may be older than this call.
      await awaitPost(this.#postEnded, bounds);
      reply = await this.#readById(cluster, bounds);
    }
    if (!reply || isUnknown(reply)) return this.#post(cluster, bounds);
    return this.#lettersOf(reply);
  }

  /** @param {Cluster} cluster @param {Bounds} bounds */
  #readById(cluster, { signal, deadline, retrySeconds }) {
    if (this.#id === "") return undefined;
    return cluster.call("GET", "/v1/maps/", { mapId: this.#id, signal, deadline, retrySeconds });
  }

  /** @param {Cluster} cluster @param {Bounds} bounds */
  async #post(cluster, bounds) {
    const posting = new AbortController();
    this.#postEnded ??= posting.signal;
    try {
      const reply = await cluster.call("POST", "/v1/maps", { body: this.#body, ...bounds });
      const letters = this.#lettersOf(reply);
      this.#id = reply.body.id;
      return letters;
    } finally {
      if (this.#postEnded === posting.signal) this.#postEnded = undefined;
      posting.abort(null);
    }
  }

  /** @param {Reply} reply @returns {string} */
  #lettersOf(reply) {
    if (!reply.isMap) throw reply.error();
    const letters = reply.body.states;
    if (letters.length === this.#size) return letters;
    throw new TicketingError("unexpected_response", `the seat map has ${letters.length} letters for ${this.#size} keys`);
  }
}

/** @param {Reply | undefined} reply */
function isUnknown(reply) {
  return reply === undefined || reply.body.code === "unknown_map";
}

/** Waits briefly for another caller's post, and keeps time for a post of its own. @param {AbortSignal} postEnded @param {Bounds} bounds */
function awaitPost(postEnded, { signal, deadline = Infinity }) {
  const seconds = Math.min(FAILOVER_SECONDS, (deadline - now()) / 2);
  return pause(seconds, { signal: signal ? AbortSignal.any([signal, postEnded]) : postEnded });
}
