// Decides when to dial a stream, and when calls are single requests instead. It has no I/O and no clock, and its times are in seconds.
// client/RULES.md states the rule, and all clients run client/testdata/fallback.json.

export const CONNECT_SECONDS = 7; // of a dial, with its TLS handshake
export const UPGRADE_SECONDS = 2; // of a dial that has connected, for the response
const PATIENCE_SECONDS = 0.5; // after which a dial is overdue
const PATIENCE_SHARE = 1 / 3; // of a call's limit, if that is less
const MAX_SPACING_SECONDS = 2; // between dials
const BRIEF_SECONDS = 1; // until the next trial, after a failure that may pass
const LASTING_SECONDS = 60; // until the next trial, after any other
const PERSISTENT_SECONDS = 5; // of trials that get 5xx, after which that failure counts as lasting

const SERVED = [200, 201, 202, 204, 404, 409, 410]; // the statuses which show that single requests reach the API

/**
 * What a call does next. One that waits asks again at `until`, and whenever a dial or a probe ends.
 * @typedef {{way: "wait" | "old" | "probe" | "single", dials: boolean, until: number}} Decision
 */

/** Returns after how long a call with this limit stops relying on a dial. @param {number} limit */
export function patienceOf(limit) {
  return Math.min(PATIENCE_SECONDS, limit * PATIENCE_SHARE);
}

/** The record of one address. A trial is a dial that follows a served request, so only its failure blames the upgrade. */
export class Fallback {
  // Whether the address has fallen back.
  isSingly = false;
  /** @type {((cause: string) => void) | undefined} */
  #warn;
  #hasWorked = false;
  #cause = ""; // of a refusal; its warning awaits a single request that is served
  #nextTrial = -Infinity;
  #failingSince = Infinity;
  #firstDial = Infinity; // -Infinity once a dial has failed, so that every call finds it overdue
  #nextDial = -Infinity;
  #spacing = PATIENCE_SECONDS;
  #nextProbe = -Infinity;
  #trialConnected = Infinity;

  /** @param {(cause: string) => void} warn is called at most once */
  constructor(warn) {
    this.#warn = warn;
  }

  /**
   * Directs a call that finds no current stream.
   * @param {number} time @param {number} limit the whole time that its attempt has for connecting
   * @param {boolean} isUrgent @param {boolean} hasOld @returns {Decision}
   */
  route(time, limit, isUrgent, hasOld) {
    if (this.isSingly) return { way: "single", dials: false, until: Infinity };
    const dials = time >= this.#nextDial;
    if (dials) {
      this.#firstDial = Math.min(this.#firstDial, time);
      this.#nextDial = time + this.#spacing;
      this.#spacing = Math.min(2 * this.#spacing, MAX_SPACING_SECONDS);
    }
    const patience = patienceOf(limit);
    const overdue = this.#firstDial + patience;
    if (time < overdue) return { way: "wait", dials, until: overdue };
    if (hasOld) return { way: "old", dials, until: Infinity };
    const trialOverdue = this.#trialConnected + patience;
    if (isUrgent || time >= trialOverdue) return { way: "single", dials, until: Infinity };
    if (time >= this.#nextProbe) {
      this.#nextProbe = time + limit;
      return { way: "probe", dials, until: Infinity };
    }
    return { way: "wait", dials, until: Math.min(this.#nextDial, this.#nextProbe, trialOverdue) };
  }

  /** Records a new stream. The other dials are closed, and not reported. */
  opened() {
    this.isSingly = false;
    this.#cause = "";
    this.#nextTrial = -Infinity;
    this.#failingSince = Infinity;
    this.startOver();
  }

  /** Records the first line of a stream. */
  delivered() {
    this.#hasWorked = true;
  }

  /** Records a stream that has failed a call before it delivered any line. @param {number} time */
  barren(time) {
    if (this.#hasWorked) this.#hasWorked = false; // the server may have frozen just after the upgrade
    else this.#fallBack(time + BRIEF_SECONDS);
  }

  /** Records that a trial has its connection. The calls that wait ask again. @param {number} time */
  trialConnected(time) {
    this.#trialConnected = time;
  }

  /** Records a dial that has failed to connect, other than by a timeout. @param {number} time @param {boolean} isTrial */
  unreachable(time, isTrial) {
    this.startOver();
    if (isTrial) this.#nextTrial = time + BRIEF_SECONDS;
  }

  /** Records a dial that has connected, and then got no response. @param {number} time @param {string} cause @param {boolean} isTrial */
  unanswered(time, cause, isTrial) {
    this.#firstDial = -Infinity;
    if (isTrial) this.#giveUp(time, `the upgrade failed: ${cause}`);
  }

  /** Records the response to an upgrade that has opened no stream. @param {number} time @param {number} status @param {boolean} isTrial */
  refused(time, status, isTrial) {
    const cause = `the upgrade got HTTP ${status}`;
    const mayPass = status === 408 || status === 429 || status >= 500;
    if (status === 401) {
      this.#fallBack(time + LASTING_SECONDS);
    } else if (mayPass && isTrial) {
      this.#fallBack(time + BRIEF_SECONDS);
      this.#failingSince = status >= 500 ? Math.min(this.#failingSince, time) : Infinity;
      if (time >= this.#failingSince + PERSISTENT_SECONDS) this.#giveUp(time, cause);
    } else if (mayPass) {
      this.#firstDial = -Infinity;
    } else if (isTrial) {
      this.#giveUp(time, cause);
    } else {
      this.#fallBack(time + LASTING_SECONDS);
      this.#cause = cause;
    }
  }

  /**
   * Records a single request that `route` has ordered. Returns whether to dial a trial, or to fail the calls that wait.
   * @param {number} time @param {number | "failed" | "timeout"} ending its caller's leaving counts as a timeout
   * @param {boolean} isProbe @returns {"nothing" | "trial" | "fail"}
   */
  judge(time, ending, isProbe) {
    if (isProbe) this.#nextProbe = -Infinity;
    const hasOpenedMeanwhile = this.#firstDial === Infinity && !this.isSingly;
    if (hasOpenedMeanwhile || ending === "timeout") return "nothing";
    if (ending === "failed" || ending === 408 || ending >= 500) {
      this.#failingSince = Infinity;
      return isProbe ? "fail" : "nothing";
    }
    if (!SERVED.includes(ending)) return "nothing";
    if (this.#cause) this.#warnOnce(this.#cause);
    if (time < this.#nextTrial) return "nothing";
    this.#nextTrial = time + CONNECT_SECONDS + UPGRADE_SECONDS;
    return "trial";
  }

  /** Lets the next call dial at once, and wait for that dial. */
  startOver() {
    this.#firstDial = Infinity;
    this.#nextDial = -Infinity;
    this.#spacing = PATIENCE_SECONDS;
    this.#nextProbe = -Infinity;
    this.#trialConnected = Infinity;
  }

  /** @param {number} nextTrial */
  #fallBack(nextTrial) {
    this.isSingly = true;
    this.#nextTrial = nextTrial;
  }

  /** @param {number} time @param {string} cause */
  #giveUp(time, cause) {
    this.#fallBack(time + LASTING_SECONDS);
    this.#warnOnce(cause);
  }

  /** @param {string} cause */
  #warnOnce(cause) {
    const warn = this.#warn;
    this.#warn = undefined;
    warn?.(cause);
  }
}
