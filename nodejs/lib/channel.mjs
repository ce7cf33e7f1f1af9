// Sends a call on a stream or as a single request, as the rule of fallback.mjs decides (H27).
import { afterDelay, asProbe, isUrgent, operationOf, requestOf } from "./attempt.mjs";
import { Alarm, now } from "./clock.mjs";
import { Dial } from "./dial.mjs";
import { Fallback } from "./fallback.mjs";
import { Reply } from "./reply.mjs";
import { offAbort, onAbort } from "./signals.mjs";
import { Stream } from "./stream.mjs";

/** @import { Socket } from "node:net" */
/** @import { Attempt } from "./attempt.mjs" */
/** @import { Transport } from "./transport.mjs" */

const UNATTENDED_DIAL_SECONDS = 1; // for connecting, after the last call has ended; it delays an exit

/**
 * A call that has found no current stream.
 * @typedef {{attempt: Attempt, resolve: (reply: Reply | Promise<Reply>) => void, abandon: () => void}} Waiter
 */

/** @type {Set<string>} the addresses whose fallback has been logged */
const reported = new Set();

/** Sends the attempts of all callers to one address with one token. It keeps the process alive only for foreground calls. */
export class Channel {
  #transport;
  #address;
  #token;
  #usesStreams;
  #fallback = new Fallback((cause) => this.#warn(cause));
  /** @type {Stream | undefined} the current stream, or the old one */
  #stream;
  /** @type {Set<Dial>} */
  #dials = new Set();
  /** @type {Set<Waiter>} in the order of their arrival */
  #waiters = new Set();
  #foregroundWaiters = 0;
  #streamlessCalls = 0; // that have found no current stream, and have not ended
  #alarm = new Alarm((time) => this.#directAll(time));

  /** @param {Transport} transport @param {string} address @param {string} token @param {boolean} usesStreams */
  constructor(transport, address, token, usesStreams) {
    this.#transport = transport;
    this.#address = address;
    this.#token = token;
    this.#usesStreams = usesStreams;
  }

  /** Sends a call once, and reports any failure in the reply. @param {Attempt} attempt @returns {Promise<Reply>} */
  attempt(attempt) {
    const operation = this.#usesStreams ? operationOf(attempt) : undefined;
    if (operation === undefined) return this.#sendSingly(attempt);
    if (this.#stream?.isUsable(attempt.began) && !this.#stream.isOld) return this.#stream.attempt(attempt, operation);
    return this.#sendWithoutStream(attempt);
  }

  /** @param {Attempt} attempt @returns {Promise<Reply>} */
  async #sendWithoutStream(attempt) {
    this.#streamlessCalls++;
    const reply = await new Promise((resolve) => {
      /** @type {Waiter} */
      const waiter = { attempt, resolve, abandon: () => this.#timeOut(waiter) };
      this.#waiters.add(waiter);
      if (!attempt.isBackground) this.#foregroundWaiters++;
      this.#alarm.keepAlive(this.#foregroundWaiters > 0);
      onAbort(attempt.signal, waiter.abandon);
      this.#direct(waiter, attempt.began);
    });
    this.#streamlessCalls--;
    if (this.#streamlessCalls === 0) this.#endUnattendedDials();
    return reply;
  }

  /** Sends a call, or lets it wait. @param {Waiter} waiter @param {number} time */
  #direct(waiter, time) {
    const { attempt } = waiter;
    if (!this.#waiters.has(waiter)) return;
    const givesUpAt = attempt.began + attempt.limit;
    const stream = this.#stream?.isUsable(time) ? this.#stream : undefined;
    if (stream && !stream.isOld && time < attempt.callerDeadline) {
      this.#release(waiter, this.#sendOn(stream, afterDelay(attempt, time)));
      return;
    }
    if (time >= givesUpAt || time >= attempt.callerDeadline) {
      this.#timeOut(waiter);
      return;
    }
    const { way, dials, until } = this.#fallback.route(time, attempt.limit, isUrgent(attempt), stream !== undefined);
    if (dials) this.#dial(false);
    if (way === "wait") this.#alarm.ringBy(Math.min(until, givesUpAt));
    else if (way === "old" && stream) this.#release(waiter, this.#sendOn(stream, afterDelay(attempt, time)));
    else this.#release(waiter, this.#sendInstead(afterDelay(attempt, time), way === "probe"));
  }

  /** @param {number} time */
  #directAll(time) {
    const waiters = [...this.#waiters];
    for (const waiter of waiters) {
      if (isUrgent(waiter.attempt)) this.#direct(waiter, time);
    }
    for (const waiter of waiters) {
      if (!isUrgent(waiter.attempt)) this.#direct(waiter, time);
    }
  }

  /** @param {Waiter} waiter @param {Reply | Promise<Reply>} reply */
  #release(waiter, reply) {
    const wasWaiting = this.#waiters.delete(waiter);
    if (wasWaiting && !waiter.attempt.isBackground) this.#foregroundWaiters--;
    this.#alarm.keepAlive(this.#foregroundWaiters > 0);
    offAbort(waiter.attempt.signal, waiter.abandon);
    waiter.resolve(reply);
  }

  /** @param {Waiter} waiter */
  #timeOut(waiter) {
    this.#release(waiter, Object.assign(new Reply(), { timedOut: true, text: `${this.#address}: timed out` }));
  }

