// Tries to write outside the fence with the library that its argument names, and checks what stays stored.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { argv, env } from "node:process";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";
import { libraries } from "./libraries.mjs";

/** @import { Session } from "./libraries.mjs" */

const pg = createRequire(import.meta.url)("pg"); // unlike import, this searches NODE_PATH
const library = await libraries[argv[2]](2);
const secondLibrary = await libraries[argv[2]](1);
const secondPool = new pg.Pool({ connectionString: env.DATABASE_URL });
const ignore = () => {};
const lost = { code: "transaction_lost" };

/** @type {boolean[]} */
let marks = [];
const holder = { keys: ["seat-12"], token: 1799136000000001n, remaining: () => 600, markFenced: (/** @type {boolean} */ mark) => marks.push(mark) };

/** @param {(db: Session) => Promise<unknown>} work */
function fence(work) {
  return library.fence(holder, work);
}

/** @param {bigint} token @param {string[]} keys */
function cart(token, ...keys) {
  return { ...holder, keys, token };
}

/** Returns the stored tokens of the keys that begin with a letter, in the keys' order. @param {string} letter */
async function tokensOf(letter) {
  const { rows } = await secondPool.query("SELECT token FROM ticketing_fence WHERE name LIKE $1 ORDER BY name", [`${letter}%`]);
  return rows.map((/** @type {{token: string}} */ row) => row.token);
}

/** Returns once that many transactions wait for a lock. @param {number} count */
async function untilWaiting(count) {
  const waiters = "SELECT FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'";
  while ((await secondPool.query(waiters)).rowCount < count) await sleep(10);
}

/** Libraries wrap the error in different ways. @param {unknown} error */
function isRefusal(error) {
  assert.match(inspect(error, { depth: 5 }), /fenced work cannot use its pool/);
  return true;
}

