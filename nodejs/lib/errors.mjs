/**
 * `code` is that of the HTTP API, such as "unavailable" or "not_found", or else one of "wait_timeout", "lease_lost",
 * "no_response", "untrusted_server" and "unexpected_response". `problem` has the other fields of the API's error.
 */
export class TicketingError extends Error {
  /**
   * @param {string} code
   * @param {string} message
   * @param {{keys?: string[], ended?: string, reason?: string, detail?: string}} [problem]
   * @param {unknown} [cause]
   */
  constructor(code, message, problem = {}, cause = undefined) {
    super(message, cause === undefined ? {} : { cause });
    this.name = "TicketingError";
    this.code = code;
    this.problem = problem;
  }
}

/** The fence has rejected a holder, a query or a commit. */
export class FenceError extends Error {
  /**
   * @param {"stale" | "expired" | "transaction_lost" | "outside_fence" | "token_column"} code
   * @param {string} message
   * @param {unknown} [cause]
   */
  constructor(code, message, cause) {
    super(message, cause === undefined ? {} : { cause });
    this.name = "FenceError";
    this.code = code;
  }
}

/**
 * Lets `instanceof` accept the errors of every copy of this module. A bundler such as that of Next.js can load several.
 * @param {Function} type @param {string} name
 */
function recognizeCopies(type, name) {
  const mark = Symbol.for(`@ticketing-go/ticketing ${name}`);
  Object.defineProperty(type.prototype, mark, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    /** @param {unknown} value */
    value(value) {
      return this === type ? Object(value)[mark] === true : Function.prototype[Symbol.hasInstance].call(this, value);
    },
  });
}

recognizeCopies(TicketingError, "TicketingError");
recognizeCopies(FenceError, "FenceError");
