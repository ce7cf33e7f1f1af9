// Runs the case of maps_test.go that its argument names.
import assert from "node:assert/strict";
import { subscribe } from "node:diagnostics_channel";
import { performance } from "node:perf_hooks";
import { argv, env } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { createCart, findCart, seatMap } from "../hold.mjs";
import { randomIntegers } from "./random.mjs";

/** @import { SeatMap } from "../hold.mjs" */

const LEASE_SECONDS = 600;
const nothing = () => [];

/** @param {Promise<unknown>} call */
function failure(call) {
  return call.then(() => "it succeeded", (error) => (error.name === "TicketingError" ? error.code : error.name));
}

/** @param {Promise<unknown>[]} calls */
async function printFailures(...calls) {
  console.log(...(await Promise.all(calls.map(failure))));
}

/** Returns once a call has needed no request. A stall can turn the first calls into single requests, which the cases count. */
async function awaitStream() {
  let requests = 1;
  subscribe("http.client.request.created", () => requests++);
  while (requests > 0) {
    requests = 0;
    await failure(findCart("unknown"));
  }
}

async function counts() {
  return (await fetch(`${env.TICKETING_URL}/counts`)).text();
}

/** @param {number} length @param {string} [prefix] */
function numbered(length, prefix = "seat-") {
  return Array.from({ length }, (_, seat) => prefix + seat);
}

/** @param {string[]} seats @param {number} length */
function rowsOf(seats, length) {
  return Array.from({ length: Math.ceil(seats.length / length) }, (_, row) => seats.slice(row * length, (row + 1) * length));
}

/** Returns the carts. @param {string[]} seats */
function take(seats) {
  return Promise.all(rowsOf(seats, 16).map((keys) => createCart(`other-${keys[0]}`, keys, LEASE_SECONDS)));
}

/** Moves the package's clock ahead. @param {number} seconds */
function skip(seconds) {
  const before = performance.now.bind(performance);
  Object.defineProperty(performance, "now", { value: () => before() + 1000 * seconds, configurable: true });
}

/** @param {SeatMap} hall @param {string} wanted @param {() => void} [betweenReads] */
async function awaitStates(hall, wanted, betweenReads) {
  while ((await hall.states()) !== wanted) {
    betweenReads?.();
    await sleep(500);
  }
  return wanted;
}

/** The signal takes a moment to stop all threads. */
async function freezeServer() {
  process.kill(Number(env.SERVER_PID), "SIGSTOP");
  const responds = () => fetch(`${env.TICKETING_URL}/readyz`, { signal: AbortSignal.timeout(200) }).then(Boolean, () => false);
  while (await responds()) await sleep(10);
}

/** Prints whether the process is free to exit just after the first round of releases has begun. */
async function printExitDelay() {
  skip(30);
  await sleep(1100);
  const start = performance.now();
  await new Promise((resolve) => process.once("beforeExit", resolve));
  console.log(performance.now() - start < 500 ? "at once" : "late");
}

