// Runs the case of observing_test.go that its argument names.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { tracingChannel } from "node:diagnostics_channel";
import { once } from "node:events";
import http from "node:http";
import process, { argv, env } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { createCart, findCart, hold, lookup, seatMap } from "../hold.mjs";
import { Member } from "./member.mjs";

/** @import { Observation } from "../hold.mjs" */

const seat = ["seat-12"];
const channel = tracingChannel("ticketing.call");

/** Returns a list to which each finished call is added. */
function observe() {
  /** @type {Observation[]} */
  const seen = [];
  channel.asyncEnd.subscribe((observation) => seen.push(/** @type {Observation} */ (observation)));
  return seen;
}

/** @param {Observation[]} seen */
function summary(seen) {
  return seen.map(({ operation, result }) => `${operation}:${result}`).join(" ");
}

/** @param {Promise<unknown>} call @returns {Promise<string>} */
function messageOf(call) {
  return call.then(() => "it succeeded", (error) => error.message);
}

/** Returns the address of a server that gives every request the same response. @param {string} type @param {string} body */
async function failingServer(type, body) {
  const server = http.createServer((_, response) => response.writeHead(503, { "Content-Type": type }).end(body));
  server.on("connection", (socket) => socket.unref());
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${Object(server.address()).port}`;
}

/** Returns a list to which each warning is added. */
function collectWarnings() {
  /** @type {string[]} */
  const lines = [];
  console.warn = (line) => lines.push(line);
  return lines;
}

/** @type {Record<string, () => Promise<unknown>>} */
const cases = {
  async operations() {
    env.TICKETING_CLIENT_TOKEN = "a-secret-of-the-shop";
    const seen = observe();
    const cart = await createCart("ann", seat, 600);
    await messageOf(createCart("bob", seat, 600));
    await findCart("ann");
    await cart.renew(600);
    await cart.change([...seat, "seat-13"]);
    await lookup(seat);
    await seatMap(seat).states();
    await messageOf(hold(seat, 600, () => {}, { onWait: assert.fail }));
    await cart.release();
    console.log(summary(seen));
    assert.deepEqual(seen.slice(0, 7).map(({ id }) => id), ["ann", "bob", "ann", "ann", "ann", undefined, undefined]);
    for (const { member, startTime, seconds } of seen) {
      assert.equal(member, env.TICKETING_URL);
      assert.ok(Math.abs(startTime - Date.now()) < 3_600_000 && Number(seconds) > 0);
    }
    assert.ok(!JSON.stringify(seen).includes("a-secret"));
  },

  async "background renewal"() {
    const seen = observe();
    await hold(seat, 6, async () => {
      while (seen.every(({ operation }) => operation !== "renew")) await sleep(20);
    });
    console.log(summary(seen.filter(({ operation }) => operation === "renew").slice(0, 1)));
  },

  async "calls without a response"() {
    collectWarnings();
    const member = await Member.start();
    const url = member.url;
    while (member.calls.length === 0) await findCart("first", { url });
    member.onCall = () => {};
    const seen = observe();
    const buyer = new AbortController();
    const leaver = messageOf(findCart("leaver", { url, signal: buyer.signal }));
    buyer.abort();
    await leaver;
    const down = await failingServer("text/html", "<h1>Down</h1>");
    await messageOf(findCart("cart", { url: down, signal: AbortSignal.timeout(50) }));
    await messageOf(findCart("cart", { url: down, timeoutSeconds: 0.05 }));
    await messageOf(findCart("cart", { url: down }));
    console.log(summary(seen));
  },

  async "contexts of callers"() {
    const storage = new AsyncLocalStorage();
    channel.asyncEnd.subscribe((observation) => assert.equal(storage.getStore(), Object(observation).id));
    const seen = observe();
    await Promise.all(["a", "b", "c"].map((id) => storage.run(id, () => createCart(id, [id], 600))));
    console.log(summary(seen));
  },

  async "echoed token"() {
    const token = "the-token-that-a-proxy-echoes";
    const url = await failingServer("text/plain", `Authorization: Bearer ${token}`);
    const warnings = collectWarnings();
    const message = await messageOf(findCart("cart", { url, token }));
    const texts = [message, ...warnings];
    console.log(texts.length, texts.every((text) => text.includes("Bearer [token]") && !text.includes(token)));
  },

  async "faulty subscriber"() {
    let exceptions = 0;
    process.on("uncaughtException", () => exceptions++);
    channel.start.subscribe(() => assert.fail());
    channel.asyncStart.subscribe((observation) => Object.assign(Object(observation), { result: "changed" }));
    console.log(await hold(seat, 600, () => "sold"), exceptions > 0);
  },

  async failover() {
    const warnings = collectWarnings();
    const seen = observe();
    const down = await failingServer("application/problem+json", '{"code":"no_leader","detail":"no\\nleader"}');
    const { url } = await Member.start();
    await Promise.all(Array.from({ length: 50 }, () => findCart("cart", { url: [down, url] })));
    const lines = warnings.filter((line) => line.includes(`leaving ${down}`));
    console.log(lines.join("\n").replace(down, "first").replace(url, "second"));
    console.log(seen.length, seen.every(({ member, result }) => member === url && result === "ok"));
  },

  async "flapping address"() {
    const warnings = collectWarnings();
    const member = await Member.start();
    let calls = 0;
    member.onCall = (call) => (++calls % 3 === 0 ? call.answer() : call.socket.write(`{"n":${call.n},"status":502}\n`));
    const began = performance.now();
    while (calls < 9) await findCart("cart", { url: member.url });
    assert.ok(warnings.length <= 1 + (performance.now() - began) / 10_000);
    console.log(warnings[0].replace(member.url, "it"));
  },

  async "routine endings"() {
    const member = await Member.start();
    while (member.calls.length === 0) await findCart("first", { url: member.url });
    const warnings = collectWarnings();
    member.onCall = (call) => {
      call.socket.write('{"n":0,"bye":true}\n');
      call.answer();
    };
    await findCart("bye", { url: member.url });
    member.onCall = (call) => call.answer();
    await findCart("next", { url: member.url });
    member.onCall = (call) => {
      member.onCall = (next) => next.answer();
      call.socket.destroy();
    };
    await findCart("closed", { url: member.url });
    console.log(warnings);
  },

  async messages() {
    const cart = await createCart("ann", [...seat, "seat-13"], 600);
    const other = await createCart("bob", ["seat-14"], 600);
    console.log(await messageOf(createCart("eve", [...seat, "seat-13", "seat-15"], 600)));
    console.log(await messageOf(other.change(seat)));
    console.log(await messageOf(createCart("eve", { pick: 1, from: [seat] }, 600)));
    const invalid = await messageOf(createCart("eve", ["two words"], 600));
    console.log(/^HTTP 422: body[^{}]+$/.test(invalid) || invalid);
    await cart.release();
    console.log((await messageOf(findCart("ann"))).endsWith("it has ended as released"));
  },
};

await cases[argv[2]]();
