// Checks that the features of pg, TypeORM and postgres.js work inside the fence.
import assert from "node:assert/strict";
import { once } from "node:events";
import { cpSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { argv, env } from "node:process";
import { FenceError, transact, transactSql, transactTypeOrm } from "../../../../../nodejs/fence.mjs";

const load = createRequire(import.meta.url); // unlike import, this searches NODE_PATH
const holder = { keys: ["seat-12"], token: 1n, remaining: () => 600 };
const lost = { code: "transaction_lost" };
const scriptFile = argv[2];
const observer = new (load("pg").Pool)({ connectionString: env.DATABASE_URL });

/** Removes the rows of sales, and returns their buyers. */
async function takeBuyers() {
  const { rows } = await observer.query("DELETE FROM sales RETURNING buyer");
  return rows.map((/** @type {{buyer: number}} */ row) => row.buyer).sort();
}

async function checkTypeOrm() {
  const { DataSource, EntitySchema } = load("typeorm");
  const columns = { id: { type: "text", primary: true }, buyer: { type: "int", nullable: true } };
  const entities = [new EntitySchema({ name: "seats", columns })];
  const source = await new DataSource({ type: "postgres", url: env.DATABASE_URL, entities, isolationLevel: "REPEATABLE READ" }).initialize();
  const seats = source.getRepository("seats");
  /** @type {number[]} */
  const committed = [];
  source.subscribers.push({
    afterUpdate: (/** @type {any} */ event) => event.manager.query("INSERT INTO sales VALUES ('audit', $1)", [event.queryRunner.data.clerk]),
    afterTransactionCommit: async () => committed.push((await seats.findOneBy({ id: "seat-12" })).buyer),
  });
  /** @param {any} manager */
  const sell = (manager) => manager.withRepository(seats).save({ id: "seat-12", buyer: 1 }, { data: { clerk: 7 } });

  await assert.rejects(transactTypeOrm(source, holder, (manager) => sell(manager).then(() => Promise.reject(new Error("declined")))), /declined/);
  for (const method of ["commitTransaction", "rollbackTransaction", "startTransaction"]) {
    await assert.rejects(transactTypeOrm(source, holder, (manager) => sell(manager).then(() => Object(manager).queryRunner[method]())), lost, method);
  }
  assert.deepEqual([await takeBuyers(), committed], [[], []]);

  await transactTypeOrm(source, holder, sell);
  assert.deepEqual([await takeBuyers(), committed], [[7], [1]]);

  await assert.rejects(transact(source, holder, sell), /transactTypeOrm/);
  await source.destroy();
}

/** Whatever a subscriber does, the call must return if the sale is stored, and throw if it is not. */
async function checkTypeOrmOutcomes() {
  const source = await new (load("typeorm").DataSource)({ type: "postgres", url: env.DATABASE_URL, poolSize: 2 }).initialize();
  const ignore = () => {};
  /** @param {any} manager */
  const insert = (manager) => manager.query("INSERT INTO sales VALUES ('a', 1)");
  const decline = () => Promise.reject(new Error("declined"));
  /** @param {any} event */
  const failQuietly = (event) => event.manager.query("SELECT 1/0").catch(ignore);
  /** @param {object} subscriber @param {(manager: any) => Promise<unknown>} [work] */
  function sellWith(subscriber, work = insert) {
    source.subscribers.splice(0, Infinity, subscriber);
    return transactTypeOrm(source, holder, work);
  }

  let commits = 0;
  const afterTransactionCommit = () => commits++;
  /** @param {any} event */
  const failLate = (event) => void setImmediate(failQuietly, event); // while the fence's last check is under way
  await assert.rejects(sellWith({ beforeTransactionCommit: failQuietly, afterTransactionCommit }), lost);
  await assert.rejects(sellWith({ beforeTransactionCommit: failLate, afterTransactionCommit }, insertBehindSleep), lost);
  await assert.rejects(sellWith({ beforeTransactionCommit: (/** @type {any} */ event) => event.manager.query("ROLLBACK") }), lost);
  await assert.rejects(sellWith({ beforeTransactionCommit: () => insert(source) }), { code: "outside_fence" });
  assert.deepEqual([await takeBuyers(), commits], [[], 0]);

  await assert.rejects(sellWith({ beforeTransactionRollback: decline }, (manager) => insert(manager).then(decline)), /declined/);
  await insert(source);
  assert.deepEqual(await takeBuyers(), [1], "the pool's connection must not be in a transaction");

  await sellWith({ beforeTransactionCommit: (/** @type {any} */ event) => insert(event.manager), afterTransactionCommit: decline });
  assert.deepEqual(await takeBuyers(), [1, 1]);

  source.subscribers.pop();
  await source.transaction(async (/** @type {any} */ outer) => {
    await assert.rejects(transactTypeOrm(source, holder, () => insert(outer)), { code: "outside_fence" });
    await insert(outer);
  });
  assert.deepEqual(await takeBuyers(), [1]);
  await source.destroy();

  /** Delays the fence's next statement. @param {any} manager */
  async function insertBehindSleep(manager) {
    await insert(manager);
    const client = await manager.queryRunner.connect();
    client.query("SELECT pg_sleep(0.05)").catch(ignore);
  }
}

/**
 * The pool passes a connection to a waiting fence, and the same read of the socket ends that connection. That must not end the process.
 * @param {any} pool a pool of one connection @param {(work: () => Promise<never>) => Promise<unknown>} fence
 */
async function checkLossAtHandover(pool, fence) {
  const client = await pool.connect();
  const sale = fence(() => Promise.reject(new Error("declined")));
  client.query("SET idle_session_timeout = 1", () => client.release());
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200); // the reply and the error arrive meanwhile
  await assert.rejects(sale);
}

