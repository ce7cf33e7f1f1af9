// Publishes each call of the HTTP API, with its retries, on a tracing channel of node:diagnostics_channel.
import { tracingChannel } from "node:diagnostics_channel";
import { performance } from "node:perf_hooks";
import { now } from "./clock.mjs";
import { TicketingError } from "./errors.mjs";

/** @import { Observation } from "../hold.mjs" */
/** @import { CallOptions } from "./cluster.mjs" */
/** @import { Reply } from "./reply.mjs" */

export const calls = tracingChannel("ticketing.call");

/**
 * Returns the reply of `call`, which must keep the observation's member up to date. No subscriber sees the reply.
 * @param {Pick<Observation, "operation" | "id" | "member">} subject @param {CallOptions} options
 * @param {(observation: Observation) => Promise<Reply>} call @returns {Promise<Reply>}
 */
export function trace(subject, options, call) {
  const began = now();
  /** @type {Observation} */
  const observation = { ...subject, startTime: performance.timeOrigin + 1000 * began, result: undefined, seconds: undefined };
  /** @type {Reply} */
  let reply;
  const run = async () => {
    try {
      reply = await call(observation);
      return resultOf(reply);
    } catch (error) {
      observation.result = resultOfError(error, options);
      throw error;
    } finally {
      observation.seconds = now() - began;
    }
  };
  return calls.tracePromise(run, observation).then(() => reply);
}

/** @param {Reply} reply */
function resultOf(reply) {
  if (reply.isReservation) return reply.status === 202 ? "waiting" : "ok";
  const isLookup = reply.status === 200 && typeof reply.body.keys === "object";
  if (reply.isMap || isLookup || reply.status === 204) return "ok";
  if (reply.code !== "no_response") return reply.code;
  return reply.isAtDeadline ? "timeout" : "indeterminate";
}

/** @param {unknown} error @param {CallOptions} options */
function resultOfError(error, { signal }) {
  if (error instanceof TicketingError && error !== signal?.reason) return error.code;
  return Object(error).name === "TimeoutError" ? "timeout" : "canceled";
}
