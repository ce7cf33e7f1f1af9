// Queues for two seats, renews the lease and releases them. Needs Node.js 18.
import { randomUUID } from "node:crypto";
import { env } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

const url = `${env.TICKETING_URL ?? "http://127.0.0.1:5290"}/v1/reservations/${randomUUID()}`;
const headers = { Authorization: `Bearer ${env.TICKETING_CLIENT_TOKEN ?? ""}`, "Content-Type": "application/json" };

/**
 * Every request is safe to retry. Tokens are strings: compare them as BigInt, not Number.
 * @param {string} method @param {string} path @param {object} [body]
 * @returns {Promise<{serial?: string, state?: string, token?: string}>}
 */
async function call(method, path, body) {
  for (let retries = 5; ; retries--) {
    const response = await fetch(url + path, { method, headers, body: JSON.stringify(body), signal: AbortSignal.timeout(40_000) });
    const text = await response.text();
    if (response.ok) return JSON.parse(text || "{}");
    if (!retries || ![429, 503].includes(response.status)) throw new Error(`HTTP ${response.status}: ${text}`);
    await sleep(1000 * Number(response.headers.get("Retry-After") ?? 1));
  }
}

let cart = await call("PUT", "", { keys: ["seat-12", "seat-13"], queue: true, lease_seconds: 60 });
const query = `?serial=${cart.serial}`;
try {
  while (cart.state !== "held") {
    console.log("waiting");
    cart = await call("POST", `/wait${query}&wait=25`);
  }
  cart = await call("POST", `/renew${query}`, { lease_seconds: 900 });
  console.log(`held with token ${cart.token}`); // record the sale here, fenced by the token
} finally {
  await call("DELETE", query);
}
