// Runs the case of connections_test.go that its argument names.
import { copyFileSync } from "node:fs";
import process, { argv, env } from "node:process";
import { createCart, hold, lookup } from "../hold.mjs";
import { Cluster } from "../lib/cluster.mjs";

const { CA_FILE = "", OTHER_CA_FILE = "", EXPIRED_URL = "", PROXY_URL = "", TLS_URL = "" } = env;
const seat = ["seat-12"];

/** @param {Promise<unknown>} call */
function outcome(call) {
  return call.catch((error) => error.code);
}

/** The wait is longer than the test's patience, so a failure must come at once. @param {import("../hold.mjs").Settings} [settings] */
function attempt(settings) {
  return outcome(hold(seat, 600, () => "held", { waitSeconds: 3600, ...settings }));
}

/** @param {number} count */
async function holdInTurn(count) {
  for (let round = 0; round < count; round++) await hold(seat, 600, () => {});
  console.log("done");
}

/** @type {Record<string, () => Promise<unknown>>} */
const cases = {
  "kept connections": () => holdInTurn(20),
  "closed connections": () => holdInTurn(5),

  async "trusted certificates"() {
    const named = await attempt({ url: TLS_URL, tls: CA_FILE });
    const withoutScheme = await attempt({ url: TLS_URL.replace("https://", ""), tls: CA_FILE });
    env.TICKETING_TLS = CA_FILE;
    console.log(named, withoutScheme, await attempt({ url: TLS_URL }), await attempt());
  },

  async "extra certificates"() {
    console.log(await attempt({ url: TLS_URL }));
  },

  async "untrusted certificates"() {
    const error = await hold(seat, 600, () => {}, { url: TLS_URL }).catch((error) => error);
    console.log(error.code, /certificate.*TICKETING_TLS/.test(error.message));
    console.log(
      await attempt({ url: [TLS_URL, EXPIRED_URL], tls: OTHER_CA_FILE }),
      await attempt({ url: EXPIRED_URL, tls: CA_FILE }),
      await outcome(createCart("cart", seat, 600, { url: TLS_URL })),
      await outcome(lookup(seat, { url: TLS_URL, tls: "system-roots" })),
    );
    console.log(await attempt({ url: [EXPIRED_URL, TLS_URL], tls: CA_FILE }));
  },

  async "check turned off in the environment"() {
    env.NODE_TLS_REJECT_UNAUTHORIZED = "0";
    const proxy = PROXY_URL.replace("://", "://shop:p%40ss@");
    console.log(
      await attempt({ url: TLS_URL }),
      await attempt({ url: TLS_URL, tls: OTHER_CA_FILE }),
      await attempt({ proxy, url: TLS_URL }),
      await attempt({ proxy, url: "https://ticketing.test", tls: CA_FILE }),
    );
  },

  // A hold makes such a call after a slow grant, and ignores its failure.
  async "single attempt at an untrusted member"() {
    const cluster = new Cluster({ url: [EXPIRED_URL, TLS_URL], tls: CA_FILE });
    const reply = await cluster.call("GET", "/v1/reservations/cart", { retrySeconds: 0 });
    console.log(reply.transient);
  },

  async "replaced CA file"() {
    const before = await attempt({ url: TLS_URL, tls: OTHER_CA_FILE });
    copyFileSync(CA_FILE, OTHER_CA_FILE);
    console.log(before, await attempt({ url: TLS_URL, tls: OTHER_CA_FILE }));
  },

  async "wrong settings"() {
    const settings = [
      { url: "" },
      { url: "http://127.0.0.1:port" },
      { url: TLS_URL, tls: `${CA_FILE}.missing` },
      { url: TLS_URL, tls: argv[1] },
      { url: TLS_URL, tls: "insecure-skip-verify" },
      { url: TLS_URL.replace("https://127.0.0.1", "http://0.0.0.0"), tls: CA_FILE },
      { proxy: TLS_URL.replace("https", "socks5") },
      { token: "one\ntwo" },
    ];
    console.log(...(await Promise.all(settings.map(attempt))));
  },

  // The list has only what keeps the process alive.
  async "idle connections"() {
    const proxy = PROXY_URL.replace("://", "://shop:p%40ss@");
    const secure = { url: TLS_URL, tls: CA_FILE };
    await attempt({ proxy, url: TLS_URL }); // fails in its tunnel
    console.log(await attempt({ proxy, ...secure }), await attempt(secure), await attempt());
    await new Promise(setImmediate);
    console.log(process.getActiveResourcesInfo().filter((name) => /TCP|TLS|Timeout/.test(name)));
  },

  async "proxy in the environment"() {
    console.log(await attempt(), await attempt({ url: TLS_URL, tls: CA_FILE }));
  },

  async "named proxy"() {
    const proxy = PROXY_URL.replace("://", "://shop:p%40ss@");
    console.log(
      await attempt({ proxy, url: "http://ticketing.test" }),
      await attempt({ proxy, url: TLS_URL, tls: CA_FILE }),
      await attempt({ proxy, url: TLS_URL }),
      await attempt({ proxy, url: "https://ticketing.test", tls: CA_FILE }),
    );
  },
};

await cases[argv[2]]();
