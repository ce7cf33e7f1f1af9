// Sends the calls of one turn of the event loop together (H27).
import { clearTimeout, now, setImmediate, setTimeout } from "./clock.mjs";
import { Reply } from "./reply.mjs";

/** @import { Transport } from "./transport.mjs" */

const MIN_CALLS = 4; // fewer would save little, and a member serves only 64 batches at once
const MAX_CALLS = 100;
const MAX_OPERATION_CHARACTERS = 2000;
const MAX_BATCHES_IN_FLIGHT = 8;
const SINGLY_SECONDS = 60; // how long calls avoid batches after one has failed
const GRACE_SECONDS = 0.25; // how long a batch may outlive the signal of one of its callers (H17)

/**
 * @typedef {object} Call
 * @property {string} operation in JSON
 * @property {number} seconds
 * @property {AbortSignal | undefined} signal
 * @property {(reply: Reply | undefined) => void} resolve
 */

/** Gathers the calls to one address with one token. It only resolves promises, so each caller continues in its own async context. */
export class Batcher {
  #transport;
  #address;
  #token;
  /** @type {Map<string, Call[]>} */
  #lanes = new Map();
  #hasReleased = false; // in this turn
  #isBusy = false; // the last turn with calls has sent a batch
  #inFlight = 0;
  #singlyUntil = 0;

  /** @param {Transport} transport @param {string} address @param {string} token */
  constructor(transport, address, token) {
    this.#transport = transport;
    this.#address = address;
    this.#token = token;
  }

  /**
   * Makes one attempt in a batch. Without a reply, the operation has had no effect, and the caller must send a single request.
   * @param {{op: string}} operation @param {number} seconds @param {AbortSignal} [signal]
   * @returns {Promise<Reply | undefined>}
   */
  attempt(operation, seconds, signal) {
    return new Promise((resolve) => {
      if (operation.op === "delete" && this.#leadsReleases()) return resolve(undefined);
      const call = { operation: JSON.stringify(operation), seconds, signal, resolve };
      if (call.operation.length > MAX_OPERATION_CHARACTERS) return resolve(undefined);
      this.#planFlush();

      // The calls of a batch time out together, and one signal interrupts them all.
      const name = `${operation.op} ${Math.floor(10 * seconds)} ${Boolean(signal)}`;
      const lane = this.#lanes.get(name) ?? [];
      lane.push(call);
      this.#lanes.set(name, lane);
    });
  }

  /** A waiter may need the key, so the first release of a turn does not wait for its end, unless the client is busy with batches. */
  #leadsReleases() {
    if (this.#hasReleased || this.#isBusy) return false;
    this.#planFlush();
    this.#hasReleased = true;
    return true;
  }

  #planFlush() {
    const isPlanned = this.#lanes.size > 0 || this.#hasReleased;
    if (!isPlanned) setImmediate(() => this.#flush());
  }

  #flush() {
    this.#hasReleased = false;
    this.#isBusy = false;
    for (const lane of this.#lanes.values()) {
      sendSingly(lane.filter((call) => call.signal?.aborted));
      const waiting = lane.filter((call) => !call.signal?.aborted);
      while (waiting.length >= MIN_CALLS && this.#inFlight < MAX_BATCHES_IN_FLIGHT && now() >= this.#singlyUntil) {
        this.#send(waiting.splice(0, MAX_CALLS));
      }
      sendSingly(waiting);
    }
    this.#lanes.clear();
  }

  /** @param {Call[]} calls */
  async #send(calls) {
    // Only a closed connection keeps the server from creating a reservation after its caller has left and deleted it.
    // That makes the other calls start again, so the response gets a grace, and is read first if it has arrived by then.
    const interruption = new AbortController();
    /** @type {NodeJS.Timeout | undefined} */
    let grace;
    const closeAfterReading = () => setImmediate(() => interruption.abort());
    const interrupt = () => {
      grace ??= setTimeout(closeAfterReading, 1000 * GRACE_SECONDS);
    };
    const body = `[${calls.map((call) => call.operation).join(",")}]`;
    const request = { method: "POST", target: "/v1/batch", token: this.#token, body };
    const seconds = Math.min(...calls.map((call) => call.seconds));

    this.#isBusy = true;
    this.#inFlight++;
    for (const call of calls) call.signal?.addEventListener("abort", interrupt);
    const whole = await this.#transport.attempt(this.#address, request, seconds, interruption.signal);
    for (const call of calls) call.signal?.removeEventListener("abort", interrupt);
    clearTimeout(grace);
    this.#inFlight--;

    if (hasResults(whole, calls.length)) {
      calls.forEach((call, index) => call.resolve(replyOf(whole, whole.body[index])));
      return;
    }
    whole.interrupted = interruption.signal.aborted;
    if (!whole.interrupted) this.#singlyUntil = now() + SINGLY_SECONDS;
    for (const call of calls) call.resolve(failureOf(whole));
  }
}

/** @param {Call[]} calls */
function sendSingly(calls) {
  for (const call of calls) call.resolve(undefined);
}

/** A proxy's page can have any status and body (H6). @param {Reply} whole @param {number} count */
function hasResults({ status, body }, count) {
  return status === 200 && Array.isArray(body) && body.length === count && body.every((result) => Number.isInteger(result?.status));
}

/** Returns the reply that a single request would have got. @param {Reply} whole @param {Record<string, any>} result */
function replyOf(whole, result) {
  const reply = new Reply(whole.sent);
  reply.connected = true;
  reply.batched = true;
  reply.status = result.status;
  reply.body = result;
  reply.ended = result.ended;
  if (result.status >= 300) reply.text = JSON.stringify(result);
  return reply;
}

/** Returns a call's share of a failed batch, or nothing if the server or a proxy has rejected batches as such. @param {Reply} whole */
function failureOf(whole) {
  if (whole.transient || whole.body.code === "unauthorized") return Object.assign(new Reply(), whole);
  if (whole.status >= 300) return undefined;

  // Something has reported success, so the operation may have taken effect.
  const reply = new Reply(whole.sent);
  reply.connected = true;
  reply.text = `a batch got HTTP ${whole.status} without its results`;
  return reply;
}