async function checkHandovers() {
  const pool = new (load("pg").Pool)({ connectionString: env.DATABASE_URL, max: 1 });
  pool.on("error", () => {});
  await checkLossAtHandover(pool, (work) => transact(pool, holder, work));
  await pool.end();

  const source = await new (load("typeorm").DataSource)({ type: "postgres", url: env.DATABASE_URL, poolSize: 1 }).initialize();
  await checkLossAtHandover(source.driver.master, (work) => transactTypeOrm(source, holder, work));
  await source.destroy();
}

/** @param {string} name */
async function checkPostgresJs(name) {
  const imported = load(name);
  const sql = (imported.default ?? imported)(env.DATABASE_URL, { max: 2 });
  /** @param {(tx: any) => any} work */
  const fence = (work) => transactSql(sql, holder, work);

  writeFileSync(scriptFile, "INSERT INTO sales VALUES ('a', 1)");
  const read = await fence(async (tx) => {
    await tx.file(scriptFile);
    await tx`INSERT INTO ${sql("sales")} VALUES ('a', ${sql`1 + ${1}`})`; // a fragment is no query of the pool
    await tx.savepoint`INSERT INTO sales VALUES ('a', 3)`;
    await tx.savepoint("named", (/** @type {any} */ nested) => [nested`INSERT INTO sales VALUES ('a', 4)`]);
    await assert.rejects(sql.reserve(), { code: "outside_fence" });
    const buyers = [];
    for await (const [row] of tx`SELECT buyer FROM sales ORDER BY 1`.cursor()) buyers.push(row.buyer);
    return buyers;
  });
  assert.deepEqual([read, await takeBuyers()], [[1, 2, 3, 4], [1, 2, 3, 4]]);

  await fence((tx) => [tx`INSERT INTO sales VALUES ('a', 1)`, tx`INSERT INTO sales VALUES ('a', 2)`]);
  assert.deepEqual(await takeBuyers(), [1, 2]);

  writeFileSync(scriptFile, "ROLLBACK; INSERT INTO sales VALUES ('a', 1)");
  await assert.rejects(fence((tx) => tx.file(scriptFile)), lost);
  await assert.rejects(fence((tx) => [tx`ROLLBACK`, tx`INSERT INTO sales VALUES ('a', 1)`]), lost);
  assert.deepEqual(await takeBuyers(), []);

  await checkFragments(fence);
  await assert.rejects(transact(sql, holder, async () => {}), /transactSql/);
  await sql.end();
}

