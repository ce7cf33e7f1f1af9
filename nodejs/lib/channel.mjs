// Chooses between a stream and a single request (H27).
import { operationOf, requestOf } from "./attempt.mjs";
import { now } from "./clock.mjs";
import { Opening } from "./opening.mjs";
import { Reply } from "./reply.mjs";
import { Stream } from "./stream.mjs";

/** @import { Socket } from "node:net" */
/** @import { Attempt } from "./attempt.mjs" */
/** @import { Transport } from "./transport.mjs" */

const REFUSED_SECONDS = 60; // of single requests, where streams do not pass
const FAILED_SECONDS = 1; // of single requests, after a failure that may not last
const SHORTEST_WAIT_SECONDS = 0.001;

// The share of its time for a response that a call spends on an upgrade. Where the last one has worked, a delay is more
// likely to be overload, which a connection for each waiter would make worse.
const FIRST_SHARE = 1 / 3;
const PROVEN_SHARE = 2 / 3;

/** @type {Set<string>} the addresses whose fallback has been logged */
const reported = new Set();

/** Sends the attempts of all callers to one address with one token. */
export class Channel {
  #transport;
  #address;
  #token;
  /** @type {Stream | undefined} */
  #stream;
  /** @type {Opening | undefined} */
  #opening;
  #isProven = false; // the last upgrade has succeeded
  #singlyUntil = 0;
  /** @type {string | undefined} why the last upgrade has failed, until a single request shows whether the address works at all */
  #refusal;

  /** @param {Transport} transport @param {string} address @param {string} token */
  constructor(transport, address, token) {
    this.#transport = transport;
    this.#address = address;
    this.#token = token;
  }

  /** Sends a call once, and reports any failure in the reply. @param {Attempt} attempt @returns {Promise<Reply>} */
  attempt(attempt) {
    const operation = operationOf(attempt);
    if (operation === undefined) return this.#sendSingly(attempt);
    if (this.#stream?.takesCalls(attempt.began)) return this.#stream.attempt(attempt, operation);
    return attempt.began < this.#singlyUntil ? this.#sendSingly(attempt) : this.#sendAfterOpening(attempt);
  }

  /** @param {Attempt} attempt */
  async #sendAfterOpening(attempt) {
    const opening = this.#opening?.takesCalls(attempt.began) ? this.#opening : this.#open();
    await opening.wait(attempt);
    const time = now();
    if (attempt.signal?.aborted || time >= attempt.deadline) {
      return Object.assign(new Reply(), { timedOut: true, text: `${this.#address}: timed out` });
    }
    if (opening.failure) return Object.assign(new Reply(), opening.failure);

    // The server must still end the wait at the caller's deadline (H32).
    const wait = attempt.leave ? Math.max(attempt.began + attempt.wait - time, SHORTEST_WAIT_SECONDS) : attempt.wait;
    const rest = { ...attempt, began: time, wait };
    const operation = operationOf(rest);
    return operation !== undefined && this.#stream?.takesCalls(time) ? this.#stream.attempt(rest, operation) : this.#sendSingly(rest);
  }

  /** @param {Attempt} attempt */
  async #sendSingly(attempt) {
    const request = requestOf(attempt, this.#token);
    const reply = await this.#transport.attempt(this.#address, request, attempt.deadline - attempt.began, attempt.signal);
    if (!reply.unanswered) this.#opening?.overtake();
    else if (!attempt.signal?.aborted) this.#refusal = undefined;
    if (this.#refusal && (reply.isReservation || reply.isMap || reply.status === 204)) this.#fallBack(this.#refusal);
    return reply;
  }

  #open() {
    const share = this.#isProven ? PROVEN_SHARE : FIRST_SHARE;
    /** @type {Opening} */
    const opening = new Opening(this.#transport, this.#address, this.#token, share, (reply, socket) => {
      if (socket) this.#adopt(socket);
      else if (reply.connected) this.#noteFailure(reply, opening.wasOvertaken);
    });
    this.#opening = opening;
    this.#refusal = undefined;
    return opening;
  }

  /** @param {Socket} socket */
  #adopt(socket) {
    this.#stream?.retire();
    this.#stream = new Stream(socket, this.#address, () => this.#avoidStreams(FAILED_SECONDS));
    this.#isProven = true;
  }

  /** @param {Reply} reply to an upgrade that has had a connection @param {boolean} wasOvertaken */
  #noteFailure(reply, wasOvertaken) {
    if (reply.timedOut && !wasOvertaken) return; // the address answers nothing
    const wasProven = this.#isProven;
    this.#isProven = false;
    this.#avoidStreams(reply.transient ? FAILED_SECONDS : REFUSED_SECONDS);
    if (reply.status !== 0) {
      if (!reply.transient && reply.status !== 401) this.#refusal = `the upgrade got HTTP ${reply.status}`;
      return;
    }
    if (wasProven) return; // a balancer may have chosen a member that was frozen or dying
    if (reply.timedOut) this.#fallBack("the upgrade got no response");
    else this.#refusal = "the upgrade's connection was closed";
  }

  /** Is for an address that serves single requests, but no stream. @param {string} cause */
  #fallBack(cause) {
    this.#refusal = undefined;
    this.#avoidStreams(REFUSED_SECONDS);
    if (reported.has(this.#address)) return;
    reported.add(this.#address);
    console.warn(
      `ticketing: no stream to ${this.#address}, because ${cause}. Calls are sent as single requests, which cost more. ` +
        "See docs/STREAMS.md in Ticketing's manual",
    );
  }

  /** @param {number} seconds */
  #avoidStreams(seconds) {
    this.#singlyUntil = now() + seconds;
  }
}
