// Asks for a stream in the background, within the time limits of a dial.
import { Alarm, now } from "./clock.mjs";
import { CONNECT_SECONDS, UPGRADE_SECONDS } from "./fallback.mjs";

/** @import { Socket } from "node:net" */
/** @import { Reply } from "./reply.mjs" */
/** @import { Transport } from "./transport.mjs" */

/** One request for an upgrade. It belongs to no caller, but Node.js cannot exit until it has connected or ended. */
export class Dial {
  isConnected = false;
  isTrial;
  /** Ends it as a timeout would. */
  abort;
  #endsAt = Infinity;
  #alarm = new Alarm((time) => this.#expire(time));

  /**
   * @param {Transport} transport @param {string} address @param {string} token @param {boolean} isTrial
   * @param {() => void} onConnect
   * @param {(reply: Reply, socket?: Socket) => void} onEnd is called once, with the socket if it now carries a stream
   */
  constructor(transport, address, token, isTrial, onConnect, onEnd) {
    this.isTrial = isTrial;
    this.endWithin(CONNECT_SECONDS);
    this.abort = transport.upgrade(
      address,
      token,
      () => {
        this.isConnected = true;
        this.#endsAt = Infinity;
        this.endWithin(UPGRADE_SECONDS);
        onConnect();
      },
      (reply, socket) => {
        this.#alarm.stop();
        onEnd(reply, socket);
      },
    );
  }

  /** Shortens the time for connecting, or for the response once it has connected. @param {number} seconds */
  endWithin(seconds) {
    this.#endsAt = Math.min(this.#endsAt, now() + seconds);
    this.#alarm.ringBy(this.#endsAt);
  }

  /** @param {number} time */
  #expire(time) {
    if (time >= this.#endsAt) this.abort();
    else this.#alarm.ringBy(this.#endsAt);
  }
}