/** @param {(work: (tx: any) => any) => Promise<unknown>} fence of postgres.js */
async function checkFragments(fence) {
  /** @type {((tx: any) => Promise<unknown>)[]} */
  const endings = [
    (tx) => tx`${tx`ROLLBACK`}`,
    (tx) => tx`ROLL${tx`${tx`BACK`}`}`,
    (tx) => tx`${[tx`ROLLBACK`, tx`WORK`]}`,
    (tx) => tx`${tx.unsafe("ABORT")}`,
    (tx) => tx`SELECT ${tx({ one: tx`1; ROLLBACK; SELECT 1` })}`.simple(),
    (tx) => (tx``.join ? tx`;`.join([tx`SELECT 1`, tx`ROLLBACK`]).simple() : tx`ROLLBACK`),
  ];
  for (const end of endings) {
    const escape = async (/** @type {any} */ tx) => {
      await end(tx).catch(() => {});
      await tx`INSERT INTO sales VALUES ('a', 1)`;
    };
    await assert.rejects(fence(escape), lost, String(end));
    assert.deepEqual(await takeBuyers(), [], String(end));
  }

  await fence(async (tx) => {
    await tx`SAVEPOINT mark`;
    await tx`INSERT INTO sales VALUES ('a', 1)`;
    await tx`ROLLBACK ${tx`TO mark`}`;
    await tx`INSERT INTO sales SELECT 'a', 2 ${tx`WHERE ${"; ROLLBACK"} <> CASE WHEN true THEN '' ${tx`END`}`}`;
  });
  assert.deepEqual(await takeBuyers(), [2]);
  await assert.rejects(fence((tx) => tx`SELECT ${undefined}`), { code: "UNDEFINED_VALUE" });
}

/** A query whose reading depends on a setting waits for the session's answer. */
async function checkDelayedQueries() {
  const pg = load("pg");
  const pool = new pg.Pool({ connectionString: env.DATABASE_URL, max: 1 });
  const insert = "INSERT INTO sales SELECT left('a\\', 1), 1 WHERE '; END' <> ''";
  await transact(pool, holder, async (/** @type {any} */ client) => {
    await new Promise((done) => client.query(insert, done));
    await once(client.query(new pg.Query(insert)), "end");
    client.query(insert);
  });
  assert.deepEqual(await takeBuyers(), [1, 1, 1]);

  const ending = new pg.Query("SELECT '\\'; ROLLBACK; SELECT ''");
  await assert.rejects(transact(pool, holder, (/** @type {any} */ client) => once(client.query(ending), "end")), lost);
  await pool.end();
}

async function checkFailingListener() {
  const pool = new (load("pg").Pool)({ connectionString: env.DATABASE_URL });
  /** @type {any} */
  let connection;
  pool.once("release", (/** @type {unknown} */ _, /** @type {unknown} */ client) => {
    connection = client;
    throw new Error("the listener's own error");
  });
  await transact(pool, holder, (client) => client.query("INSERT INTO sales VALUES ('a', 1)"));
  assert.deepEqual(await takeBuyers(), [1]);
  await connection.end();
}

/** A bundler can load the package twice. */
async function checkSecondCopy() {
  const folder = join(dirname(scriptFile), "copy");
  cpSync(new URL("../../../../../nodejs", import.meta.url), folder, { recursive: true });
  const copy = await import(join(folder, "fence.mjs"));
  const pool = new (load("pg").Pool)({ connectionString: env.DATABASE_URL });
  const isOfBoth = (/** @type {unknown} */ error) => error instanceof copy.FenceError && error instanceof FenceError;
  await transact(pool, holder, () => assert.rejects(copy.transact(pool, { ...holder, keys: ["other"] }, assert.fail), isOfBoth));
  await copy.transact(pool, holder, async (/** @type {any} */ client) => {
    await assert.rejects(pool.query("SELECT 1"), isOfBoth);
    await client.query("INSERT INTO sales VALUES ('a', 1)");
  });
  assert.deepEqual([await takeBuyers(), new Error() instanceof FenceError], [[1], false]);
  await pool.end();
}

async function checkFenceOnLentConnection() {
  const pool = new (load("pg").Pool)({ connectionString: env.DATABASE_URL });
  await transact(pool, holder, async (client, lent) => {
    for (const inner of [client, lent]) {
      await assert.rejects(transact(Object(inner), holder, async () => {}), { code: "outside_fence", message: /pass all holders to one call/ });
    }
    await client.query("INSERT INTO sales VALUES ('a', 1)");
  });
  assert.deepEqual(await takeBuyers(), [1]);
  await pool.end();
}

await checkDelayedQueries();
await checkFenceOnLentConnection();
await checkFailingListener();
await checkSecondCopy();
await checkTypeOrm();
await checkTypeOrmOutcomes();
await checkHandovers();
await checkPostgresJs("postgres");
await checkPostgresJs("postgres4");
await observer.end();
console.log("ok");