  /** Fails the calls that wait, none of which has been sent. @param {Partial<Reply>} failure */
  #failAll(failure) {
    for (const waiter of this.#waiters) this.#release(waiter, Object.assign(new Reply(), failure));
  }

  /** @param {Stream} stream @param {Attempt} attempt */
  #sendOn(stream, attempt) {
    const operation = operationOf(attempt);
    return operation === undefined ? this.#sendSingly(attempt) : stream.attempt(attempt, operation);
  }

  /** @param {Attempt} attempt */
  #sendSingly(attempt) {
    return this.#transport.attempt(this.#address, requestOf(attempt, this.#token), attempt.deadline - attempt.began, attempt.signal);
  }

  /** Sends a single request in place of a call on a stream, and learns from its reply. @param {Attempt} attempt @param {boolean} isProbe */
  async #sendInstead(attempt, isProbe) {
    const reply = await this.#sendSingly(isProbe ? asProbe(attempt) : attempt);
    reply.wasProbe = isProbe;
    const time = now();
    const reaction = this.#fallback.judge(time, reply.timedOut ? "timeout" : reply.status || "failed", isProbe);
    if (reaction === "trial") this.#dial(true);
    if (reaction === "fail") this.#failAll({ text: reply.describe(), untrusted: reply.untrusted });
    const [oldest] = this.#waiters;
    if (isProbe && oldest) this.#direct(oldest, time);
    return reply;
  }

  /** @param {boolean} isTrial */
  #dial(isTrial) {
    const onConnect = () => {
      if (!isTrial || !this.#dials.has(dial)) return;
      this.#fallback.trialConnected(now());
      this.#directAll(now());
    };
    /** @type {Dial} */
    const dial = new Dial(this.#transport, this.#address, this.#token, isTrial, onConnect, (reply, socket) => {
      const isWanted = this.#dials.delete(dial);
      if (socket) this.#adopt(socket);
      else if (isWanted) this.#noteFailure(reply, isTrial);
    });
    this.#dials.add(dial);
  }

  /** @param {Socket} socket */
  #adopt(socket) {
    for (const dial of this.#dials) this.#cancel(dial);
    this.#stream?.retire();
    this.#stream = new Stream(socket, this.#address, this.#fallback);
    this.#fallback.opened();
    this.#directAll(now());
  }

  /** @param {Reply} reply to an upgrade @param {boolean} isTrial */
  #noteFailure(reply, isTrial) {
    if (reply.timedOut && !reply.connected) return;
    const time = now();
    if (reply.status !== 0) {
      this.#fallback.refused(time, reply.status, isTrial);
    } else if (reply.connected) {
      this.#fallback.unanswered(time, reply.timedOut ? "it got no response" : "its connection was closed", isTrial);
    } else {
      this.#fallback.unreachable(time, isTrial);
      this.#failAll({ text: reply.text, untrusted: reply.untrusted });
    }
    if (this.#fallback.isSingly) this.#stream?.retire();
    this.#directAll(time);
  }

  /** A dial to a host that does not respond would keep the process alive. One to a live server gets time to connect. */
  #endUnattendedDials() {
    const connecting = [...this.#dials].filter((dial) => !dial.isConnected);
    for (const dial of connecting) {
      if (dial.isTrial || this.#stream?.isUsable(now())) dial.endWithin(UNATTENDED_DIAL_SECONDS);
      else this.#cancel(dial);
    }
    if (connecting.length > 0 && this.#dials.size === 0) this.#fallback.startOver();
  }

  /** @param {Dial} dial */
  #cancel(dial) {
    this.#dials.delete(dial);
    dial.abort();
  }

  /** @param {string} cause */
  #warn(cause) {
    if (reported.has(this.#address)) return;
    reported.add(this.#address);
    console.warn(
      `ticketing: no stream to ${this.#address}, because ${cause}. Calls are sent as single requests, which cost more. ` +
        "See docs/STREAMS.md in Ticketing's manual",
    );
  }
}
