// Tests examples/recipes/checkout.ts on a real node. Its argument is the compiled recipe.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { createRequire } from "node:module";
import { argv, env } from "node:process";
import { lookup } from "../../../../../nodejs/hold.mjs";
import { start } from "../../../../../nodejs/testing.mjs";

const { Checkout } = await import(argv[2]);
const pg = createRequire(import.meta.url)("pg"); // unlike import, this searches NODE_PATH
const pool = new pg.Pool({ connectionString: env.DATABASE_URL });
const server = await start();
env.TICKETING_URL = server.url;
const BACK = "/order";

/** The state of each payment, whose ID is also its URL. @type {Map<string, "open" | "debit" | "paid" | "canceled" | "unreachable">} */
const payments = new Map();
let duringStart = async () => {};
const provider = {
  async start() {
    const payment = randomUUID();
    payments.set(payment, "open");
    await duringStart();
    return { payment, url: payment };
  },
  /** @param {string} payment @param {boolean} cancel */
  async outcome(payment, cancel) {
    if (cancel && payments.get(payment) === "open") payments.set(payment, "canceled");
    const state = payments.get(payment);
    if (state === "unreachable") throw new Error("no answer");
    return state === "paid" || state === "canceled" ? state === "paid" : null;
  },
};
const shop = new Checkout(pool, provider);

/** Returns the first column of each row. @param {string} text */
async function column(text) {
  const { rows } = await pool.query({ text: `${text} ORDER BY 1`, rowMode: "array" });
  return rows.flat();
}

/** @template T @param {number} count @param {(number: number) => Promise<T>} call */
function together(count, call) {
  return Promise.all(Array.from({ length: count }, (_, number) => call(number)));
}

/** Places an order, and opens its payment. @param {string} buyer @param {string} seat */
async function order(buyer, seat) {
  const { id } = await shop.take(randomUUID(), buyer, [seat]);
  return { id, payment: await shop.pay(id, buyer, BACK) };
}

async function passTheDeadline() {
  await pool.query("UPDATE orders SET expires = now() - interval '1 second'");
  await shop.settleOverdue();
}

