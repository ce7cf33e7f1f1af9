// Queues for two seats, renews the lease and releases them. Needs Node.js 18.
import { randomUUID } from "node:crypto";
import { env } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

const url = `${env.TICKETING_URL ?? "http://127.0.0.1:5290"}/v1/reservations/${randomUUID()}`;
const headers = { Authorization: `Bearer ${env.TICKETING_CLIENT_TOKEN ?? ""}`, "Content-Type": "application/json" };
// The short claim and idle times keep a killed waiter from blocking the queue.
const request = { keys: ["seat-12", "seat-13"], queue: true, lease_seconds: 60, claim_seconds: 3, idle_seconds: 6 };

/** @typedef {{serial?: string, state?: string, token?: string, code?: string, ended?: string}} Reply */

/**
 * Sends a request once. The status is 0 if no complete response arrived.
 * @param {string} method @param {string} target @param {number} timeout in milliseconds @param {object} [body]
 * @returns {Promise<{status: number, text: string, reply: Reply}>}
 */
async function attempt(method, target, timeout, body) {
  try {
    const signal = AbortSignal.timeout(timeout);
    const response = await fetch(target, { method, headers, body: JSON.stringify(body), redirect: "manual", signal });
    const text = await response.text();
    const isJSON = response.headers.get("Content-Type")?.includes("json");
    return { status: response.status, text, reply: isJSON ? JSON.parse(text) : {} };
  } catch (error) {
    return { status: 0, text: String(error), reply: {} };
  }
}

/**
 * Every request is safe to retry. Tokens are strings: compare them as BigInt, not Number.
 * @param {string} method @param {string} path @param {object} [body]
 * @returns {Promise<Reply>}
 */
async function call(method, path, body) {
  const polls = path.startsWith("/wait");
  const deadline = Date.now() + 15_000;
  // A silent poll must be repeated before its offer lapses. Only the first attempt is a long poll.
  for (let wait = polls ? "&wait=1" : ""; ; wait = "") {
    const { status, text, reply } = await attempt(method, url + path + wait, polls ? 2500 : 7000, body);
    const dropped = polls && reply.code === "not_found" && reply.ended !== "removed";
    if (status === 204 || reply.state || dropped) return reply;
    const transient = [0, 408, 429].includes(status) || status >= 500;
    if (!transient || Date.now() > deadline) throw new Error(`HTTP ${status}: ${text}`);
    await sleep(status === 429 ? 1000 : 200);
  }
}

try {
  let cart = await call("PUT", "", request);
  while (cart.state !== "held") {
    console.log("waiting");
    cart = await call("POST", `/wait?serial=${cart.serial}`);
    if (!cart.state) cart = await call("PUT", "", request); // an outage outlasted idle_seconds
  }
  cart = await call("POST", `/renew?serial=${cart.serial}`, { lease_seconds: 900 });
  console.log(`held with token ${cart.token}`); // record the sale here, fenced by the token
} finally {
  await call("DELETE", ""); // also if the PUT failed, since it may have taken effect
}
