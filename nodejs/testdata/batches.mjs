// Runs the case of batches_test.go that its argument names.
import { AsyncLocalStorage } from "node:async_hooks";
import { fork } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import { EventEmitter, once } from "node:events";
import process, { argv, env } from "node:process";
import { setImmediate } from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";
import { createCart, hold, lookup } from "../hold.mjs";
import { Ban } from "../lib/fence/ban.mjs";
import { startProxy } from "./proxy.mjs";

/** @import { HoldOptions } from "../hold.mjs" */
/** @import { Exchange } from "./proxy.mjs" */

const LEASE_SECONDS = 600; // longer than the test's patience
// With these times, an attempt outlasts a stall of 7 s.
const patient = { claimSeconds: 600, idleSeconds: 600 };

/** @param {number} count */
function seats(count, row = "seat") {
  return Array.from({ length: count }, (_, index) => `${row}-${index}`);
}

/** @param {string} key @param {HoldOptions} options @returns {Promise<string>} */
function attempt(key, options) {
  const work = (/** @type {{keys: string[]}} */ holder) => (holder.keys[0] === key ? "held" : "another key");
  return hold([key], LEASE_SECONDS, work, { ...patient, ...options }).catch((error) => (error.name === "AbortError" ? "aborted" : error.code));
}

/** Holds each key at once, and returns the distinct outcomes. @param {string[]} keys @param {HoldOptions} options */
async function crowd(keys, options) {
  return distinct(await Promise.all(keys.map((key) => attempt(key, options))));
}

/** @param {unknown[]} values */
function distinct(values) {
  return [...new Set(values)].join();
}

/** @param {string[]} keys */
async function states(keys) {
  return distinct(Object.values(await lookup(keys)));
}

/** Starts a proxy that keeps the first batch of this kind, and forwards all others. @param {(batch: Exchange) => boolean} matches */
async function keepBatch(matches) {
  const events = new EventEmitter();
  const kept = once(events, "batch").then(([batch]) => /** @type {Exchange} */ (batch));
  const proxy = await startProxy((batch) => (matches(batch) && events.emit("batch", batch)) || batch.forward());
  return { ...proxy, kept };
}

/** A caller who gives up waits only briefly for its release, and warns if a stall outlasts that. */
function tolerateLateReleases() {
  console.warn = () => {};
}

/** @param {string} op */
function isOf(op) {
  return (/** @type {Exchange} */ batch) => batch.operations[0].op === op;
}

