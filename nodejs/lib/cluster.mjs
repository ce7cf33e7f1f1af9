// Repeats requests across the addresses of a cluster.
import { Batcher } from "./batcher.mjs";
import { now, pause } from "./clock.mjs";
import { TicketingError } from "./errors.mjs";
import { routeOf, routeSettings, tokenOf } from "./input.mjs";
import { Transport } from "./transport.mjs";

/** @import { Settings } from "../hold.mjs" */
/** @import { Route } from "./input.mjs" */
/** @import { Reply } from "./reply.mjs" */

export const RETRY_SECONDS = 15; // how long a call is retried
export const ATTEMPT_SECONDS = 7; // the longest wait for a response
export const FAILOVER_SECONDS = 1.5; // the first wait for a response, if there is another address to try
const SHORTEST_ATTEMPT_SECONDS = 0.01; // a shorter one would make a healthy address look silent
const SILENCE_SECONDS = 0.1; // after which an aborted attempt counts against its address (H31)

/**
 * @typedef {object} CallOptions
 * @property {object} [body]
 * @property {string} [serial]
 * @property {{op: string}} [operation] the same call in a batch, which may replace the first attempt and has no `wait`
 * @property {number} [wait] the seconds of a long poll; like `leave`, it applies only to the first attempt (H9)
 * @property {boolean} [leave] lets the server end the wait with this request (H32)
 * @property {number} [slack] the first wait for a response that is due, which doubles after each timeout (H10)
 * @property {number} [retrySeconds] no attempt begins later
 * @property {number} [deadline] no attempt ends later
 * @property {() => number} [longestAttempt] returns a further limit for the next attempt, in seconds
 * @property {(reply: Reply) => void} [onAttempt]
 * @property {AbortSignal} [signal]
 */

/** What all calls with the same route share. */
class Link {
  // The index of the address at which the next call begins.
  preferred = 0;
  /** @type {Map<string, Batcher[]>} by token */
  #batchers = new Map();

  /** @param {Route} route */
  constructor(route) {
    this.route = route;
    this.transport = new Transport(route);
  }

  /** Returns the index of the next address, at which later calls begin too. @param {number} index of an address that has failed */
  moveOnFrom(index) {
    const next = (index + 1) % this.route.addresses.length;
    if (this.preferred === index) this.preferred = next;
    return next;
  }

  /** @param {number} index of an address @param {string} token */
  batcher(index, token) {
    const batchers = this.#batchers.get(token) ?? this.route.addresses.map((address) => new Batcher(this.transport, address, token));
    this.#batchers.set(token, batchers);
    return batchers[index];
  }
}

/** @type {Map<string, Link>} */
const links = new Map();

export class Cluster {
  #routeKey;
  #link;
  #token;

  /** @param {Settings} [settings] */
  constructor(settings) {
    this.#routeKey = JSON.stringify(routeSettings(settings ?? {}));
    this.#link = links.get(this.#routeKey) ?? new Link(routeOf(settings ?? {}));
    links.set(this.#routeKey, this.#link);
    this.#token = tokenOf(settings ?? {});
  }

  /**
   * Sends a request, and repeats it at the next address while it is unanswered (H3). Every request is safe to repeat.
   * It returns the last reply, and throws only for the signal or an untrusted certificate (H36).
   * @param {string} method @param {string} path @param {CallOptions} options
   */
  async call(method, path, options) {
    const { retrySeconds = RETRY_SECONDS, deadline = Infinity, signal } = options;
    const link = this.#link;
    const { addresses } = link.route;
    const lastStart = Math.min(now() + retrySeconds, deadline - SHORTEST_ATTEMPT_SECONDS);
    let { operation, wait = 0, leave = false, slack = addresses.length > 1 ? FAILOVER_SECONDS : ATTEMPT_SECONDS } = options;
    let index = link.preferred;
    let attempts = 0;
    let repeated = false;
    /** @type {Map<number, Reply>} by address, since the last attempt that got a connection */
    const untrusted = new Map();
    for (;;) {
      signal?.throwIfAborted();
      const seconds = Math.min(wait + slack, deadline - now(), options.longestAttempt?.() ?? Infinity);
      const reply = operation
        ? await link.batcher(index, this.#token).attempt(operation, seconds, signal)
        : await link.transport.attempt(addresses[index], this.#request(method, path, options, wait, leave), seconds, signal);
      operation = undefined;
      if (!reply) continue;
      reply.wait = wait;
      reply.repeated = repeated;
      options.onAttempt?.(reply);
      if (!reply.transient) return reply;
      const wasSilent = reply.timedOut && reply.sent.secondsAgo() > wait + SILENCE_SECONDS;
      if (signal?.aborted && wasSilent) link.moveOnFrom(index);
      signal?.throwIfAborted();

      // Once the request may have arrived, the caller must be told that its outcome is unknown.
      repeated ||= reply.inDoubt;
      wait = 0;
      leave = false;
      if (reply.interrupted) continue; // that says nothing about the address (H31)

      attempts++;
      if (reply.connected) untrusted.clear();
      if (reply.untrusted && !repeated) untrusted.set(index, reply);
      if (untrusted.size === addresses.length) throw this.#distrust(untrusted);

      if (reply.unanswered) index = link.moveOnFrom(index);
      if (reply.timedOut) slack = Math.min(2 * slack, ATTEMPT_SECONDS);
      let rest = attempts % addresses.length === 0 ? 0.1 + Math.random() / 10 : 0;
      if (reply.status === 429) rest = 1;
      await pause(Math.min(rest, lastStart - now() + 0.01), { signal });
      signal?.throwIfAborted();
      if (now() < lastStart) continue;
      if (untrusted.size > 0 && attempts >= addresses.length) throw this.#distrust(untrusted);
      return reply;
    }
  }

  /** @param {string} method @param {string} path @param {CallOptions} options @param {number} wait @param {boolean} leave */
  #request(method, path, { body, serial }, wait, leave) {
    const query = [];
    if (serial) query.push(`serial=${encodeURIComponent(serial)}`);
    if (wait) query.push(`wait=${wait.toFixed(3)}`);
    const target = query.length === 0 ? path : `${path}?${query.join("&")}`;
    return { method, target, token: this.#token, leave, body: JSON.stringify(body) };
  }

  /** Returns the error for rejected certificates, and lets the next caller read the CA file again. @param {Map<number, Reply>} replies */
  #distrust(replies) {
    links.delete(this.#routeKey);
    const causes = [...replies.values()].map((reply) => reply.text.trim());
    const trusted = this.#link.route.caFile ?? "the CAs of Node.js";
    return new TicketingError(
      "untrusted_server",
      `the server's certificate is not trusted (${causes.join("; ")}). It was checked against ${trusted}. ` +
        "Name your CA's file in tls or TICKETING_TLS, and use a host that the certificate names",
    );
  }
}
