// The fence for PostgreSQL: with pg and the libraries on top of it, with TypeORM, and with postgres.js. README.md is the manual.
import { FenceError } from "./lib/errors.mjs";
import { Ban, watchPool } from "./lib/fence/ban.mjs";
import { Group } from "./lib/fence/group.mjs";
import { poolOf, releaseQuietly, runFenced } from "./lib/fence/pg.mjs";
import { runInPostgresJs } from "./lib/fence/postgres-js.mjs";
import { runInTypeOrm } from "./lib/fence/typeorm.mjs";

export { FenceError };

/**
 * The parts of pg's client that the fence uses.
 * @typedef {object} Client
 * @property {(text: string, values?: unknown[]) => Promise<{rowCount: number | null}>} query
 * @property {(event: "error", listener: () => void) => unknown} on
 * @property {(event: "error", listener: () => void) => unknown} off
 * @property {(destroy?: boolean) => void} release
 */

/**
 * The parts of a holder that the fence uses.
 * @typedef {object} Holder
 * @property {readonly string[]} keys
 * @property {bigint} token
 * @property {() => number} remaining
 * @property {(committed: boolean) => void} [markFenced]
 */

/**
 * The second form is that of pg's callback. Without it, TypeScript would not infer the client's type from a pg.Pool.
 * @template C
 * @typedef {{connect(): Promise<C>; connect(callback: never): void}} Pool
 */

/**
 * Begins a transaction, fences it, calls `work` and commits. It rolls back after any error.
 *
 * The client that `work` receives stays in that transaction: a transaction that a library begins on it becomes a savepoint, its
 * `release` does nothing, and it rejects queries once `work` has ended. `lent` is a pool that has only this client.
 * While `work` runs, `pool` rejects its queries and any further `transact` with the code "outside_fence".
 *
 * `holder` may be an array, such as the carts of a group. The keys of all of them are locked in one order, and each must pass.
 * @template {Client} C @template T @template {object} [P=object]
 * @param {Pool<C> & P} pool
 * @param {Holder | readonly Holder[]} holder
 * @param {(client: C, lent: P) => Promise<T>} work
 * @returns {Promise<T>}
 */
export async function transact(pool, holder, work) {
  const group = new Group(holder);
  if (typeof pool?.connect !== "function" || "createQueryRunner" in pool) {
    throw new TypeError(
      "the fence needs a pg.Pool: call transact(pool, holder, (client, lent) => ...), and give client or lent to your library; " +
        "for postgres.js, call transactSql, and for TypeORM, transactTypeOrm",
    );
  }
  watchPool(pool);
  const ban = new Ban([pool]);
  const client = await pool.connect();
  // The idle limit ends the connection with an error event. Without a listener, that would end the process.
  const ignore = () => {};
  client.on("error", ignore);
  let broken = false;
  try {
    await client.query("BEGIN");
    const result = await runFenced(client, group, (view) => {
      const lent = poolOf(pool, view);
      ban.pools.push(view, lent); // they take queries, but no further fence
      return ban.during(() => work(view, lent));
    });
    await client.query("COMMIT");
    group.markCommitted();
    return result;
  } catch (error) {
    await client.query("ROLLBACK").catch(() => {
      broken = true;
    });
    throw error;
  } finally {
    if (!broken) client.off("error", ignore);
    await releaseQuietly(() => client.release(broken));
  }
}

/**
 * Does what `transact` does, in a transaction of TypeORM. While `work` runs, `dataSource` and its repositories reject its queries.
 * @template M @template T
 * @param {{driver: object, createQueryRunner(): {manager: M}}} dataSource an initialized DataSource of the type "postgres"
 * @param {Holder | readonly Holder[]} holder
 * @param {(manager: M) => Promise<T>} work
 * @returns {Promise<T>}
 */
export async function transactTypeOrm(dataSource, holder, work) {
  const group = new Group(holder);
  const source = Object(dataSource);
  if (source.options?.type !== "postgres" || !source.driver?.master) {
    throw new TypeError('transactTypeOrm needs an initialized DataSource of the type "postgres"');
  }
  return runInTypeOrm(source, group, work);
}

/**
 * Does what `transact` does, with postgres.js. While `work` runs, `sql` rejects its queries.
 * The second form of `begin` lets TypeScript infer the type of `tx`.
 * @template S @template T
 * @param {{begin(work: (tx: S) => any): unknown; begin(options: never, work: never): unknown}} sql
 * @param {Holder | readonly Holder[]} holder
 * @param {(tx: S) => Promise<T>} work
 * @returns {Promise<T>}
 */
export async function transactSql(sql, holder, work) {
  const group = new Group(holder);
  if (typeof Object(sql).reserve !== "function") {
    throw new TypeError("transactSql needs the function that postgres() returns, and not a transaction or a library's object");
  }
  const result = await runInPostgresJs(sql, group, work);
  group.markCommitted();
  return result;
}