/** Each check returns the buyers whose rows must be stored. @type {Record<string, () => Promise<number[]>>} */
const checks = {
  async "a commit marks the holder"() {
    const result = await fence(async (db) => {
      await db.order("a", 1);
      assert.deepEqual(marks, [false]);
      return ["sold"];
    });
    assert.deepEqual([result, marks], [["sold"], [false, true]]);
    return [1];
  },

  async "a failure clears the mark"() {
    const declined = new Error("declined");
    const decline = (/** @type {Session} */ db) => db.order("a", 1).then(() => Promise.reject(declined));
    await assert.rejects(fence(decline), (error) => error === declined);
    await assert.rejects(library.fence({ ...holder, token: 1n }, decline), { code: "stale" });
    await assert.rejects(library.fence({ ...holder, remaining: () => 0 }, decline), { code: "expired" });
    assert.deepEqual(marks, [false, false, false]);
    return [];
  },

  async "a failed commit sets no mark"() {
    await secondPool.query("ALTER TABLE sales ADD CONSTRAINT once UNIQUE (seat) DEFERRABLE INITIALLY DEFERRED");
    await assert.rejects(fence((db) => db.order("a", 1).then(() => db.order("a", 2))), /once/);
    await secondPool.query("ALTER TABLE sales DROP CONSTRAINT once");
    assert.deepEqual(marks, [false]);
    return [];
  },

  async "the pool rejects running work"() {
    await fence(async (db) => {
      await assert.rejects(library.usual.order("a", 1), isRefusal);
      await assert.rejects(library.usual.transaction((nested) => nested.order("a", 2)), isRefusal);
      await db.transaction(() => assert.rejects(library.usual.order("a", 3), isRefusal));
      await db.order("a", 4);
    });
    return [4];
  },

  async "a second pool keeps its rows"() {
    const audit = () => secondPool.query("INSERT INTO sales VALUES ('a', 1)").then(() => Promise.reject(new Error("declined")));
    await assert.rejects(fence(audit), /declined/);
    return [1];
  },

  async "a task that outlives the work may use the pool"() {
    /** @type {Promise<unknown> | undefined} */
    let task;
    await fence(async () => {
      task = nextTurn().then(() => library.usual.order("a", 1));
    });
    await task;
    return [1];
  },

  async "a task that outlives the work cannot use the connection"() {
    /** @type {Promise<unknown> | undefined} */
    let task;
    const kept = await fence(async (db) => {
      task = assert.rejects(nextTurn().then(() => db.order("a", 1)));
      return db;
    });
    await task;
    await assert.rejects(Object(kept).order("a", 2));
    return [];
  },

  async "a nested fence is refused"() {
    const outer = fence(async (db) => {
      await db.order("a", 1);
      await library.fence({ ...holder, keys: ["other"] }, (inner) => inner.order("a", 2));
    });
    await assert.rejects(outer, { code: "outside_fence", message: /pass all holders to one call/ });
    return [];
  },

  async "a fence on a second pool has its own transaction"() {
    const outer = fence(async (db) => {
      await db.order("a", 1);
      await secondLibrary.fence({ ...holder, keys: ["other"] }, async (inner) => {
        await assert.rejects(library.usual.order("a", 2), isRefusal);
        await inner.order("a", 3);
      });
      await assert.rejects(library.usual.order("a", 4), isRefusal);
      throw new Error("declined");
    });
    await assert.rejects(outer, /declined/);
    return [3];
  },

  async "a group stores each token, and marks each holder"() {
    await library.fence([cart(5n, "g3", "g1"), cart(7n, "g2")], async (db) => {
      await db.order("a", 1);
      assert.deepEqual(marks, [false, false]);
    });
    assert.deepEqual([await tokensOf("g"), marks], [["5", "7", "5"], [false, false, true, true]]);
    return [1];
  },

  async "one bad cart fails its group"() {
    await library.fence(cart(5n, "h2"), async () => {});
    marks = [];
    const sell = (/** @type {any} */ middle) => library.fence([cart(8n, "h1"), middle, cart(9n, "h3")], (db) => db.order("a", 1));
    await assert.rejects(sell(cart(4n, "h2")), { code: "stale" });
    await assert.rejects(sell(cart(7n, "h1")), { code: "stale" });
    await assert.rejects(sell(cart(10n, "h1")), { code: "stale" });
    await assert.rejects(sell({ ...cart(6n, "h2"), remaining: () => 0 }), { code: "expired" });
    await assert.rejects(sell(cart(6n)), /a holder needs keys/);
    await assert.rejects(sell(undefined), /a holder needs keys/);
    await assert.rejects(library.fence([], (db) => db.order("a", 1)), /needs a holder/);
    assert.deepEqual([await tokensOf("h"), marks.includes(true)], [["5"], false]);
    return [];
  },

  async "the shortest lease limits a group's idle time"() {
    const group = [cart(1n, "i1"), { ...cart(2n, "i2"), remaining: () => 300 }, cart(3n, "i3")];
    const rows = await library.fence(group, (db) => db.query("SELECT current_setting('idle_in_transaction_session_timeout') AS idle"));
    assert.equal(Object(rows)[0].idle, "5min");
    return [];
  },

  // If each group locked its carts one by one, the first would take j3 and the second j1, and they would deadlock.
  async "overlapping groups do not deadlock"() {
    const blocker = await secondPool.connect();
    await blocker.query("BEGIN; INSERT INTO ticketing_fence VALUES ('j2', 1), ('j4', 1)");
    const earlier = library.fence([cart(2n, "j3", "j4"), cart(3n, "j1")], (db) => db.order("a", 1));
    await untilWaiting(1);
    const later = library.fence([cart(4n, "j1", "j2"), cart(5n, "j3")], (db) => db.order("a", 2));
    await untilWaiting(2);
    await blocker.query("COMMIT");
    blocker.release();
    await Promise.all([earlier, later]);
    assert.deepEqual(await tokensOf("j"), ["4", "4", "5", "2"]);
    return [1, 2];
  },

  async "no statement ends the transaction"() {
    const insert = "INSERT INTO sales VALUES ('a', 1)";
    for (const ending of ["COMMIT", "END", "ROLLBACK", "ROLLBACK AND CHAIN", "CLOSE ALL; COMMIT"]) {
      await assert.rejects(fence((db) => db.query(`${insert}; ${ending}; ${insert}`)), lost, ending);
      const caught = fence(async (db) => {
        await db.order("a", 2);
        await db.query(ending).catch(ignore);
        await db.order("a", 3).catch(ignore);
      });
      await assert.rejects(caught, lost, ending);
    }
    return [];
  },

  async "no backslash hides an ending"() {
    const insert = "INSERT INTO sales VALUES ('a', 1)";
    for (const [setting, literal] of [["off", "'it\\'s'"], ["on", "'C:\\'"]]) {
      const escape = async (/** @type {Session} */ db) => {
        await Promise.all([db.query(`SET LOCAL standard_conforming_strings = ${setting}`), db.query(`SELECT ${literal}; ROLLBACK; ${insert}`)]);
      };
      await assert.rejects(fence(escape), lost, setting);
    }
    return [];
  },

  async "a backslash makes no ending"() {
    await fence(async (db) => {
      await db.query("INSERT INTO sales SELECT left('a\\', 1), 1 WHERE '; END' <> ''");
      await db.query("SET LOCAL standard_conforming_strings = off");
      const first = db.query("INSERT INTO sales VALUES (left('it\\'s late; end of sale', 1), 2)");
      await Promise.all([first, db.query("INSERT INTO sales SELECT 'a', max(buyer) + 1 FROM sales")]);
    });
    return [1, 2, 3];
  },

  async "a caught failure commits nothing"() {
    await assert.rejects(fence((db) => db.order("a", 1).then(() => db.query("SELECT 1 / 0").catch(ignore))), lost);
    return [];
  },

  async "a narrow column is named"() {
    await secondPool.query("DELETE FROM ticketing_fence; ALTER TABLE ticketing_fence ALTER token TYPE integer");
    await assert.rejects(fence((db) => db.order("a", 1)), { code: "token_column", message: /bigint/ });
    await secondPool.query("ALTER TABLE ticketing_fence ALTER token TYPE bigint");
    return [];
  },
};

for (const [name, check] of Object.entries(checks)) {
  marks = [];
  const want = await check().catch((cause) => Promise.reject(new Error(name, { cause })));
  const { rows } = await secondPool.query("DELETE FROM sales RETURNING buyer");
  assert.deepEqual(rows.map((/** @type {{buyer: number}} */ row) => row.buyer), want, name);
}
await Promise.all([library.end(), secondLibrary.end(), secondPool.end()]);
console.log("ok");