/** @type {Record<string, () => Promise<unknown>>} */
const cases = {
  async "few callers"() {
    const { url, traffic } = await startProxy();
    console.log(await crowd(seats(3), { url }), traffic(/./));
  },

  async "many callers"() {
    const { url, traffic } = await startProxy();
    console.log(await crowd(seats(64), { url }), await states(seats(64)), traffic(/./));
  },

  async "limits of batches"() {
    const { url, traffic } = await startProxy();
    console.log(await crowd(seats(810), { url }), await states(seats(810)), traffic(/create|PUT/));
  },

  async "first release"() {
    const { url, traffic } = await startProxy();
    const carts = [];
    for (const key of seats(5)) carts.push(await createCart(key, [key], LEASE_SECONDS, { url }));
    let hasSent = false;
    subscribe("http.client.request.start", () => (hasSent = true));
    // This callback runs before the one that ends the batcher's turn.
    const sentInTheTurn = new Promise((resolve) => setImmediate(() => resolve(hasSent)));
    await Promise.all(carts.map((cart) => cart.release()));
    console.log(await sentInTheTurn, traffic(/delete|DELETE/));
  },

  async "one key"() {
    const { url, seen, traffic } = await startProxy();
    let inside = 0;
    const work = async () => {
      inside++;
      await sleep(1);
      return inside--;
    };
    const holders = await Promise.all(seats(8).map(() => hold(["seat-12"], LEASE_SECONDS, work, { ...patient, url })));
    const polls = seen.filter((request) => request.target.includes("/wait"));
    console.log(distinct(holders), traffic(/batch|PUT/), polls.filter((poll) => poll.target.includes("wait=1.000")).length >= 7);
  },

  async "results of their own"() {
    const { url, traffic } = await startProxy(async (batch) => {
      const reply = await batch.ask();
      batch.respond({ ...reply, body: reply.body.replace('"ended":"released"', '"ended":"removed"') });
    });
    await createCart("cart", ["taken"], LEASE_SECONDS);
    const keys = ["taken", "two words", "x".repeat(5000), ...seats(4)];
    const failure = hold(["taken"], LEASE_SECONDS, () => {}, { url, queue: false }).catch((error) => error);
    console.log(...(await Promise.all(keys.map((key) => attempt(key, { url, queue: false })))));
    const { problem, message } = await failure;
    console.log(String(problem.keys), /^HTTP 409: .*unavailable/.test(message), traffic(/batch/));
  },

  async "abort before the batch"() {
    const { url, traffic } = await startProxy();
    const buyer = new AbortController();
    const outcomes = [attempt("seat-12", { url, signal: buyer.signal }), crowd(seats(4), { url, signal: new AbortController().signal })];
    buyer.abort();
    console.log(...(await Promise.all(outcomes)), traffic(/./));
  },

  async "abort just before the response"() {
    tolerateLateReleases();
    const { url, kept, traffic } = await keepBatch(isOf("create"));
    const buyer = new AbortController();
    const aborted = attempt("seat-12", { url, signal: buyer.signal });
    const others = crowd(seats(4), { url, signal: new AbortController().signal });
    const batch = await kept;
    const results = await batch.ask();
    buyer.abort();
    batch.respond(results);
    console.log(await aborted, await others, traffic(/create|PUT/));
    while ((await states(["seat-12", ...seats(4)])) !== "free") await sleep(50);
  },

  async "abort during the batch"() {
    tolerateLateReleases();
    const { url, kept, traffic } = await keepBatch((batch) => batch.operations[0].keys?.[0] === "seat-12");
    const spare = await startProxy();
    const both = [url, spare.url];
    const buyer = new AbortController();
    const aborted = attempt("seat-12", { url: both, signal: buyer.signal });
    const others = crowd(seats(4), { url: both, signal: new AbortController().signal });
    const withoutSignal = await crowd(seats(6, "box"), { url: both });
    const batch = await kept;
    buyer.abort();
    await batch.closed;
    console.log(await aborted, await others, withoutSignal, traffic(/batch|PUT/), spare.traffic(/PUT/));

    // The creations arrive after their releases, which must therefore be repeated.
    const late = JSON.parse((await batch.ask()).body);
    while ((await states(["seat-12", ...seats(4)])) !== "free") await sleep(50);
    console.log(distinct(late.map((/** @type {any} */ result) => result.state)), traffic(/delete|serial/));
  },

  async "lost creations"() {
    const { url, kept, traffic } = await keepBatch(isOf("create"));
    const tokens = seats(4).map((key) => hold([key], LEASE_SECONDS, (holder) => holder.token, { ...patient, url }));
    const batch = await kept;
    const lost = JSON.parse((await batch.ask()).body);
    batch.response.destroy();
    const areTheSame = distinct(await Promise.all(tokens)) === distinct(lost.map((/** @type {any} */ result) => result.token));
    console.log(areTheSame, await states(seats(4)), traffic(/batch|PUT|serial/));
  },

  async "lost releases"() {
    const { url, kept, traffic } = await keepBatch(isOf("delete"));
    const outcome = crowd(seats(4), { url });
    const batch = await kept;
    await batch.ask();
    batch.response.destroy();
    console.log(await outcome, await states(seats(4)), traffic(/delete|DELETE/));
  },

  async "late releases"() {
    const { url, kept, traffic } = await keepBatch(isOf("delete"));
    const createCarts = () => Promise.all(seats(4).map((key) => createCart(`cart-${key}`, [key], LEASE_SECONDS, { url })));
    const endings = (await createCarts()).map((cart) => cart.release());
    const batch = await kept;
    batch.response.destroy();
    console.log(distinct(await Promise.all(endings)), traffic(/batch/));
    await createCarts();
    await batch.ask();
    console.log(await states(seats(4)));
  },

  async "proxies without batches"() {
    const replies = [302, 400, 401, 403, 404, 405, 408, 413, 429, 501, 502].map((status) => ({ status, body: "{}" }));
    const pages = ["<html>", "{}", '[{"status":204}]', "[1,2,3,null]"].map((body) => ({ status: 200, body }));
    const outcomes = [...replies, ...pages].map(async (reply, index) => {
      const { url, traffic } = await startProxy((batch) => batch.respond(reply));
      const keys = seats(4, `row${index}`);
      return [await crowd(keys, { url }), await crowd(keys, { url }), await states(keys), traffic(/batch/)].join(" ");
    });
    console.log(distinct(await Promise.all(outcomes)));
  },

  async "creations behind a foreign page"() {
    const { url, kept, traffic } = await keepBatch(isOf("create"));
    const outcome = crowd(seats(4), { url });
    (await kept).respond({ status: 200, body: "{}" });
    // Only a deletion without a serial also ends a creation that is late.
    console.log(await outcome, traffic(/delete|serial/));
  },

  async "wrong token"() {
    const { url, traffic } = await startProxy((batch) => batch.respond({ status: 401, body: '{"code":"unauthorized"}' }));
    console.log(await crowd(seats(4), { url }), traffic(/./));
  },

  async "silent member"() {
    const silent = await startProxy(() => {});
    const spare = await startProxy();
    const carts = seats(4).map((key) => createCart(key, [key], LEASE_SECONDS, { url: [silent.url, spare.url] }));
    console.log((await Promise.all(carts)).length, await states(seats(4)), silent.traffic(/batch/), spare.traffic(/PUT/) !== "none");
  },

  async "different settings"() {
    const proxies = [await startProxy(), await startProxy()];
    const crowds = proxies.flatMap(({ url }, index) => ["a", "b"].map((token) => crowd(seats(4, token + index), { url, token })));
    console.log(distinct(await Promise.all(crowds)));
    for (const { seen } of proxies) {
      const rows = seen.filter(({ operations }) => operations[0]?.op === "create").map(({ token, operations }) => {
        return `${token}:${distinct(operations.map(({ keys }) => keys[0].split("-")[0]))}`;
      });
      console.log(...rows.sort());
    }
  },

  async "different waits"() {
    tolerateLateReleases();
    const { url, kept, traffic } = await keepBatch((batch) => batch.operations[0].keys?.[0] === "seat-0");
    await createCart("cart", ["taken"], LEASE_SECONDS);
    const longTimeout = crowd(seats(4), { url });
    const shortTimeout = crowd(seats(6, "box"), { url, claimSeconds: 12 });
    const last = crowd(Array(4).fill("taken"), { url, waitSeconds: 0 });
    const outcomes = [await shortTimeout, await last];
    await (await kept).forward();
    console.log(await longTimeout, ...outcomes, traffic(/create/));
  },

  async "async contexts"() {
    const { url, traffic } = await startProxy();
    const storage = new AsyncLocalStorage();
    const pool = {};
    const cart = await createCart("cart", ["seat-3"], LEASE_SECONDS);
    /** @param {string} key */
    const buy = async (key) => {
      /** @type {string[]} */
      const contexts = [];
      const record = () => contexts.push(`${storage.getStore()}:${Ban.covers(pool)}`);
      const onWait = () => {
        record();
        cart.release();
      };
      await hold([key], LEASE_SECONDS, record, { ...patient, url, onWait });
      record();
      return distinct(contexts);
    };
    const [first, ...rest] = seats(4);
    // The first caller schedules the batch, and its ban lasts until all have finished.
    /** @type {Promise<string>[]} */
    const buyers = [];
    const fenced = new Ban([pool]).during(async () => {
      buyers.push(storage.run(first, buy, first));
      await buyers[0];
      await Promise.all(buyers);
    });
    buyers.push(...rest.map((key) => storage.run(key, buy, key)));
    await fenced;
    console.log(...(await Promise.all(buyers)), traffic(/create/));
  },

  async "dead waiters"() {
    const url = env.SERVER_URL;
    const cart = await createCart("cart", ["seat-12"], LEASE_SECONDS);
    const waiters = fork(argv[1], ["waiters"]);
    await once(waiters, "message");
    waiters.kill("SIGKILL");
    await once(waiters, "exit");
    await sleep(300); // the server reads the ends of the connections
    await cart.release();
    console.log(await attempt("seat-12", { url, waitSeconds: 30 }));
  },

  // The process that "dead waiters" kills. Its waiters reuse the connections of earlier batches.
  async waiters() {
    const url = env.SERVER_URL;
    await crowd(seats(8), { url });
    let reports = 0;
    const onWait = () => {
      reports++;
      if (reports === 8) setTimeout(() => process.send?.("polling"), 100);
    };
    await Promise.all(seats(8).map(() => hold(["seat-12"], LEASE_SECONDS, () => {}, { url, onWait })));
  },

  async "untrusted certificate"() {
    console.log(await crowd(seats(4), { url: env.TLS_URL }), await crowd(seats(4), { url: env.TLS_URL, tls: env.CA_FILE }));
  },
};

await cases[argv[2]]();
