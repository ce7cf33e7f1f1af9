// Runs the case of limits_test.go that its argument names.
import { once } from "node:events";
import net from "node:net";
import { argv, env, kill } from "node:process";
import { createCart, findCart, hold, lookup } from "../hold.mjs";

/** @import { Cart, Limits } from "../hold.mjs" */

const seat = ["seat-12"];
const PROMPT_MILLISECONDS = 10_000; // well below the 15 s of a call without limits

/** Returns the code or the name of the call's error. @param {() => Promise<unknown>} call */
async function outcome(call) {
  const began = Date.now();
  const result = await call().then(
    () => "done",
    (error) => (error.name === "TicketingError" ? error.code : error.name),
  );
  return Date.now() - began < PROMPT_MILLISECONDS ? result : `${result}, but late`;
}

/** Calls `work` while the node is stopped. Its kernel still accepts connections and requests. @param {() => Promise<unknown>} work */
async function whileFrozen(work) {
  kill(Number(env.SERVER_PID), "SIGSTOP");
  try {
    while ((await outcome(() => lookup(seat, { timeoutSeconds: 0.2 }))) === "done"); // a signal takes effect later
    await work();
  } finally {
    kill(Number(env.SERVER_PID), "SIGCONT");
  }
}

/** @param {Cart} cart @param {() => Limits} limits */
async function tryEveryCall(cart, limits) {
  const calls = [
    () => createCart("other", ["seat-13"], 600, limits()),
    () => findCart("cart", limits()),
    () => lookup(seat, limits()),
    () => cart.renew(600, limits()),
    () => cart.change(["seat-14"], limits()),
    () => cart.release(limits()),
  ];
  console.log(...(await Promise.all(calls.map(outcome))));
}

/** @param {() => Limits} limits */
async function tryEveryCallOnAFrozenNode(limits) {
  const cart = await createCart("cart", seat, 600);
  await whileFrozen(() => tryEveryCall(cart, limits));
}

/** Returns the URL of a port that accepts connections and never responds. @param {() => void} onConnection */
async function silentMember(onConnection) {
  const server = net.createServer((socket) => {
    socket.unref();
    onConnection();
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${Object(server.address()).port}`;
}

/** @type {Record<string, () => Promise<unknown>>} */
const cases = {
  "time limits": () => tryEveryCallOnAFrozenNode(() => ({ timeoutSeconds: 0.3 })),
  signals: () => tryEveryCallOnAFrozenNode(() => ({ signal: AbortSignal.timeout(300) })),

  async "refused connections"() {
    const cart = await createCart("cart", seat, 600);
    kill(Number(env.SERVER_PID), "SIGKILL");
    await tryEveryCall(cart, () => ({ timeoutSeconds: 0.5 }));
    await tryEveryCall(cart, () => ({ signal: AbortSignal.timeout(500) }));
  },

  async "aborted signal"() {
    const cart = await createCart("cart", seat, 600);
    await tryEveryCall(cart, () => ({ signal: AbortSignal.abort() }));
    console.log(...Object.values(await lookup(["seat-12", "seat-13", "seat-14"])));
  },

  async "wrong limits"() {
    const limits = [{ timeoutSeconds: 0 }, { timeoutSeconds: NaN }, { timeoutSeconds: "5" }, { signal: new AbortController() }];
    console.log(...(await Promise.all(limits.map((limit) => outcome(() => createCart("cart", seat, 600, Object(limit)))))));
    console.log(await outcome(() => hold(seat, 600, () => {}, Object({ timeoutSeconds: 5 }))));
  },

  async "limits of a cart"() {
    const request = new AbortController();
    const cart = await createCart("cart", seat, 600, { timeoutSeconds: 3, signal: request.signal });
    request.abort();
    console.log(await outcome(() => cart.renew(600)));
    await whileFrozen(async () => console.log(await outcome(() => cart.renew(600))));
  },

  async "renewal of a holder"() {
    await hold(seat, 600, (holder) => whileFrozen(async () => console.log(await outcome(() => holder.renew(600, { timeoutSeconds: 0.3 })))));
  },

  async "aborted change"() {
    const cart = await createCart("cart", seat, 600);
    await outcome(() => cart.change(["seat-13"], { signal: AbortSignal.abort() }));
    console.log(cart.remaining() > 0);
    await whileFrozen(() => outcome(() => cart.change(["seat-13"], { signal: AbortSignal.timeout(300) })));
    console.log(cart.remaining());
  },

  async "abandoned creations"() {
    await createCart("earlier", seat, 600);
    const keys = Array.from({ length: 12 }, (_, number) => `row-${number}`);
    await Promise.all(keys.map((key) => lookup([key]))); // leaves kept connections
    /** @param {string} id @param {string} key @param {number} number */
    const abandon = (id, key, number) => {
      const limits = number % 2 === 0 ? { timeoutSeconds: 0.3 } : { signal: AbortSignal.timeout(300) };
      return outcome(() => createCart(id, [key], 600, limits));
    };
    await whileFrozen(async () => {
      // The first creations are on the open stream. The later ones find no new stream, and are single requests.
      await Promise.all(keys.slice(0, 6).map((key, number) => abandon(key, key, number)));
      await abandon("earlier", seat[0], 0);
      await abandon("earlier", seat[0], 1);
      await Promise.all(keys.slice(6).map((key, number) => abandon(key, key, number)));
    });
    const later = await createCart("later", keys, 600);
    console.log(later.keys.length, (await findCart("earlier")).keys.join());
  },

  async "frozen member"() {
    for (const limits of [() => ({ timeoutSeconds: 1 }), () => ({ signal: AbortSignal.timeout(1000) })]) {
      let connections = 0;
      const url = [await silentMember(() => connections++), String(env.TICKETING_URL)];
      await outcome(() => lookup(seat, { url, ...limits() }));
      await lookup(seat, { url });
      console.log(connections);
    }
  },
};

await cases[argv[2]]();
