// The fence's own statements, for any PostgreSQL driver. They follow the rules of client/RULES.md in Ticketing's repository.
import { FenceError } from "../errors.mjs";

/** @import { Group } from "./group.mjs" */

/**
 * Runs a statement in the transaction, and returns its row count. All values are text, which no driver or library converts.
 * @typedef {(text: string, values?: string[]) => Promise<number | null>} Send
 */

const MAX_IDLE_MILLISECONDS = 2 ** 31 - 1;
const OUT_OF_RANGE = "22003";
const EARLY_COMMIT = "only the fence may commit this transaction";

// Lowers the idle timeout, unless it is stricter already, and stores the token for each key that has no higher one. A row is
// rewritten even if its token stays, so that older snapshots conflict with it. The order of bytea is the fence's lock order.
const raise = `
  WITH limited AS (
    SELECT CASE WHEN current_setting('idle_in_transaction_session_timeout')::interval NOT BETWEEN '1ms' AND $3::text::interval
      THEN set_config('idle_in_transaction_session_timeout', $3::text, true) END
  )
  INSERT INTO ticketing_fence AS f (name, token)
  SELECT decode(name, 'hex'), token::bigint
  FROM limited, unnest(string_to_array($1::text, ','), string_to_array($2::text, ',')) AS claim (name, token) ORDER BY 1
  ON CONFLICT (name) DO UPDATE SET token = excluded.token WHERE f.token <= excluded.token`;

// A commit evaluates this cursor and fails, so nothing commits while it is open. random() keeps the planner from evaluating it.
const forbidCommit = `DECLARE ticketing_fence CURSOR WITH HOLD FOR SELECT ('${EARLY_COMMIT}' || left(random()::text, 0))::int`;

/** Checks the holders' tokens, and makes any commit fail until `allowCommit`. @param {Send} send @param {Group} group */
export async function guard(send, group) {
  const byName = group.tokens();
  const names = [...byName.keys()];
  const tokens = [...byName.values()];
  const milliseconds = Math.min(Math.ceil(group.remaining() * 1000), MAX_IDLE_MILLISECONDS);
  if (!(milliseconds > 0)) throw new FenceError("expired", "the lease has expired");

  const raised = await send(raise, [names.join(), tokens.join(), `${milliseconds}ms`]).catch((error) => {
    if (error?.code !== OUT_OF_RANGE) throw error;
    throw new FenceError("token_column", "ticketing_fence.token is too small for this token; change the column to bigint", error);
  });
  if (raised !== names.length) throw new FenceError("stale", `token ${[...new Set(tokens)].join(" or ")} is stale: a later holder has passed`);
  await send(forbidCommit);
}

/** The cursor ends with its transaction, so closing it also proves that this is still the fenced one. @param {Send} send */
export async function allowCommit(send) {
  await send("CLOSE ticketing_fence").catch((error) => {
    throw transactionLost(error);
  });
}

/** Reports whether the database has refused a commit between `guard` and `allowCommit`. @param {unknown} error */
export function isEarlyCommit(error) {
  return String(Object(error).message).includes(EARLY_COMMIT);
}

/** @param {unknown} [cause] */
export function transactionLost(cause) {
  if (cause instanceof FenceError && cause.code === "transaction_lost") return cause;
  return new FenceError("transaction_lost", "the fenced transaction ended or failed before its commit", cause);
}
