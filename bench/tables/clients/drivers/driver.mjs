// The Node.js driver of bench/tables/clients. ../turn/turn.go describes its input and output.
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { createCart, hold, seatMap } from "../../../../nodejs/hold.mjs";

const LEASE_SECONDS = 30;
const WORK_MILLIS = 1;
const PAUSE_MILLIS = 2;
const SEMAPHORE = "checkout";
const ROW_SEATS = 40;
/** @type {(prefix: string, length: number) => string[]} */
const keysOf = (prefix, length) => Array.from({ length }, (_, i) => `${prefix}-${i}`);
const CART = keysOf("cart", 4);
const CANDIDATES = [...keysOf("map", 12 * ROW_SEATS), ...keysOf("pick", 13 * ROW_SEATS)];
const ROWS = Array.from({ length: CANDIDATES.length / ROW_SEATS }, (_, i) => CANDIDATES.slice(i * ROW_SEATS, (i + 1) * ROW_SEATS));
const token = process.env.TICKETING_CLIENT_TOKEN;
const require = createRequire(import.meta.url); // unlike import, it searches NODE_PATH

/**
 * @typedef {object} Library
 * @property {(key: string, work: () => Promise<void>) => Promise<void>} hold
 * @property {() => Promise<unknown>} cart
 * @property {() => Promise<unknown>} permit
 * @property {() => Promise<unknown>} pick
 * @property {Record<string, () => Promise<void>>} maps those that have been read, by operation
 * @property {(seats: string[]) => () => Promise<number>} seatMap returns a function that counts the taken seats
 */

/** @type {(holds: boolean, failure: string) => void} */
function check(holds, failure) {
  if (!holds) throw new Error(failure);
}

/** @type {<T>(seats: ArrayLike<T>, free: T) => number} */
function countTaken(seats, free) {
  let taken = 0;
  for (let i = 0; i < seats.length; i++) {
    if (seats[i] !== free) taken++;
  }
  return taken;
}

/** @type {(library: Library, operation: string) => () => Promise<void>} */
function mapReader(library, operation) {
  const seats = Number(operation.slice("map-".length));
  const count = library.seatMap(keysOf("map", seats));
  return async () => check((await count()) === seats / 2, "the seat map is wrong");
}

/** @type {(address: string) => Promise<Library>} */
async function overHttp(address) {
  const settings = { url: `http://${address}`, token };
  const options = { ...settings, throwIfLost: true };
  return {
    maps: {},
    hold: (key, work) => hold([key], LEASE_SECONDS, work, options),
    async cart() {
      const cart = await createCart(randomUUID(), CART, LEASE_SECONDS, settings);
      await cart.release();
    },
    permit: () => hold({ semaphore: SEMAPHORE }, LEASE_SECONDS, () => {}, options),
    async pick() {
      const cart = await createCart(randomUUID(), { pick: CART.length, from: ROWS }, LEASE_SECONDS, settings);
      await cart.release();
    },
    seatMap(seats) {
      const hall = seatMap(seats, settings);
      return async () => countTaken(await hall.states(), "f");
    },
  };
}

/** @type {(address: string) => Promise<Library>} */
async function onRedis(address) {
  const Redis = require(`${process.env.NODE_PATH}/ioredis`);
  const { Mutex } = require(`${process.env.NODE_PATH}/redis-semaphore`);
  const redis = new Redis(`redis://${address}`, { password: token });
  await once(redis, "ready");

  /** @type {(scripts: (string | undefined)[], keys: string[]) => Promise<void>} */
  async function evaluate(scripts, keys) {
    const owner = randomUUID();
    for (const script of scripts) {
      check((await redis.evalsha(script, keys.length, keys, owner)) === 1, "a script has refused");
    }
  }
  const cartScripts = [process.env.TAKE_CART, process.env.RELEASE_CART];
  const permitScripts = [process.env.TAKE_PERMIT, process.env.RELEASE_PERMIT];
  return {
    maps: {},
    async hold(key, work) {
      const mutex = new Mutex(redis, key, { lockTimeout: 1000 * LEASE_SECONDS, acquireTimeout: 1000 * LEASE_SECONDS });
      await mutex.acquire();
      await work();
      await mutex.release();
    },
    cart: () => evaluate(cartScripts, CART),
    permit: () => evaluate(permitScripts, [SEMAPHORE]),
    async pick() {
      const owner = randomUUID();
      const first = (await redis.evalsha(process.env.PICK, CANDIDATES.length, CANDIDATES, owner)) - 1;
      await redis.evalsha(process.env.RELEASE_CART, CART.length, CANDIDATES.slice(first, first + CART.length), owner);
    },
    seatMap: (seats) => async () => countTaken(await redis.mget(seats), null),
  };
}

const now = () => performance.now() / 1000;

/** @type {(library: Library, operation: string, callers: number, seconds: number) => Promise<number[]>} */
async function takeTurn(library, operation, callers, seconds) {
  const until = now() + seconds;
  /** @type {number[]} */
  const instants = [];
  /** @type {Record<string, ((caller: number) => Promise<unknown>) | undefined>} */
  const operations = {
    cart: library.cart,
    permit: library.permit,
    pick: library.pick,
    hold: (caller) => library.hold(`seat-${caller}`, async () => {}),
    async hot() {
      const called = now();
      await library.hold("hot", async () => {
        const granted = now();
        await sleep(WORK_MILLIS);
        instants.push(called, granted, now());
      });
      await sleep(PAUSE_MILLIS);
    },
  };
  if (!operations[operation]) library.maps[operation] ??= mapReader(library, operation);
  const operate = operations[operation] ?? library.maps[operation];
  let count = 0;
  const running = Array.from({ length: callers }, async (_, caller) => {
    do {
      await operate(caller);
      count++;
    } while (now() < until);
  });
  await Promise.all(running);
  return [count, ...instants];
}

// A release that fails is only a warning in our client.
console.warn = (...words) => {
  console.error(...words);
  process.exit(1);
};

/** @type {Record<string, (address: string) => Promise<Library>>} */
const connectors = { http: overHttp, redis: onRedis };
/** @type {Record<string, Library>} */
const libraries = {};
for await (const order of createInterface({ input: process.stdin })) {
  const [operation, callers, seconds, address] = order.split(" ");
  libraries[address] ??= await connectors[process.argv[2]](address);
  const tally = await takeTurn(libraries[address], operation, Number(callers), Number(seconds));
  console.log(tally.join(" "));
}
process.exit(0);
