// Runs the case of testing_test.go that its argument names.
import { spawnSync } from "node:child_process";
import { argv, env, execPath, kill, pid } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { createCart, findCart, hold, lookup } from "../hold.mjs";
import { start } from "../testing.mjs";

const seat = ["seat-12"];

/** @param {Promise<unknown>} call */
async function failure(call) {
  return Object(await call.then(() => new Error("it succeeded"), (error) => error));
}

/** @param {string} url */
function responds(url) {
  return fetch(`${url}/readyz`).then(() => true, () => false);
}

/** @type {Record<string, () => Promise<unknown>>} */
const cases = {
  async "servers of their own"() {
    Object.assign(env, { CLUSTER: "elsewhere", TICKETING_DATA_DIR: "/dev/null", TICKETING_CLIENT_TOKEN: "any" });
    const first = await start();
    const cart = await createCart("cart", seat, 600, { url: first.url });
    const second = await start();
    const next = await createCart("other", seat, 600, { url: second.url });
    await first.stop();
    await first.stop();
    console.log(next.token > cart.token, await responds(first.url), await responds(second.url));
  },

  async semaphores() {
    const { url } = await start({ semaphores: { "a&b": 1 } });
    const permit = { semaphore: "a&b" };
    const second = await hold(permit, 600, () => failure(hold(permit, 600, () => {}, { url, queue: false })), { url });
    console.log(second.code, (await failure(start({ semaphores: { checkout: -1 } }))).code);
  },

  async expiry() {
    const { url, expire } = await start();
    const cart = await createCart("a?b", seat, 600, { url });
    await createCart("other", ["seat-13"], 600, { url });
    await expire("a?b");
    const states = await lookup(["seat-12", "seat-13"], { url });
    console.log((await failure(findCart("a?b", { url }))).problem.ended, ...Object.values(states), (await failure(cart.renew(60))).code);
    console.log((await failure(expire("a?b"))).code, (await createCart("a?b", seat, 600, { url })).keys.join());
  },

  async "wrong programs"() {
    const missing = await failure(start({ program: "no-such-ticketingd" }));
    const other = await failure(start({ program: execPath }));
    console.log(missing.code, missing.message.includes("TICKETINGD"), other.code, other.message.includes("--data-dir"));
  },

  async "killed test"() {
    const url = spawnSync(execPath, [argv[1], "victim"], { encoding: "utf8" }).stdout.trim();
    while (await responds(url)) await sleep(50);
    console.log(new URL(url).hostname);
  },

  async victim() {
    console.log((await start()).url);
    await sleep(0);
    kill(pid, "SIGKILL");
  },
};

await cases[argv[2]]();
