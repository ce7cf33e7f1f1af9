// Confines fenced work to one transaction on a client of the package pg.
import { nextTick } from "node:process";
import { Endings } from "./endings.mjs";
import { allowCommit, guard, isEarlyCommit, transactionLost } from "./guard.mjs";

/** @import { Client } from "../../fence.mjs" */
/** @import { Group } from "./group.mjs" */

const begins = /^\s*(?:begin|start\s+transaction)(?:\s+(?:work|transaction))?\b(?<options>[^;]*);?\s*$/i;
const commits = /^\s*(?:commit|end)(?:\s+(?:work|transaction))?\s*;?\s*$/i;
const rollsBack = /^\s*(?:rollback|abort)(?:\s+(?:work|transaction))?\s*;?\s*$/i;

/**
 * Fences the client's open transaction, and calls `work`. If it returns, the caller may commit.
 * @template {Client} C @template T
 * @param {C} client @param {Group} group @param {(view: C) => Promise<T>} work
 */
export async function runFenced(client, group, work) {
  /** @type {import("./guard.mjs").Send} */
  const send = async (text, values) => (await client.query(text, values)).rowCount;
  await guard(send, group);
  const result = await lend(client, send, work);
  await allowCommit(send);
  return result;
}

/**
 * Calls `work` with a view of the client that cannot leave the fenced transaction. After a library's COMMIT or ROLLBACK, or once the
 * pool has the client again, later writes would commit without the fence.
 * @template {Client} C @template T
 * @param {C} client
 * @param {import("./guard.mjs").Send} send
 * @param {(view: C) => Promise<T>} work
 * @returns {Promise<T>}
 */
async function lend(client, send, work) {
  const endings = new Endings();
  let ended = false;
  let nested = false;

  /** Returns the statement to send in place of `text`. @param {string} text @param {boolean} ends whether it ends a transaction */
  function translate(text, ends) {
    if (ended) throw transactionLost();
    const begin = begins.exec(text);
    if (begin) {
      if (begin.groups?.options.trim()) throw new TypeError("a transaction inside the fence cannot have options");
      // The rollback of one savepoint would also undo the writes of a concurrent one.
      if (nested) throw new TypeError("transactions inside the fence must run one after another");
      nested = true;
      return "SAVEPOINT ticketing_nested";
    }
    if (nested && (commits.test(text) || rollsBack.test(text))) {
      nested = false;
      return commits.test(text) ? "RELEASE SAVEPOINT ticketing_nested" : "ROLLBACK TO SAVEPOINT ticketing_nested";
    }
    if (ends) {
      ended = true;
      throw transactionLost();
    }
    return text;
  }

  /** Takes every form of pg's `query`: a text, an object or a cursor, with or without a callback. @param {any} request @param {any[]} rest */
  function query(request, ...rest) {
    const text = typeof request === "string" ? request : (request?.text ?? "");
    const verdict = ended || endings.judge([text], send);
    if (typeof verdict === "boolean") return forward(request, rest, text, verdict);
    const result = verdict.then((ends) => forward(request, rest, text, ends));
    if (!request?.submit) return result;
    result.catch((error) => request.handleError(error, connection));
    return request;
  }

  /** @param {any} request @param {any[]} rest @param {string} text @param {boolean} ends @returns {unknown} */
  function forward(request, rest, text, ends) {
    let translated;
    try {
      translated = translate(text, ends);
    } catch (error) {
      const callback = [...rest, request?.callback].find((argument) => typeof argument === "function");
      if (callback) return nextTick(callback, error);
      if (request?.submit) throw error;
      return Promise.reject(error);
    }
    if (translated === text) return client.query(request, ...rest);
    return client.query(typeof request === "string" ? translated : { ...request, text: translated, name: undefined }, ...rest);
  }

  // A prepared statement or a stream can end the transaction without showing its text. Closing the connection before pg sees the
  // report also stops the queries that it has queued.
  const { connection } = /** @type {any} */ (client);
  /** @param {{status: string}} report */
  function closeIfIdle({ status }) {
    if (status !== "I") return;
    ended = true;
    connection.stream.destroy();
  }
  connection?.prependListener?.("readyForQuery", closeIfIdle);

  // Each library has its own error for a lost connection, and its caller could not tell that nothing was committed.
  const noteLoss = () => {
    ended = true;
  };
  client.on("error", noteLoss);

  try {
    const result = await work(viewOf(client, query));
    while (endings.pending) await endings.pending;
    // A library's transaction that is still open has made only a part of its writes.
    if (ended || nested) throw transactionLost();
    return result;
  } catch (error) {
    throw ended || isEarlyCommit(error) ? transactionLost(error) : error;
  } finally {
    ended = true;
    client.off("error", noteLoss);
    connection?.off?.("readyForQuery", closeIfIdle);
  }
}

/** A listener of the pool's event "release" may throw, which must not replace the transaction's outcome. @param {() => unknown} release */
export async function releaseQuietly(release) {
  try {
    await release();
  } catch (error) {
    console.warn("the fenced transaction has ended, but the release of its connection has failed:", error);
  }
}

/**
 * Methods and accessors run on the client itself, because a proxy lacks its private fields.
 * @template {Client} C @param {C} client @param {Function} query @returns {C}
 */
function viewOf(client, query) {
  return new Proxy(client, {
    get(target, name) {
      if (name === "query") return query;
      if (name === "release") return () => {};
      const value = Reflect.get(target, name);
      const isMethod = typeof value === "function" && name !== "constructor" && !Object.hasOwn(target, name);
      return isMethod ? value.bind(target) : value;
    },
    set: (target, name, value) => Reflect.set(target, name, value),
  });
}

/**
 * Returns a pool whose only connection is the view. It inherits from `pool`, because Prisma takes anything but a pg.Pool for settings.
 * @template {object} P @param {P} pool @param {Client} view @returns {P}
 */
export function poolOf(pool, view) {
  const lent = Object.create(pool);
  lent.query = view.query;
  lent.connect = (/** @type {Function | undefined} */ callback) => (callback ? nextTick(callback, undefined, view, view.release) : Promise.resolve(view));
  lent.end = async (/** @type {Function | undefined} */ callback) => callback?.();
  // Each sale's listeners would otherwise stay on the real pool.
  for (const name of ["on", "addListener", "prependListener", "off", "removeListener", "removeAllListeners"]) {
    lent[name] = () => lent;
  }
  return lent;
}
