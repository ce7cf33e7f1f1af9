// Runs the case of streams_test.go that its argument names.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { fork } from "node:child_process";
import { subscribe } from "node:diagnostics_channel";
import { getEventListeners, once } from "node:events";
import { readFileSync } from "node:fs";
import { Socket } from "node:net";
import { argv, env, kill } from "node:process";
import { Writable } from "node:stream";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { createCart, findCart, hold } from "../hold.mjs";
import { now } from "../lib/clock.mjs";
import { Fallback } from "../lib/fallback.mjs";
import { LineWriter, MAX_REPLY_CHARACTERS, ReplyReader } from "../lib/lines.mjs";
import { Stream } from "../lib/stream.mjs";
import { Member } from "./member.mjs";
import { randomIntegers } from "./random.mjs";

const LEASE_SECONDS = 600;
const seat = ["seat-12"];
// No stall costs such a waiter its place.
const patient = { claimSeconds: 300, idleSeconds: 300 };

/** @param {Promise<unknown>} call */
function outcome(call) {
  return call.catch((error) => (error.name === "TicketingError" ? error.code : error.name));
}

/** @param {Member} member @param {string} id @param {import("../hold.mjs").Limits} [limits] */
function find(member, id, limits) {
  return outcome(findCart(id, { url: member.url, ...limits }).then((cart) => cart.keys[0]));
}

/** Returns a member to which a stream is open. A stall may turn the first calls into single requests. */
async function streamingMember() {
  const member = await Member.start();
  while (member.calls.length === 0) await find(member, "first");
  member.calls = [];
  return member;
}

/** @param {Member} member */
function traffic(member) {
  const first = member.calls[0].stream;
  return member.calls.map((call) => `${call.stream - first + 1}:${call.op}`).join(" ");
}

/** Starts waiters for the seat, and returns their outcomes once each has reported this many times. */
async function enqueue({ count = 1, reports = 1, work = (/** @type {number} */ number) => String(number), options = {} }) {
  /** @type {Promise<unknown>[]} */
  const outcomes = [];
  const queued = Array.from({ length: count }, (_, number) => {
    return new Promise((resolve) => {
      let left = reports;
      const onWait = () => --left === 0 && resolve(undefined);
      outcomes.push(outcome(hold(seat, LEASE_SECONDS, () => work(number), { ...options, onWait })));
    });
  });
  await Promise.all(queued);
  return outcomes;
}

/** Blocks the event loop. @param {number} milliseconds */
function stall(milliseconds) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, milliseconds);
}

/** Plays one step of the shared vectors. @param {Fallback} fallback @param {Record<string, any>} step @param {string} where */
function play(fallback, { event, at, trial = false, ...step }, where) {
  const time = at / 1000;
  switch (event) {
    case "route": {
      const want = { way: step.way, dials: step.dials ?? false, until: (step.until ?? Infinity) / 1000 };
      return assert.deepEqual(fallback.route(time, step.limit / 1000, step.urgent ?? false, step.old ?? false), want, where);
    }
    case "judge":
      return assert.equal(fallback.judge(time, step.ending, step.probe ?? false), step.reaction, where);
    case "opened":
      return fallback.opened();
    case "refused":
      return fallback.refused(time, step.status, trial);
    case "unanswered":
      return fallback.unanswered(time, "timed out", trial);
    case "unreachable":
      return fallback.unreachable(time, trial);
    case "trial_connected":
      return fallback.trialConnected(time);
    case "delivered":
      return fallback.delivered();
    case "barren":
      return fallback.barren(time);
    default:
      return assert.fail(`an unknown event in ${where}`);
  }
}

