// Keeps running fenced work away from the pool that its connection came from.
//
// The pool must refuse, and never hand out the fenced connection. A shared queue or batcher runs other requests' queries in
// the async context of the work, and the fence's rollback would undo writes that were reported as committed.
import { AsyncLocalStorage } from "node:async_hooks";
import { nextTick } from "node:process";
import { FenceError } from "../errors.mjs";

// A bundler such as that of Next.js can load this module several times, and the copies may share a pool.
const shared = Symbol.for("@ticketing-go/ticketing bans");
Object(globalThis)[shared] ??= { bans: new AsyncLocalStorage(), watched: new WeakSet() };

/** @type {{bans: AsyncLocalStorage<{pools: object[]}[]>, watched: WeakSet<object>}} */
const { bans, watched } = Object(globalThis)[shared];

export class Ban {
  pools;
  #outer = bans.getStore()?.filter((ban) => ban.pools.length > 0) ?? [];

  /** It includes the bans of the work that creates it, and throws if they cover one of its pools. @param {object[]} pools */
  constructor(pools) {
    if (pools.some(Ban.covers)) throw nestedFence();
    this.pools = pools;
  }

  /** Tasks that outlive the work may use the pools again. @template T @param {() => T | Promise<T>} work */
  async during(work) {
    try {
      return await bans.run([...this.#outer, this], work);
    } finally {
      this.pools = [];
    }
  }

  /** Reports whether the caller belongs to running work that must not use the pool. @param {object} pool */
  static covers(pool) {
    return bans.getStore()?.some((ban) => ban.pools.includes(pool)) ?? false;
  }
}

/** The inner transaction would commit by itself, and could wait forever for a connection or a row of the outer one. */
function nestedFence() {
  return new FenceError(
    "outside_fence",
    "fenced work cannot begin another fenced transaction on its pool: pass all holders to one call, as an array, or make this call after the first has returned",
  );
}

export function outsideFence() {
  return new FenceError(
    "outside_fence",
    "fenced work cannot use its pool: send the query to the connection that the fence has passed, or to a second pool if it needs no fence",
  );
}

/** Reports whether this is the first call for an object. @param {object} target */
export function beginsWatching(target) {
  if (watched.has(target)) return false;
  watched.add(target);
  return true;
}

/**
 * A pool removes its listener when it lends a client, and the borrower adds one only after an await. An error in between would end the process.
 * @param {any} client
 */
function surviveErrors(client) {
  if (beginsWatching(client)) client.on("error", () => {});
}

/** Makes a pg.Pool obey bans, and survive the loss of a lent client. Its `query` also calls `connect`. @param {any} pool */
export function watchPool(pool) {
  if (!beginsWatching(pool)) return;
  pool.on?.("acquire", surviveErrors);
  const connect = pool.connect;
  pool.connect = (/** @type {any[]} */ ...values) => {
    if (!Ban.covers(pool)) return connect.apply(pool, values);
    const [callback] = values;
    return typeof callback === "function" ? nextTick(callback, outsideFence(), undefined, () => {}) : Promise.reject(outsideFence());
  };
}
