// Lets calls wait for a stream that is being opened, each for as long as it can afford.
import { isUrgent } from "./attempt.mjs";
import { Alarm, now } from "./clock.mjs";
import { offAbort, onAbort } from "./signals.mjs";

/** @import { Socket } from "node:net" */
/** @import { Attempt } from "./attempt.mjs" */
/** @import { Reply } from "./reply.mjs" */
/** @import { Transport } from "./transport.mjs" */

const DIAL_SECONDS = 1; // a later call dials again, because TCP repeats a lost dial ever more slowly
const MAX_PATIENCE_SECONDS = 1; // of a call, for the response to the upgrade
const UPGRADE_SECONDS = 7; // for that response, after the calls have gone on without it
const OVERTAKEN_SECONDS = 1; // for that response, once the address has answered a single request

/** One request for an upgrade. It keeps the process alive only while a foreground call waits. */
export class Opening {
  hasEnded = false;
  // Whether the address has answered a single request while the upgrade was unanswered.
  wasOvertaken = false;
  /** @type {Reply | undefined} why there is no connection */
  failure;
  #began = now();
  #connectedAt = Infinity;
  #endsAt = Infinity;
  #share;
  #abort;
  #alarm = new Alarm((time) => this.#expire(time));
  /** @type {Map<() => void, Attempt>} by the function that ends its wait */
  #waiters = new Map();
  #foregroundWaiters = 0;

  /**
   * @param {Transport} transport @param {string} address @param {string} token
   * @param {number} share of its time for a response that a call spends on the upgrade
   * @param {(reply: Reply, socket?: Socket) => void} onEnd is called before the waiters continue
   */
  constructor(transport, address, token, share, onEnd) {
    this.#share = share;
    this.#abort = transport.upgrade(
      address,
      token,
      () => this.#connect(),
      (reply, socket) => {
        this.hasEnded = true;
        if (!reply.connected) this.failure = reply;
        onEnd(reply, socket);
        this.#releaseAll();
      },
    );
  }

  get isConnected() {
    return this.#connectedAt < Infinity;
  }

  /** @param {number} time */
  takesCalls(time) {
    return !this.hasEnded && (this.isConnected || time - this.#began < DIAL_SECONDS);
  }

  /** Resolves when the opening has ended, the caller has left, or the attempt cannot wait any longer. @param {Attempt} attempt @returns {Promise<void>} */
  wait(attempt) {
    return new Promise((resolve) => {
      const release = () => {
        const wasWaiting = this.#waiters.delete(release);
        if (wasWaiting && !attempt.isBackground) this.#foregroundWaiters--;
        offAbort(attempt.signal, release);
        resolve();
        if (this.#foregroundWaiters === 0) this.#alarm.keepAlive(false);
        if (this.#waiters.size === 0 && !this.isConnected) this.#abort();
      };
      this.#waiters.set(release, attempt);
      onAbort(attempt.signal, release);
      this.#alarm.ringBy(this.#patienceEnds(attempt));
      if (attempt.isBackground) return;
      this.#foregroundWaiters++;
      this.#alarm.keepAlive(true);
    });
  }

  /** Notes that the address has answered a single request. A member that was only frozen will now answer the upgrade too. */
  overtake() {
    if (this.hasEnded || !this.isConnected) return;
    this.wasOvertaken = true;
    this.#endsAt = Math.min(this.#endsAt, now() + OVERTAKEN_SECONDS);
    this.#alarm.ringBy(this.#endsAt);
  }

  #connect() {
    this.#connectedAt = now();
    this.#endsAt = this.#connectedAt + UPGRADE_SECONDS;
    this.#alarm.ringBy(this.#nextLimit());
  }

  /** Without a connection, a single request would do no better. @param {Attempt} attempt */
  #patienceEnds({ began, wait, deadline }) {
    if (!this.isConnected) return deadline;
    const slack = deadline - wait - Math.max(began, this.#connectedAt);
    return this.#connectedAt + Math.min(this.#share * slack, MAX_PATIENCE_SECONDS);
  }

  #nextLimit() {
    let next = this.#endsAt;
    for (const attempt of this.#waiters.values()) next = Math.min(next, this.#patienceEnds(attempt));
    return next;
  }

  /** @param {number} time */
  #expire(time) {
    for (const [release, attempt] of this.#waiters) {
      if (this.#patienceEnds(attempt) <= time) release();
    }
    if (time >= this.#endsAt) this.#abort();
    if (!this.hasEnded) this.#alarm.ringBy(this.#nextLimit());
  }

  /** The calls continue in this order. */
  #releaseAll() {
    for (const [release, attempt] of this.#waiters) {
      if (isUrgent(attempt)) release();
    }
    for (const release of this.#waiters.keys()) release();
    this.#alarm.stop();
  }
}