/** @type {Record<string, () => Promise<unknown>>} */
const cases = {
  async crowd() {
    let connections = 0;
    subscribe("net.client.socket", () => connections++);
    const cart = await createCart("cart", seat, LEASE_SECONDS);
    let turns = 0;
    const work = (/** @type {number} */ number) => (turns++ === number ? "in order" : "out of order");
    const waiters = await enqueue({ count: 10_000, reports: 2, work, options: patient });
    await cart.release();
    const outcomes = new Set(await Promise.all(waiters));
    console.log(`${turns} ${[...outcomes]}, on ${connections > 0 && connections <= 5 ? "a few" : connections} connections`);
  },

  async "results of their own"() {
    await createCart("cart", ["taken"], LEASE_SECONDS);
    const buy = (/** @type {string} */ key) => hold([key], LEASE_SECONDS, () => "held", { queue: false });
    const keys = ["taken", "two words", "x".repeat(40_000), 'é"\\', "seat-12"];
    console.log(...(await Promise.all(keys.map((key) => outcome(buy(key))))));
    const { problem, message } = await buy("taken").catch((error) => error);
    console.log(String(problem.keys), "n" in problem, message);
  },

  async "shared signal"() {
    const cart = await createCart("cart", seat, LEASE_SECONDS);
    const buyers = new AbortController();
    const leavers = await enqueue({ count: 50, reports: 2, options: { ...patient, signal: buyers.signal } });
    const [bystander] = await enqueue({ work: () => "held", options: patient });
    buyers.abort();
    const outcomes = new Set(await Promise.all(leavers));
    await cart.release();
    console.log(...outcomes, getEventListeners(buyers.signal, "abort").length, await bystander);
  },

  async "async contexts"() {
    const storage = new AsyncLocalStorage();
    const buy = (/** @type {string} */ key) => hold([key], LEASE_SECONDS, () => storage.getStore());
    console.log(...(await Promise.all(["seat-0", "seat-1", "seat-2"].map((key) => storage.run(key, buy, key)))));
  },

  async "dead waiters"() {
    const cart = await createCart("cart", seat, LEASE_SECONDS);
    const waiters = fork(argv[1], ["waiters"]);
    await once(waiters, "message");
    waiters.kill("SIGKILL");
    await once(waiters, "exit");
    await sleep(300); // the server reads the end of the stream
    await cart.release();
    console.log(await outcome(hold(seat, LEASE_SECONDS, () => "held", { waitSeconds: 30 })));
  },

  // The process that "dead waiters" kills.
  async waiters() {
    await enqueue({ count: 8, reports: 2 });
    await sleep(100);
    process.send?.("polling");
  },

  async cancellation() {
    const member = await streamingMember();
    member.onCall = () => {};
    const buyer = new AbortController();
    const calls = [find(member, "leaver", { signal: buyer.signal }), find(member, "bystander")];
    const bystander = await member.arrival((call) => call.id === "bystander");
    buyer.abort();
    const cancel = await member.arrival((call) => call.op === "cancel");
    assert.equal(cancel.n, member.calls[0].n);
    bystander.answer();
    console.log(...(await Promise.all(calls)));
    console.log(traffic(member));
  },

  // The bystander begins later, so it is still open when the first call is repeated.
  async timeout() {
    const member = await streamingMember();
    member.onCall = () => {};
    const slow = find(member, "slow");
    await sleep(5000);
    const other = find(member, "bystander");
    const bystander = await member.arrival((call) => call.id === "bystander");
    await member.arrival((call) => call.op === "cancel");
    member.onCall = (call) => call.answer();
    bystander.answer();
    console.log(await slow, await other);
    console.log(traffic(member));
  },

  async "dead stream and short limits"() {
    for (const limits of [() => ({ signal: AbortSignal.timeout(50) }), () => ({ timeoutSeconds: 0.05 })]) {
      const member = await streamingMember();
      const dead = member.upgrades;
      member.onCall = (call) => call.stream > dead && call.answer();
      let result;
      while (result !== "found") result = await find(member, "cart", limits());
      console.log(result);
    }
  },

  async "member without a leader"() {
    const member = await streamingMember();
    const cutOff = member.upgrades;
    member.onCall = (call) => (call.stream > cutOff ? call.answer() : call.socket.write(`{"n":0,"bye":true}\n{"n":${call.n},"status":503}\n`));
    console.log(await find(member, "cart"));
  },

  // The first call's limit passes in one turn, so that the alarm rings at the end of the next.
  async "reply during a stall"() {
    const member = await streamingMember();
    member.onCall = () => {};
    const calls = [find(member, "first", { timeoutSeconds: 0.5 }), find(member, "second", { timeoutSeconds: 3 })];
    const second = await member.arrival((call) => call.id === "second");
    await nextTurn();
    stall(500);
    await nextTurn();
    second.answer();
    stall(3000);
    console.log(await calls[1]);
  },

  // A slow machine can make the member silent indeed, so there are several rounds.
  async "abort during a stall"() {
    let result = "";
    for (let round = 0; round < 10 && result !== "1:read 1:cancel 1:read"; round++) {
      const member = await streamingMember();
      const buyer = new AbortController();
      member.onCall = (call) => {
        member.onCall = (next) => next.answer();
        call.answer();
        stall(300);
        buyer.abort();
      };
      await find(member, "leaver", { signal: buyer.signal });
      await find(member, "next");
      result = traffic(member);
    }
    console.log(result);
  },

  async "malformed replies"() {
    const replies = [() => "<html>\n", () => "null\n", () => "x".repeat(MAX_REPLY_CHARACTERS + 1), (/** @type {number} */ n) => `{"n":${n}}\n`];
    const results = replies.map(async (reply) => {
      const member = await streamingMember();
      member.onCall = (call) => {
        member.onCall = (next) => next.answer();
        call.socket.write(reply(call.n));
      };
      return find(member, "cart", { timeoutSeconds: 6 }); // below the timeout of an attempt
    });
    console.log(...(await Promise.all(results)));
  },

  // A member that was only slow gets its stream, and is no cause for a warning.
  async "late upgrade"() {
    const member = await Member.start();
    /** @type {(() => void)[]} */
    const upgrades = [];
    member.onUpgrade = (later) => upgrades.push(later);
    const result = await find(member, "cart");
    member.onUpgrade = (accept) => accept();
    for (const accept of upgrades) accept();
    while (member.calls.length === 0) await find(member, "cart");
    console.log(result);
  },

  // A stall can turn the creation into the probe, which has no wait. It is granted, and the stream then gets its release.
  async "wait after a slow upgrade"() {
    let wait;
    while (wait === undefined) {
      const member = await Member.start();
      member.onUpgrade = (accept) => setTimeout(accept, 200);
      member.onCall = (call) => {
        const reply = call.op === "create" ? { status: 409, code: "unavailable" } : { status: 204 };
        call.socket.write(`${JSON.stringify({ n: call.n, ...reply })}\n`);
      };
      await outcome(hold(seat, LEASE_SECONDS, () => {}, { url: member.url, waitSeconds: 1 }));
      wait = member.calls[0]?.wait;
    }
    console.log(wait < 0.9);
  },

  async "shared vectors"() {
    const { cases } = JSON.parse(readFileSync(new URL("../../client/testdata/fallback.json", import.meta.url), "utf8"));
    for (const { name, steps } of cases) {
      let warnings = 0;
      const fallback = new Fallback(() => warnings++);
      for (const step of steps) {
        const where = `${name}: ${JSON.stringify(step)}`;
        warnings = 0;
        play(fallback, step, where);
        assert.equal(warnings, step.warns ? 1 : 0, where);
      }
    }
    console.log(cases.length > 0);
  },

  async "frozen node"() {
    const cart = await createCart("cart", seat, LEASE_SECONDS);
    let turns = 0;
    const work = (/** @type {number} */ number) => (turns++ === number ? "in order" : "out of order");
    // These times give the usual limit of an attempt, and outlast any stall.
    const waiters = await enqueue({ count: 300, reports: 2, work, options: { claimSeconds: 3, idleSeconds: 300 } });
    let connections = 0;
    subscribe("net.client.socket", () => connections++);
    kill(Number(env.SERVER_PID), "SIGSTOP");
    await sleep(4000);
    kill(Number(env.SERVER_PID), "SIGCONT");
    await sleep(2000);
    await cart.release();
    const outcomes = new Set(await Promise.all(waiters));
    console.log(`${turns} ${[...outcomes]}, on ${connections <= 20 ? "a few" : connections} connections`);
  },

  async "hung dials after a bye"() {
    const member = await streamingMember();
    const old = member.upgrades;
    member.onUpgrade = () => {};
    member.onCall = (call) => {
      call.socket.write('{"n":0,"bye":true}\n');
      call.answer();
    };
    await find(member, "last");
    member.singles = [];
    const results = await Promise.all(["a", "b", "c"].map((id) => find(member, id)));
    console.log(...results, traffic(member), member.singles.length);

    member.onCall = (call) => call.answer();
    member.onUpgrade = (accept) => accept();
    while (member.calls.at(-1)?.stream === old) await find(member, "next");
    console.log("replaced");
  },

  async "streams turned off"() {
    const member = await Member.start();
    await findCart("cart", { url: member.url, streams: false });
    env.TICKETING_STREAMS = "off";
    await find(member, "cart");
    env.TICKETING_STREAMS = "never";
    console.log(member.upgrades, member.singles.length, await find(member, "cart"));
  },

  // A warning would show that the program has waited for the upgrade.
  async "exit during an upgrade"() {
    const member = await Member.start();
    member.onUpgrade = () => {};
    console.log(await find(member, "cart"));
  },

  async "late first lines"() {
    /** @type {string[]} */
    const reports = [];
    const fallback = { barren: () => reports.push("barren"), delivered: () => reports.push("delivered") };
    const socket = new Socket();
    socket.write = () => true;
    const stream = new Stream(socket, "member", /** @type {any} */ (fallback));
    const read = (/** @type {number} */ seconds) => {
      const attempt = { method: "GET", path: "", wait: 0, began: now(), deadline: now() + seconds, callerDeadline: Infinity };
      return stream.attempt(/** @type {any} */ (attempt), '"op":"read","id":"cart"}\n');
    };
    const patientCall = read(LEASE_SECONDS);
    await read(0);
    socket.emit("data", '{"n":1,"status":404}\n');
    await patientCall;
    console.log(...reports);
  },

  async "full socket"() {
    let written = "";
    let isStuck = true;
    let resume = () => {};
    const socket = new Writable({
      highWaterMark: 1000,
      write(chunk, _, done) {
        written += chunk;
        if (isStuck) resume = done;
        else done();
      },
    });
    const writer = new LineWriter(socket);
    const flood = Array.from({ length: 10_000 }, (_, number) => ({ text: `create ${number}\n`, isWritten: false }));
    for (const line of flood) writer.add(line, false, false);
    await nextTurn();
    writer.add({ text: "renew\n", isWritten: false }, true, false);
    flood[5000].text = "";
    isStuck = false;
    resume();
    while (!written.endsWith("create 9999\n")) await nextTurn();
    const isInOrder = written.replace("renew\n", "") === flood.map((line) => line.text).join("");
    console.log(isInOrder, written.split("\n").indexOf("renew") < 200, written.includes("create 5000\n"));
  },

  // However the input is cut, the reader reports the objects before the first bad line, and nothing else.
  async "random input"() {
    const below = randomIntegers();
    const damage = ["\n", "\r", "{", "}", '"', "\\", "\0", "null\n", "[]\n", "7\n", "\u2028"];
    for (let round = 0; round < 2000; round++) {
      let input = Array.from({ length: below(6) }, (_, n) => `${JSON.stringify({ n, id: 'é\n"😀'.repeat(below(4)) })}\n`).join("");
      const at = below(input.length + 1);
      if (round % 2 === 1) input = input.slice(0, at) + damage[below(damage.length)] + input.slice(at + below(3));
      const lines = input.split("\n").slice(0, -1);
      const parsed = await Promise.all(lines.map(async (line) => JSON.parse(line)).map((result) => result.catch(() => null)));
      const bad = parsed.findIndex((value) => value?.constructor !== Object);

      /** @type {unknown[]} */
      const replies = [];
      const reader = new ReplyReader((reply) => replies.push(reply));
      let isSound = true;
      for (let start = 0; isSound && start < input.length; ) {
        const end = start + 1 + below(40);
        isSound = reader.read(input.slice(start, end));
        start = end;
      }
      assert.deepEqual([isSound, replies], [bad < 0, bad < 0 ? parsed : parsed.slice(0, bad)], JSON.stringify(input));
    }
    console.log("done");
  },
};

await cases[argv[2]]();
