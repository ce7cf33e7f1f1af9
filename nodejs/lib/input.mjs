// Checks the caller's settings and arguments, and converts them to the form that requests need.
import { env } from "node:process";
import { now } from "./clock.mjs";
import { TicketingError } from "./errors.mjs";

/** @import { Limits, Settings } from "../hold.mjs" */

const OFF = /^(?:off|false|no|0)$/i;
const ON = /^(?:on|true|yes|1)$/i;
const SYSTEM_ROOTS = /^system-roots$/i;
const LOOPBACK = /^(?:localhost|127\.\d+\.\d+\.\d+|\[::1\])$/;

/**
 * How to reach a cluster.
 * @typedef {object} Route
 * @property {string[]} addresses URLs without a final slash
 * @property {string} [caFile] the only CAs to trust
 * @property {string} [proxy]
 * @property {boolean} usesStreams
 */

/** @param {string} message @param {unknown} [cause] */
export function invalid(message, cause) {
  return new TicketingError("invalid", message, {}, cause);
}

/**
 * Returns the settings that determine the route, unchecked.
 * The environment is read for each call, so a .env file may be loaded after this module.
 * @param {Settings} settings
 */
export function routeSettings({ url, tls, proxy, streams }) {
  return {
    list: String(url ?? (env.TICKETING_URL || "http://127.0.0.1:5290")),
    trust: String(tls ?? env.TICKETING_TLS ?? "").trim(),
    proxy,
    streams: String(streams ?? (env.TICKETING_STREAMS || "on")),
  };
}

/** @param {Settings} settings @returns {Route} */
export function routeOf(settings) {
  const { list, trust, proxy, streams } = routeSettings(settings);
  const usesStreams = ON.test(streams);
  if (!usesStreams && !OFF.test(streams)) throw invalid("streams must be true or false, and TICKETING_STREAMS on or off");
  const needsTLS = trust !== "" && !OFF.test(trust);
  const addresses = list
    .split(",")
    .map((address) => address.trim().replace(/\/+$/, ""))
    .filter((address) => address !== "")
    .map((address) => (address.includes("://") ? address : `${needsTLS ? "https" : "http"}://${address}`));
  if (addresses.length === 0 || !addresses.every((address) => /^https?:\/\/[^\s@?#]+$/i.test(address) && isURL(address))) {
    throw invalid(`${settings.url === undefined ? "TICKETING_URL" : "url"} must list HTTP addresses, without a user or a password`);
  }
  if (proxy && !(/^http:\/\//i.test(proxy) && isURL(proxy))) {
    throw invalid("proxy must be a URL that begins with http://");
  }

  const plain = addresses.filter((address) => /^http:/i.test(address));
  const exposed = plain.find((address) => proxy || !LOOPBACK.test(new URL(address).hostname));
  if (needsTLS && exposed) {
    throw invalid(`tls or TICKETING_TLS is set, but ${exposed} would get the token in plain text; write https://, or pass tls: "off"`);
  }
  const usesSystemRoots = SYSTEM_ROOTS.test(trust) || ON.test(trust);
  if (!needsTLS || usesSystemRoots || plain.length === addresses.length) return { addresses, proxy, usesStreams };
  if (trust === "insecure-skip-verify") {
    throw invalid("this package always verifies certificates; set tls or TICKETING_TLS to your CA's file");
  }
  return { addresses, proxy, usesStreams, caFile: trust };
}

/** @param {string} text */
function isURL(text) {
  try {
    return Boolean(new URL(text));
  } catch {
    return false;
  }
}

/** @param {Settings} settings */
export function tokenOf({ token }) {
  const text = (token ?? env.TICKETING_CLIENT_TOKEN ?? "").trim();
  if (/[^\t -~]/.test(text)) {
    throw invalid(`${token === undefined ? "TICKETING_CLIENT_TOKEN" : "token"} must be one line of ASCII`);
  }
  return text;
}

/**
 * The options of a request that end it early.
 * @typedef {{signal?: AbortSignal, deadline?: number, retrySeconds?: number}} Bounds
 */

/** Starts a call's time limit, which replaces the usual time for retries. @param {Limits} [limits] @param {number} [defaultSeconds] @returns {Bounds} */
export function boundsOf(limits, defaultSeconds) {
  const signal = limits?.signal ?? undefined;
  const seconds = limits?.timeoutSeconds ?? defaultSeconds ?? undefined;
  if (signal !== undefined && typeof signal.throwIfAborted !== "function") throw invalid("signal must be an AbortSignal");
  if (seconds === undefined) return { signal };
  if (typeof seconds !== "number" || !(seconds > 0)) throw invalid("timeoutSeconds must be a number above 0");
  return { signal, deadline: now() + seconds, retrySeconds: Infinity };
}

/** @param {unknown} id */
export function checkedId(id) {
  if (typeof id !== "string" || !/^[!-.0-~]{1,128}$/.test(id) || id === "." || id === "..") {
    throw invalid("an ID is 1 to 128 printable ASCII characters without a space or /, and not . or ..");
  }
  return id;
}

/** An integer is the same key as its decimal digits. @param {unknown} key */
export function keyName(key) {
  if (typeof key === "string") return key;
  if (typeof key !== "bigint" && !Number.isSafeInteger(key)) throw invalid("a key must be a string, a BigInt or a safe integer");
  return String(key);
}

/** @param {unknown} keys @returns {string[]} */
export function keyNames(keys) {
  if (!Array.isArray(keys)) throw invalid("the keys must be an array");
  return [...keys].map(keyName);
}

/** Returns the fields that say what a new cart is to hold. @param {unknown} wanted @returns {{keys?: string[], pick?: number, from?: string[][]}} */
export function targetOf(wanted) {
  if (typeof wanted !== "object" || wanted === null || !("pick" in wanted)) return { keys: keyNames(wanted) };
  const { pick, from } = Object(wanted);
  if (!Number.isInteger(pick) || !Array.isArray(from)) throw invalid("pick must be an integer, and from an array of lists of keys");
  return { pick, from: [...from].map(keyNames) };
}

/** An absent duration leaves the server's default. @param {number | undefined} seconds */
export function wholeSeconds(seconds) {
  if (seconds === undefined || seconds === null) return undefined;
  if (!Number.isFinite(seconds)) throw invalid("a duration must be a finite number of seconds");
  return Math.ceil(seconds);
}
