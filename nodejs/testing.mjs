// Starts a real ticketingd for an application's tests. README.md is the manual.
import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { env } from "node:process";
import { createInterface } from "node:readline";
import { createCart, findCart } from "./hold.mjs";
import { clearTimeout, pause, setTimeout } from "./lib/clock.mjs";
import { Cluster } from "./lib/cluster.mjs";
import { TicketingError } from "./lib/errors.mjs";
import { invalid } from "./lib/input.mjs";

/** @import { ChildProcess } from "node:child_process" */

const FLAGS = ["--data-dir=off", "--bind=off", "--http-bind=127.0.0.1:0", "--admin-bind=127.0.0.1:0", "--log-format=json"];
const START_SECONDS = 60;
const SHORTEST_LEASE_SECONDS = 1;
const POLL_SECONDS = 0.05;

/**
 * @typedef {object} TestServerOptions
 * @property {Record<string, number>} [semaphores] the capacity of each semaphore to create, by its name
 * @property {string} [program] the path of ticketingd; by default the variable TICKETINGD, or else the program on PATH
 */

/**
 * @typedef {object} TestServer
 * @property {string} url the address of the HTTP API, for the setting `url` or TICKETING_URL
 * @property {(id: string) => Promise<void>} expire ends a cart as if its lease had run out, in about a second, or fails with the code "not_found"
 * @property {() => Promise<void>} stop ends the server, and may be repeated
 */

/**
 * Starts a server in memory, on free ports of the loopback interface. It ends with this process at the latest.
 * @param {TestServerOptions} [options]
 * @returns {Promise<TestServer>}
 */
export async function start({ semaphores = {}, program = env.TICKETINGD || "ticketingd" } = {}) {
  const token = randomUUID();
  // The caller's variables could give the server a cluster, tokens or an audit log.
  const server = spawn(program, FLAGS, { env: { PATH: env.PATH, ADMIN_TOKEN: token }, stdio: ["ignore", "ignore", "pipe"] });
  await once(server, "spawn").catch((error) => {
    throw invalid(`cannot start ${program} (${error.code}): install ticketingd on PATH, or set TICKETINGD to its path`, error);
  });
  const exited = once(server, "exit");
  endWithThisProcess(server);

  async function stop() {
    server.ref();
    server.kill("SIGKILL");
    await exited;
  }

  try {
    const addresses = await awaitAddresses(server);
    const url = `http://${addresses.http}`;
    const admin = new Cluster({ url: addresses.admin, token, tls: "off" });
    for (const [name, capacity] of Object.entries(semaphores)) {
      const reply = await admin.call("PATCH", `/semaphores/-?name=${encodeURIComponent(name)}`, { body: { capacity } });
      if (reply.status !== 200 && reply.status !== 201) throw invalid(`cannot create the semaphore ${name}: ${reply.text.trim()}`);
    }
    server.unref();
    Object(server.stderr).unref();
    return { url, expire: (id) => expire(id, url, admin), stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** A test runner may kill its worker, which then runs no exit handler. The shell notices that its input has closed. @param {ChildProcess} server */
function endWithThisProcess(server) {
  const watcher = spawn("/bin/sh", ["-c", 'read -r _; kill -KILL "$0"', String(server.pid)], { stdio: ["pipe", "ignore", "ignore"] });
  watcher.unref();
  server.once("exit", () => watcher.kill());
}

/** Reads the ports that the server has chosen from its log. @param {ChildProcess} server @returns {Promise<{http: string, admin: string}>} */
function awaitAddresses(server) {
  const lines = createInterface({ input: Object(server.stderr) });
  const timer = setTimeout(() => lines.close(), 1000 * START_SECONDS);
  let log = "";
  return new Promise((resolve, reject) => {
    lines.on("line", (line) => {
      if (line.includes('"msg":"listening"')) resolve(JSON.parse(line));
      else log += `\n${line}`;
    });
    lines.on("close", () => reject(invalid(`${server.spawnfile} has not started as ticketingd does${log}`)));
  }).finally(() => clearTimeout(timer));
}

/**
 * No request shortens a lease. So this removes the cart, and lets a successor with its ID expire, which is then what the ID reports.
 * @param {string} id @param {string} url @param {Cluster} admin
 */
async function expire(id, url, admin) {
  const settings = { url, token: "", tls: "off" };
  await findCart(id, settings);
  const reply = await admin.call("POST", `/reservations/${encodeURIComponent(id)}/remove`, { body: { why: "a test has ended it" } });
  if (reply.status !== 200) throw new TicketingError("not_found", `cannot end the cart ${id}: ${reply.text.trim()}`);
  await createCart(id, [randomUUID()], SHORTEST_LEASE_SECONDS, settings);
  try {
    for (;;) {
      await pause(POLL_SECONDS, {});
      await findCart(id, settings);
    }
  } catch (error) {
    if (Object(error).code !== "not_found") throw error;
  }
}
