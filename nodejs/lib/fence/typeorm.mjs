// Confines fenced work to one transaction of TypeORM. Its statements go through TypeORM, so that loggers and subscribers see them.
import { Ban, beginsWatching, outsideFence, watchPool } from "./ban.mjs";
import { transactionLost } from "./guard.mjs";
import { releaseQuietly, runFenced } from "./pg.mjs";

/** @import { Client } from "../../fence.mjs" */
/** @import { Group } from "./group.mjs" */

/**
 * Runs `work` in a fenced transaction, and commits.
 * @template T @param {any} source a DataSource @param {Group} group @param {(manager: any) => Promise<T>} work @returns {Promise<T>}
 */
export async function runInTypeOrm(source, group, work) {
  const pools = [source.driver.master, ...source.driver.slaves];
  pools.forEach(watchPool);
  const ban = new Ban(pools);
  const runner = source.createQueryRunner("master");
  beginsWatching(runner); // no fence may ban this runner, because the work's subscribers use it

  /** @param {Client} view */
  async function confined(view) {
    watchConnectedRunners(source.driver);
    const copy = copyOf(runner, view);
    copy.manager = source.createEntityManager(copy);
    const result = await work(copy.manager);
    // These subscribers can still write, or make the transaction fail, so they run before the fence's last check.
    await runner.broadcaster.broadcast("BeforeTransactionCommit");
    // A nested transaction that is still open has made only a part of its writes.
    if (copy.transactionDepth !== 1 || runner.transactionDepth !== 1) throw transactionLost();
    return result;
  }

  const client = await runner.connect();
  try {
    await runner.startTransaction();
    const result = await runFenced(client, group, (view) => ban.during(() => confined(view)));
    await commit(runner, client, group);
    return result;
  } catch (error) {
    await rollBack(runner, client);
    throw error;
  } finally {
    await releaseQuietly(() => runner.release());
  }
}

/** Makes the query runners that already have a connection obey bans, such as that of an outer transaction. @param {any} driver */
function watchConnectedRunners(driver) {
  for (const runner of driver.connectedQueryRunners) {
    if (!beginsWatching(runner)) continue;
    const connect = runner.connect;
    runner.connect = () => (Ban.covers(driver.master) ? Promise.reject(outsideFence()) : connect.call(runner));
  }
}

/**
 * Does the part of TypeORM's `commitTransaction` that follows its first event. It throws only if the database has not confirmed the commit.
 * @param {any} runner @param {any} client @param {Group} group
 */
async function commit(runner, client, group) {
  let outcome = "";
  /** @param {string} text */
  async function query(text) {
    const result = await client.query(text);
    outcome = result.command;
    if (outcome === "COMMIT") group.markCommitted(); // before any subscriber runs
    return result;
  }

  try {
    await copyOf(runner, { query }).query("COMMIT");
    // PostgreSQL answers the COMMIT of a failed transaction with ROLLBACK. A subscriber's query that nobody awaits can cause that.
    if (outcome !== "COMMIT") throw transactionLost();
    runner.isTransactionActive = false;
    runner.transactionDepth = 0;
    await runner.broadcaster.broadcast("AfterTransactionCommit");
  } catch (error) {
    if (outcome !== "COMMIT") throw error;
    console.warn("the fenced transaction has committed, but a subscriber has failed:", error);
  }
}

/** @param {any} runner @param {Client} client */
async function rollBack(runner, client) {
  const ignore = () => {};
  await runner.rollbackTransaction().catch(ignore);
  // If a subscriber has thrown, or has left a nested transaction open, the pool would get the connection with its transaction.
  if (runner.isTransactionActive && !runner.isReleased) await client.query("ROLLBACK").catch(ignore);
}

/** Returns a query runner that has only the view. The original keeps the real client. @param {any} runner @param {Pick<Client, "query">} view */
function copyOf(runner, view) {
  const copy = Object.create(runner);
  copy.connect = async () => view;
  copy.release = async () => {};
  // Events name the original, so subscribers look there for the data of a save.
  return Object.defineProperty(copy, "data", {
    get: () => runner.data,
    set(data) {
      runner.data = data;
    },
  });
}