/** @type {Record<string, () => Promise<void>>} */
const checks = {
  async "a buyer returns to the first selection"() {
    await shop.reserve("ann", ["A"]);
    await shop.reserve("ann", ["B"]);
    await shop.reserve("bob", ["A"]);
    await assert.rejects(shop.reserve("ann", ["A"]), { code: "unavailable" });
    await shop.reserve("bob", []);
    assert.deepEqual((await shop.reserve("ann", ["A"])).keys, ["A"]);
  },

  async "a double click stores one order, and shows one payment"() {
    const id = randomUUID();
    const orders = await together(6, () => shop.take(id, "ann", ["B", "A"]));
    assert.deepEqual(orders.map((placed) => [placed.id, placed.cents]), Array(6).fill([id, 3000]));
    const pages = await together(6, () => shop.pay(id, "ann", BACK));
    assert.deepEqual([...new Set(pages)], await column("SELECT payment_url FROM orders"));
    assert.deepEqual(await column("SELECT seat FROM tickets"), ["A", "B"]);
    assert.deepEqual(await lookup(["A", "B"]), { A: "free", B: "free" });
  },

  async "two tabs lead to one order"() {
    await together(2, (tab) => shop.take(randomUUID(), "ann", [["A", "B"][tab]]));
    const [id, ...others] = await column("SELECT id FROM orders");
    assert.deepEqual([others, await column("SELECT order_id FROM tickets")], [[], [id]]);
    assert.equal((await shop.take(randomUUID(), "ann", ["C"])).id, id);
  },

  async "an outdated tab leaves the cart alone"() {
    const outdated = String((await shop.reserve("ann", ["A"], "")).token);
    await shop.reserve("ann", ["C", "B"], outdated);
    const other = { code: "other_cart", message: /B, C/ };
    for (const shownCart of [outdated, ""]) {
      await assert.rejects(shop.reserve("ann", ["A"], shownCart), other);
      await assert.rejects(shop.reserve("ann", [], shownCart), other);
      await assert.rejects(shop.take(randomUUID(), "ann", ["A"], { shownCart }), other);
    }
    assert.deepEqual(await lookup(["A", "B", "C"]), { A: "free", B: "held", C: "held" });

    await shop.reserve("ann", ["C", "B"], outdated); // a resent form
    await shop.reserve("ann", [], String((await shop.cart("ann")).token));
    assert.equal(await shop.cart("ann"), undefined);
  },

  async "copies of the gate's cookie place one order"() {
    const buyers = ["ann", "bob"];
    const outcomes = await together(2, (number) =>
      shop.take(randomUUID(), buyers[number], [["A", "B"][number]], { visit: "V.1" }).catch((/** @type {any} */ error) => error));
    assert.deepEqual(outcomes.map((outcome) => outcome.code ?? outcome.visit).sort(), ["V.1", "ordered"]);
    assert.equal((await column("SELECT seat FROM tickets")).length, 1);
  },

  async "a visit orders again only after a cancellation"() {
    const options = { visit: "V.1" };
    const canceled = await shop.take(randomUUID(), "ann", ["A"], options);
    assert.equal((await shop.check(canceled.id, true)).visit, "V.1");
    const { id } = await shop.take(randomUUID(), "ann", ["free"], options);
    await shop.pay(id, "ann", BACK);
    const repeat = await shop.take(randomUUID(), "ann", ["B"], options);
    assert.deepEqual([repeat.id, repeat.state, repeat.visit], [id, "paid", "V.1"]);
    await assert.rejects(shop.take(randomUUID(), "bob", ["B"], options), { code: "ordered" });
    assert.deepEqual(await lookup(["B"]), { B: "free" });
    assert.equal((await shop.take(randomUUID(), "ann", ["B"], { visit: "V.2" })).state, "pending");
  },

  async "another copy of the recipe recognizes a refusal"() {
    const { Refusal } = await import(`${argv[2]}?copy`);
    await assert.rejects(shop.reserve("ann", ["none"]), (error) => error instanceof Refusal);
    assert.deepEqual([new Error(), null].filter((other) => other instanceof Refusal), []);
  },

  async "a crowd buys each seat once"() {
    const outcomes = await together(12, (number) => shop.take(randomUUID(), `buyer-${number}`, ["A", "B"]).catch((/** @type {any} */ error) => error));
    const winners = outcomes.filter((outcome) => outcome.code !== "sold" && outcome.code !== "unavailable");
    assert.deepEqual(winners.map((winner) => winner.id), await column("SELECT id FROM orders"));
    assert.equal(winners.length, 1);
  },

  async "an expired cart loses only the seats that others took"() {
    await shop.reserve("ann", ["A", "B"]);
    await server.expire("cart-ann");
    await shop.take(randomUUID(), "bob", ["A"]);
    await assert.rejects(shop.take(randomUUID(), "ann", ["A", "B"]), { code: "sold" });
    await shop.take(randomUUID(), "ann", ["B"]);
    assert.deepEqual(await column("SELECT buyer FROM orders"), ["ann", "bob"]);
  },

  async "forged, early, repeated and late webhooks deliver once"() {
    const { id, payment } = await order("ann", "A");
    for (const forged of [randomUUID(), `${id}\0`]) assert.equal(await shop.check(forged), undefined);
    assert.equal((await shop.check(id)).state, "pending");
    payments.set(payment, "paid");
    await together(6, (number) => shop.check(id, number === 0));
    await passTheDeadline();
    assert.equal((await shop.check(id)).state, "paid");
    assert.deepEqual([await column("SELECT order_id FROM deliveries"), await column("SELECT seat FROM tickets")], [[id], ["A"]]);
    assert.equal(await shop.pay(id, "ann", BACK), BACK);
  },

  async "a late webhook leaves the seat to its next buyer"() {
    const first = await order("ann", "A");
    await passTheDeadline();
    const second = await order("bob", "A");
    assert.equal((await shop.check(first.id)).state, "canceled");
    assert.deepEqual([payments.get(first.payment), await column("SELECT order_id FROM tickets")], ["canceled", [second.id]]);
  },

  async "overdue orders keep their tickets while they can be paid"() {
    payments.set((await order("ann", "A")).payment, "unreachable");
    payments.set((await order("bob", "B")).payment, "paid"); // its webhook is lost
    payments.set((await order("cy", "C")).payment, "debit");
    await assert.rejects(passTheDeadline(), AggregateError);
    assert.deepEqual(await column("SELECT buyer || ' ' || state FROM orders"), ["ann pending", "bob paid", "cy pending"]);
    assert.deepEqual(await column("SELECT seat FROM tickets"), ["A", "B", "C"]);
    assert.equal((await order("cy", "free")).payment, BACK);
    assert.equal((await column("SELECT order_id FROM deliveries")).length, 2);
  },

  async "a double click on Pay creates one payment, also in two processes"() {
    const { id } = await shop.take(randomUUID(), "ann", ["A"]);
    const before = payments.size;
    const waits = Promise.withResolvers();
    const watched = {
      /** @param {string} text @param {unknown[]} values */
      async query(text, values) {
        const result = await pool.query(text, values);
        if (result.command === "UPDATE") waits.resolve(undefined);
        return result;
      },
    };
    let second;
    duringStart = async () => {
      duringStart = async () => {};
      second = new Checkout(/** @type {any} */ (watched), provider).pay(id, "ann", BACK);
      await waits.promise;
    };
    const first = await shop.pay(id, "ann", BACK);
    assert.equal(await second, first);
    assert.equal(payments.size, before + 1);
  },

  async "a provider's failure does not hold up the next click"() {
    const { id } = await shop.take(randomUUID(), "ann", ["A"]);
    duringStart = () => Promise.reject(new Error("no answer"));
    await assert.rejects(shop.pay(id, "ann", BACK), /no answer/);
    duringStart = async () => {};
    assert.deepEqual(await column("SELECT paying_until < now() FROM orders"), [true]);
    assert.ok(payments.has(await shop.pay(id, "ann", BACK)));
  },

  async "the payment of an order that was canceled meanwhile is never shown"() {
    duringStart = passTheDeadline;
    assert.equal((await order("ann", "A")).payment, BACK);
    duringStart = async () => {};
    assert.deepEqual(await column("SELECT seat FROM tickets"), []);
  },

  async "bad requests change nothing"() {
    const { id } = await shop.take(randomUUID(), "ann", ["A"]);
    const bad = { code: "bad_order" };
    await assert.rejects(shop.take(id, "bob", ["B"]), bad);
    await assert.rejects(shop.take("", "bob", ["B"]), bad);
    await assert.rejects(shop.take(randomUUID(), "bob", []), bad);
    await assert.rejects(shop.take(randomUUID(), "bob", ["B", "Row A 12"]), bad);
    await assert.rejects(shop.reserve("bob", ["B\0"]), bad);
    await assert.rejects(shop.pay(id, "bob", BACK), bad);
    assert.deepEqual([await column("SELECT seat FROM tickets"), await lookup(["B"])], [["A"], { B: "free" }]);
  },

  async "a repeated form and the payment need no Ticketing"() {
    const { id, payment } = await order("ann", "A");
    await server.stop();
    payments.set(payment, "paid");
    await shop.check(id);
    assert.equal((await shop.take(id, "ann", ["A"])).state, "paid");
  },
};

await pool.query("INSERT INTO seats VALUES ('A', 1000), ('B', 2000), ('C', 3000), ('free', 0)");
for (const [name, check] of Object.entries(checks)) {
  await pool.query("TRUNCATE orders, tickets, deliveries");
  await Promise.all(["ann", "bob"].map((buyer) => shop.reserve(buyer, [])));
  await check().catch((cause) => Promise.reject(new Error(name, { cause })));
}
await pool.end();
console.log("ok");
