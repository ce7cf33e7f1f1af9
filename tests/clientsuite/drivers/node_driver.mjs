// Drives the Node.js package. The suite's README describes the protocol.
import { env, stdin } from "node:process";
import { createInterface } from "node:readline";
import { createCart, findCart, hold, lookup, seatMap, TicketingError } from "../../../nodejs/hold.mjs";

/** @type {Record<string, string>} */
const outcomes = {
  raised: "raised",
  lease_lost: "lost",
  wait_timeout: "timeout",
  unavailable: "unavailable",
  conflict: "conflict",
  busy: "busy",
  not_found: "not_found",
  unknown_semaphore: "unknown_semaphore",
  invalid: "invalid",
  no_leader: "indeterminate",
  no_response: "indeterminate",
};

const lines = createInterface({ input: stdin })[Symbol.asyncIterator]();
/** @type {import("../../../nodejs/hold.mjs").Cart | undefined} */
let cart;
let ended = "";
let admin = "";
/** @type {string[]} */
let seats = [];
let map = seatMap(seats);
/** @type {string | undefined} */
let states;

// The package reports a failed release only by a warning.
let warning = "";
console.warn = (/** @type {string} */ text) => {
  if (text.startsWith("not released")) warning = text;
  console.error(text);
};

/** @param {string | undefined} word */
function number(word) {
  return word === undefined ? undefined : Number(word);
}

/** @param {string | undefined} seconds */
function signalOf(seconds) {
  return seconds === undefined ? undefined : AbortSignal.timeout(1000 * Number(seconds));
}

/** @param {Record<string, string | undefined>} options */
async function runHold(options) {
  const { semaphore, keys = "" } = options;
  const work = async (/** @type {import("../../../nodejs/hold.mjs").ScopedHolder} */ holder) => {
    for (const fence of options.fences?.split(",") ?? []) {
      holder.markFenced(false);
      if (fence === "commit") holder.markFenced(true);
    }
    console.log(`held ${holder.token}`);
    const command = await lines.next();
    if (command.value === "raise") throw new TicketingError("raised", "the block's own error");
  };
  await hold(semaphore ? { semaphore } : keys.split(","), Number(options.lease ?? 30), work, {
    queue: options.queue ? options.queue === "true" : Boolean(semaphore),
    waitSeconds: number(options.wait),
    signal: signalOf(options.cancel ?? options.deadline),
    claimSeconds: number(options.claim),
    idleSeconds: number(options.idle),
    throwIfLost: options.throw_if_lost === undefined ? undefined : options.throw_if_lost === "true",
  });
}

/** @param {number} count @param {Record<string, string | undefined>} options */
async function runCrowd(count, { keys, lease = "30" }) {
  await Promise.all(Array.from({ length: count }, () => hold(listOf(keys), Number(lease), () => {})));
}

/** @param {string | undefined} word */
function listOf(word) {
  return word ? word.split(",") : [];
}

/** @param {string} word */
function listsOf(word) {
  return word.split("/").map(listOf);
}

/** @param {Record<string, string | undefined>} options */
function rowsOf({ rows = "", row_length }) {
  if (row_length === undefined) return listsOf(rows);
  const length = Number(row_length);
  return Array.from({ length: Math.ceil(seats.length / length) }, (_, row) => seats.slice(row * length, (row + 1) * length));
}

async function endCart() {
  warning = "";
  ended = (await cart?.release()) ?? "";
  const code = /^not released: (\w+)/.exec(warning)?.[1];
  if (code) throw new TicketingError(code, warning);
}

/** The package has no admin client. @param {string} name @param {number} capacity */
async function setSemaphore(name, capacity) {
  const headers = { Authorization: `Bearer ${env.TICKETING_ADMIN_TOKEN}`, "Content-Type": "application/json" };
  const response = await fetch(`${admin}/semaphores/${name}`, { method: "PATCH", headers, body: JSON.stringify({ capacity }) });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
}

/** @param {string[]} words */
async function execute([command, ...words]) {
  const options = Object.fromEntries(words.map((word) => word.split("=")));
  const lease = Number(options.lease ?? 30);
  const limits = () => ({ timeoutSeconds: number(options.deadline), signal: signalOf(options.cancel) });
  ended = "";
  states = undefined;
  switch (command) {
    case "open":
      env.TICKETING_URL = words[0];
      return;
    case "admin":
      admin = words[0];
      return;
    case "set":
      return setSemaphore(words[0], Number(options.capacity));
    case "hold":
      return runHold(options);
    case "crowd":
      return runCrowd(Number(words[0]), options);
    case "create": {
      const wanted = options.pick ? { pick: Number(options.pick), from: listsOf(options.from ?? "") } : options.keys.split(",");
      cart = await createCart(words[0], wanted, lease, limits());
      return;
    }
    case "map":
      seats = options.seats ? Array.from({ length: Number(options.seats) }, (_, seat) => `seat-${seat}`) : listOf(options.keys);
      map = seatMap(seats);
      return;
    case "states":
      states = await map.states(limits());
      return;
    case "pick":
      cart = await map.pick(words[0], Number(options.count), lease, { rows: rowsOf(options), sold: () => listOf(options.sold), ...limits() });
      return;
    case "retire":
      return cart?.retire();
    case "get":
      cart = await findCart(words[0]);
      return;
    case "renew":
      return cart?.renew(lease);
    case "change":
      return cart?.change(options.keys.split(","));
    case "lookup":
      return lookup(options.keys.split(","));
    case "end":
      return endCart();
    default:
      throw new Error(`the package has no ${command}`);
  }
}

for (let line = await lines.next(); !line.done; line = await lines.next()) {
  let outcome = "ok";
  let detail = "";
  try {
    await execute(line.value.split(" "));
  } catch (error) {
    outcome = Object(error).name === "TimeoutError" ? "timeout" : "error";
    detail = JSON.stringify(String(error));
    if (error instanceof TicketingError) {
      outcome = outcomes[error.code] ?? "error";
      ended = error.problem.ended ?? "";
      detail = `outage=${error.cause !== undefined} ${detail}`;
    }
  }
  const fields = cart ? `token=${cart.token} keys=${cart.keys} expires_in_seconds=${cart.remaining()}` : "";
  console.log(states === undefined ? `done ${outcome} ${fields} ended=${ended} ${detail}` : `done ok states=${states}`);
}