/** @type {Record<string, () => Promise<unknown>>} */
const cases = {
  async "kept map"() {
    const keys = ["a", 7, "__proto__", "7"];
    const { states } = seatMap(keys);
    keys.pop();
    console.log(await counts());
    const before = await states();
    const cart = await createCart("cart", ["7"], LEASE_SECONDS);
    const during = await states();
    await cart.release();
    console.log(before, during, await states(), `[${await seatMap([]).states()}]`);
    console.log(await counts());
  },

  async "forgotten map"() {
    const hall = seatMap(["a"]);
    const before = await hall.states();
    await take(["a"]);
    console.log(before, await hall.states(), await hall.states());
    console.log(await counts());
  },

  // The first has the longest reply that a part can have. The second fits into one part only without its escapes.
  async "large maps"() {
    for (const seats of [[...Array(224_000).fill("a"), "b"], numbered(6000, 'é"'.repeat(40))]) {
      const hall = seatMap(seats);
      await createCart(`cart-${seats.length}`, seats.slice(-1), LEASE_SECONDS);
      const wanted = `${"f".repeat(seats.length - 1)}h`;
      console.log((await hall.states()) === wanted, (await hall.states()) === wanted);
    }
    console.log(await counts());
  },

  // Callers stop waiting for another's post after 1.5 s, so a stall may cost more posts. They get three tries.
  async crowd() {
    const posts = async () => Number(/posts=(\d+)/.exec(await counts())?.[1]);
    let hall = seatMap(["a"]);
    await hall.states();
    await take(["a"]);
    let letters = "";
    let hasShared = false;
    for (let tries = 0; tries < 3 && !hasShared; tries++) {
      const before = await posts();
      letters = (await Promise.all(Array.from({ length: 200 }, () => hall.states()))).join("");
      hasShared = (await posts()) === before + 1;
      hall = seatMap(["a"]);
    }
    console.log(letters.replaceAll("f", "").length, hasShared);
  },

  async "short map"() {
    const hall = seatMap(["a", "b"]);
    console.log(await hall.states(), await failure(hall.states()));
    await printFailures(seatMap(["a"]).states());
  },

  async "bad maps"() {
    const withFloat = async () => seatMap([1.5]);
    await printFailures(withFloat(), seatMap(["a b"]).states(), seatMap(["a"]).states({ timeoutSeconds: 0 }));
    const unreachable = seatMap(["a"], { url: "127.0.0.1:1", timeoutSeconds: 0.2 });
    await printFailures(seatMap(["a"]).states({ signal: AbortSignal.abort() }), unreachable.states());
  },

  async "raw picks"() {
    const wanted = { pick: 2, from: [["a1", "a2", "a3"], [7, 8n]] };
    const first = await createCart("first", wanted, LEASE_SECONDS);
    console.log(first.keys.join(), (await createCart("first", wanted, LEASE_SECONDS)).token === first.token);
    console.log((await createCart("second", wanted, LEASE_SECONDS)).keys.join());
    await printFailures(createCart("third", wanted, LEASE_SECONDS), createCart("first", { pick: 1, from: [["a3"]] }, LEASE_SECONDS));
    const bad = [{ pick: 1 }, { pick: "1", from: [["a"]] }, { pick: 1, from: ["a"] }, { pick: 17, from: [["a"]] }];
    await printFailures(...bad.map((each) => createCart("bad", Object(each), LEASE_SECONDS)));
  },

  // Both have fewer characters than a line has bytes.
  async "long picks"() {
    for (const letter of ["e", "é"]) {
      await createCart(`cart-${letter.codePointAt(0)}`, { pick: 1, from: [numbered(1000, letter.repeat(26))] }, LEASE_SECONDS);
      console.log(await counts());
    }
  },

  async "random halls"() {
    const below = randomIntegers();
    for (let round = 0; round < 60; round++) {
      const seats = numbered(1 + below(30), `hall-${round}-`);
      const rows = rowsOf(seats, 1 + below(9)).map((row) => (below(2) ? row : row.toReversed()));
      if (below(2)) rows.reverse();
      const held = seats.filter(() => below(5) === 0);
      const sold = seats.filter(() => below(5) === 0);
      const count = 1 + below(4);
      await take(held);

      const runs = rows.flatMap((row) => row.map((_, start) => row.slice(start, start + count)));
      const isAvailable = (/** @type {string} */ seat) => !held.includes(seat) && !sold.includes(seat);
      const best = runs.find((run) => run.length === count && run.every(isAvailable));
      const hall = seatMap(seats);
      for (const form of [sold, new Set(sold)]) {
        const picked = hall.pick(`cart-${round}`, count, LEASE_SECONDS, { rows, sold: async () => form });
        const outcome = await picked.then((cart) => cart.keys.toSorted(), (error) => error.code);
        assert.deepEqual(outcome, best?.toSorted() ?? "unavailable", JSON.stringify({ rows, held, sold, count }));
      }
    }
    console.log("done");
  },

  // The sale commits, and its cart ends, just after `sold` has looked.
  async "sale after the read"() {
    const seats = ["a", "b", "c", "d"];
    const [other] = await take(["a", "b"]);
    const sold = async () => {
      await other.release();
      return [];
    };
    console.log((await seatMap(seats).pick("cart", 2, LEASE_SECONDS, { rows: [seats], sold })).keys.join());
  },

  // Others take a seat of each row among the candidates, between the read and the creation. Only the first hall has more rows.
  async "outrun candidates"() {
    for (const seats of [numbered(1008), numbered(992, "small-")]) {
      const rows = rowsOf(seats, 16);
      let attempts = 0;
      const sold = async () => {
        attempts++;
        await take(rows.slice(0, 62).map((row) => row[3]));
        return [];
      };
      const picked = seatMap(seats).pick(`cart-${seats.length}`, 16, LEASE_SECONDS, { rows, sold });
      const outcome = await picked.then((cart) => cart.keys.find((key) => key === "seat-992"), (error) => error.code);
      console.log(attempts, outcome);
    }
  },

  async "repeated picks"() {
    const hall = seatMap([1, 2, 3, 4, 5, 6]);
    /** @param {number} count @param {number[][]} rows @param {Iterable<number>} [sold] */
    const pick = (count, rows, sold = []) => hall.pick("cart", count, LEASE_SECONDS, { rows, sold: () => sold });
    const [first, second] = await Promise.all([pick(2, [[1, 2, 3, 4]]), pick(2, [[1, 2, 3, 4]])]);
    console.log(second.token === first.token, (await pick(2, [[2, 1]])).token === first.token);
    await printFailures(pick(2, [[1, 2, 3, 4]], new Set([2])), pick(1, [[1, 2, 3]]), pick(2, [[1, 3, 2]]), pick(2, [[5, 6], [1], [2]]));
    await assert.rejects(pick(2, [[1, 2, 3, 4]], [2]), /look for the buyer's order/);
    console.log((await findCart("cart")).token === first.token);
  },

  async "ended conflict"() {
    console.log((await seatMap(["a", "b"]).pick("cart", 2, LEASE_SECONDS, { rows: [["a", "b"]], sold: nothing })).keys.join());
  },

  async "bad picks"() {
    const hall = seatMap(["a", "b"]);
    const rows = [["a", "b"]];
    /** @param {object} choice */
    const pick = (choice, count = 1) => hall.pick("cart", count, LEASE_SECONDS, { rows, sold: nothing, ...choice });
    const badRows = [undefined, ["a"], [["a"], ["c"]], [["a", "b", undefined]]].map((each) => pick({ rows: each }));
    const badSold = [[], () => {}, () => "a", () => [{ seat: "a" }]].map((sold) => pick({ sold }));
    await printFailures(...badRows, ...badSold, pick({}, 0), pick({}, 17));
    await assert.rejects(pick({ sold: () => [{ seat: "a" }] }), /sold must return keys/);
    console.log(await failure(pick({ sold: () => Promise.reject(new RangeError()) })), await hall.states());
  },

  // The rounds release in order, so the last cart would be gone with the others if it were not kept for 30 s.
  async "retired carts"() {
    const hall = seatMap(["a", "b", "c"]);
    const short = await createCart("short", ["a"], 25);
    const long = await createCart("long", ["b"], LEASE_SECONDS);
    await short.retire();
    await long.retire();
    const isExtended = short.remaining() > 25;
    await short.renew(LEASE_SECONDS);
    skip(20);
    await (await createCart("later", ["c"], LEASE_SECONDS)).retire();
    console.log(isExtended, long.remaining() > 500, await hall.states());
    skip(10);
    console.log(await awaitStates(hall, "ffh"));
  },

  async "retired cart and an exit"() {
    const cart = await createCart("cart", ["a"], LEASE_SECONDS);
    await cart.retire();
    await new Promise((resolve) => process.once("beforeExit", resolve));
    console.log(await seatMap(["a"]).states());
  },

  async "retired cart and an outage"() {
    await (await createCart("cart", ["a"], 25)).retire({ timeoutSeconds: 0.2 });
    await (await createCart("long", ["b"], 1800)).retire();
    const hall = seatMap(["b"]);
    console.log(await hall.states());
    console.log(await awaitStates(hall, "f", () => skip(15)));
  },

  async "retired cart and a frozen server"() {
    const cart = await createCart("cart", ["a"], 10, { timeoutSeconds: 10 });
    await freezeServer();
    const start = performance.now();
    await cart.retire();
    console.log(performance.now() - start < 2500);
    process.kill(Number(env.SERVER_PID), "SIGCONT");
    while (cart.remaining() < 20) await sleep(100);
    console.log("extended");
  },

  async "exit during a release on a stream"() {
    await (await createCart("cart", ["a"], LEASE_SECONDS)).retire();
    await freezeServer();
    await printExitDelay();
  },

  async "exit during a release"() {
    await (await createCart("cart", ["a"], LEASE_SECONDS)).retire();
    await printExitDelay();
  },
};

if (env.PASSES_STREAMS) await awaitStream();
await cases[argv[2]]();
