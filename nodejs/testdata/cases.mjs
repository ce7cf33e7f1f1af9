// Runs the case of hold_test.go that its argument names.
import http from "node:http";
import { syncBuiltinESMExports } from "node:module";
import { performance } from "node:perf_hooks";
import { argv, env } from "node:process";
import timers from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";
import { createCart, findCart, hold, lookup } from "../hold.mjs";

const node = env.TICKETING_URL;
const seat = ["seat-12"];

async function state() {
  return (await lookup(seat))[seat[0]];
}

async function awaitFreeSeat() {
  while ((await state()) !== "free") await sleep(50);
}

/** @param {Promise<unknown>} call */
async function failure(call) {
  return Object(await call.then(() => new Error("it succeeded"), (error) => error));
}

/** @param {number} seconds */
function stall(seconds) {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000 * seconds);
}

/** @type {Record<string, () => Promise<unknown>>} */
const cases = {
  async "plain calls"() {
    const result = await hold(["seat-13", "seat-12"], 60, async ({ keys, token, remaining, renew }) => {
      await renew(900);
      console.log(keys.join(), typeof token, remaining() > 60);
      const giveUp = () => {
        throw new Error("gave up");
      };
      console.log((await failure(hold(seat, 60, async () => {}, { onWait: giveUp }))).message);
      console.log((await failure(hold(seat, 60, async () => {}, Object(giveUp)))).code);
      return "sold";
    });
    console.log(result);
    console.log((await failure(hold([], 60, async () => {}))).message.slice(0, 9));
  },

  async "copied holders"() {
    const cart = await createCart("cart", ["seat-13"], 600);
    await cart.change(["seat-14"]);
    console.log({ ...cart }.keys.join(), new Proxy(cart, {}).token === cart.token);
    await hold(seat, 600, (holder) => console.log({ ...holder }.lost === holder.lost, holder.lost.aborted));
  },

  async "work beyond the lease"() {
    await hold(seat, 6, async (holder) => {
      await sleep(7000);
      console.log(await state(), holder.lost.aborted);
    });
  },

  async stall() {
    const call = hold(seat, 3, async (holder) => {
      stall(3.1);
      console.log(holder.remaining());
      await awaitFreeSeat();
      await sleep(0);
      console.log(holder.lost.reason.code);
    });
    console.log((await failure(call)).code);
  },

  async "stuck work"() {
    console.log((await failure(hold(seat, 3, awaitFreeSeat, { maxRenewSeconds: 2 }))).code);
  },

  // Nothing but the renewals could keep this process alive.
  async "abandoned work"() {
    await new Promise((started) => {
      hold(["seat-13"], 60, () => new Promise(() => started(undefined)));
    });
    console.log("started");
  },

  async clocks() {
    const wall = Date.now;
    const monotonic = performance.now.bind(performance);
    const cart = await createCart("cart", seat, 600);
    Date.now = () => wall() - 3_600_000;
    Object.defineProperty(performance, "now", { value: () => monotonic() + 200_000 });
    console.log("set back", cart.remaining() <= 400);
    await cart.release();

    const call = hold(seat, 600, async (holder) => {
      Date.now = wall;
      console.log("suspended", holder.remaining());
      while (!holder.lost.aborted) await sleep(50);
    });
    console.log((await failure(call)).code);
  },

  async "large tokens"() {
    const cart = await findCart("cart");
    await cart.renew(60);
    console.log(String(cart.token), cart.keys.join());
  },

  async "unknown change"() {
    const cart = await createCart("cart", seat, 600);
    console.log((await failure(cart.change(["seat-13"]))).code, cart.remaining());
    await cart.renew(600);
    console.log(cart.keys.join(), cart.remaining() > 0);
  },

  async errors() {
    const cart = await createCart("cart", seat, 599.5);
    const taken = await failure(createCart("other", ["seat-11", "seat-12"], 600));
    console.log(taken.code, taken.problem.keys.join());
    for (const waitSeconds of [0, 0.3, -1, NaN]) console.log((await failure(hold(seat, 60, () => {}, { waitSeconds }))).code);
    console.log((await failure(hold({ semaphore: "none" }, 60, () => {}))).code);
    console.log(await cart.release(), cart.remaining());
    const gone = await failure(findCart("cart"));
    console.log(gone.code, gone.problem.ended);
    env.TICKETING_CLIENT_TOKEN = "secret\r\nX-Other: 1";
    console.log((await failure(hold(seat, 60, () => {}))).message);
  },

  async "repeated creation"() {
    const keys = ["seat-13", 7, "é"];
    const cart = await createCart("cart", keys, 600);
    console.log((await createCart("cart", keys, 600)).token === cart.token);
    for (const changed of [["seat-14", 8, 9], [...keys, "seat-14"], ["seat-13"]]) {
      await cart.change(changed);
      console.log((await failure(createCart("cart", keys, 600))).code, (await findCart("cart")).token === cart.token);
    }
    await cart.change(keys);
    console.log((await createCart("cart", keys, 600)).token === cart.token);
  },

  async "media type"() {
    console.log(await state());
  },

  async "faked timers"() {
    const fake = () => console.log("a fake timer was set");
    Object.assign(globalThis, { setTimeout: fake, setImmediate: fake });
    Object.assign(timers, { setTimeout: fake, setImmediate: fake });
    syncBuiltinESMExports(); // imports now follow the fakes, as they do after a conversion to CommonJS
    console.log(await hold(seat, 600, () => "sold"));
  },

  async "default socket limit"() {
    Object.assign(http.Agent, { defaultMaxSockets: 1 });
    const request = new AbortController();
    const silent = failure(findCart("silent", { signal: request.signal }));
    console.log((await lookup(seat, { timeoutSeconds: 6 }))[seat[0]]);
    request.abort();
    await silent;
  },

  async "frozen member"() {
    env.TICKETING_URL = ` ${env.FROZEN_URL}/ , ${node}/,`;
    for (let round = 0; round < 5; round++) await hold(seat, 60, () => {});
    console.log("sold");
  },

  async "lost leases"() {
    const permit = { semaphore: "checkout" };
    /** @type {[string, string[] | {semaphore: string}, boolean[], boolean?][]} the marks are those of fences */
    const blocks = [
      ["no fence", seat, []],
      ["commit", seat, [false, true]],
      ["commit, then rollback", seat, [false, true, false]],
      ["commit, but throwIfLost", seat, [false, true], true],
      ["no fence, but not throwIfLost", seat, [], false],
      ["permit", permit, []],
      ["permit with a rollback", permit, [false]],
      ["permit, but throwIfLost", permit, [], true],
    ];
    for (const [name, what, marks, throwIfLost] of blocks) {
      const call = hold(what, 600, (holder) => marks.forEach(holder.markFenced), { throwIfLost });
      console.log(`${name}: ${await call.then(() => "done", (error) => error.code)}`);
    }
  },

  async "integer keys"() {
    await hold([12, 9007199254740993n], 600, async (holder) => {
      const taken = await failure(createCart("other", ["12"], 600));
      console.log(JSON.stringify(holder.keys), taken.code, (await lookup([12]))[12]);
    });
    const cart = await createCart("cart", [13], 600);
    await cart.change([13, 14]);
    console.log(JSON.stringify(cart.keys));
    const errors = await Promise.all([[1.5], [2 ** 53], [undefined], "12"].map((keys) => failure(hold(Object(keys), 600, () => {}))));
    console.log(...errors.map((error) => error.code));
  },

  async "seat map"() {
    await createCart("cart", ["row-2499", "__proto__"], 600);
    const keys = Array.from({ length: 2500 }, (_, number) => `row-${number}`);
    const states = await lookup([...keys, "row-0", "__proto__"]);
    console.log(Object.keys(states).length, states["row-2499"], states["row-0"], states["__proto__"]);
    console.log(await lookup([]));
  },

  async "foreign seat map"() {
    console.log((await failure(lookup(seat))).code);
  },

  async "two clusters"() {
    const other = { url: env.OTHER_URL, token: "other" };
    const otherState = async () => (await lookup(seat, other))[seat[0]];
    await createCart("cart", seat, 600, other);
    console.log(await state(), await otherState());
    await hold(seat, 600, async () => console.log(await state(), await otherState()), { queue: false });
    await (await findCart("cart", other)).release();
    await hold(seat, 600, async () => console.log(await state()), other);
  },
};

await cases[argv[2]]();
