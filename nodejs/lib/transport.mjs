// Sends single requests over HTTP. No other file knows of sockets, TLS or proxies.
import { Buffer } from "node:buffer";
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { unescape } from "node:querystring";
import { createSecureContext } from "node:tls";
import { urlToHttpOptions } from "node:url";
import { clearTimeout, setTimeout } from "./clock.mjs";
import { invalid } from "./input.mjs";
import { Reply } from "./reply.mjs";

/** @import { Route } from "./input.mjs" */

/**
 * @typedef {object} Request
 * @property {string} method
 * @property {string} target the path and the query
 * @property {string} token
 * @property {boolean} [leave]
 * @property {string} [body]
 */

const IDLE_SECONDS = 4; // of a kept connection, which a firewall may forget without telling either end
const TUNNEL_SECONDS = 7; // for a proxy's response to CONNECT

/**
 * Keeps the connections to one cluster. Its agents have no limit, so no request waits for another (H1).
 * Unlike fetch and the global agents, they never take a proxy from the environment (H35).
 */
export class Transport {
  #plain;
  #secure;
  #proxy;
  #endpoints;

  /** @param {Route} route */
  constructor({ addresses, caFile, proxy }) {
    // Any module can change the defaults of maxSockets and rejectUnauthorized, the latter with NODE_TLS_REJECT_UNAUTHORIZED.
    const options = { keepAlive: true, maxSockets: Infinity, timeout: 1000 * IDLE_SECONDS };
    const secureOptions = { ...options, rejectUnauthorized: true, secureContext: caFile ? trustOnly(caFile) : undefined };
    this.#proxy = proxy ? new URL(proxy) : undefined;
    this.#plain = new http.Agent(options);
    this.#secure = this.#proxy ? new TunnelAgent(this.#proxy, secureOptions) : new https.Agent(secureOptions);
    this.#endpoints = Object.fromEntries(addresses.map((address) => [address, endpointOf(address)]));
  }

  /**
   * Sends a request once, and reports any failure in the reply.
   * @param {string} address @param {Request} request @param {number} seconds @param {AbortSignal} [signal]
   */
  async attempt(address, request, seconds, signal) {
    const reply = new Reply();
    /** @type {NodeJS.Timeout | undefined} */
    let timer;
    let abort = () => {};
    try {
      /** @type {http.IncomingMessage} */
      const response = await new Promise((resolve, reject) => {
        const outgoing = this.#open(address, request);
        abort = () => {
          reply.timedOut = true;
          reject(new Error("timed out"));
          outgoing.destroy();
        };
        timer = setTimeout(abort, Math.max(1, 1000 * seconds));
        signal?.addEventListener("abort", abort);
        observeConnection(outgoing, reply);
        outgoing.on("error", reject);
        outgoing.on("response", (incoming) => {
          incoming.setEncoding("utf8");
          incoming.on("data", (text) => (reply.text += text));
          incoming.on("error", reject);
          incoming.on("end", () => resolve(incoming));
        });
        outgoing.end(request.body);
      });
      const isJSON = response.statusCode !== 204 && response.headers["content-type"]?.toLowerCase().includes("json");
      if (isJSON) reply.body = JSON.parse(reply.text) ?? {};
      reply.ended = response.headers["ticketing-ended"]?.toString();
      reply.status = Number(response.statusCode);
    } catch (error) {
      // The error for a host with several IP addresses has only a code.
      reply.text = `${address}: ${Object(error).message || Object(error).code}`;
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
    }
    return reply;
  }

  /** @param {string} address @param {Request} request */
  #open(address, { method, target, token, leave }) {
    /** @type {Record<string, string>} */
    const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
    if (leave) headers["Ticketing-Leave"] = "true";
    const { url, hostname, port, prefix } = this.#endpoints[address];
    const path = prefix + target;
    if (url.protocol === "https:") return https.request({ hostname, port, method, path, headers, agent: this.#secure });
    if (!this.#proxy) return http.request({ hostname, port, method, path, headers, agent: this.#plain });
    return askProxy(this.#proxy, { method, path: url.origin + path, headers: { ...headers, Host: url.host }, agent: this.#plain });
  }
}

/** @param {string} address */
function endpointOf(address) {
  const url = new URL(address);
  const { hostname, port } = urlToHttpOptions(url);
  return { url, hostname, port, prefix: url.pathname.replace(/\/$/, "") };
}

/** Records whether a request has got a connection, and whether the certificate was rejected. @param {http.ClientRequest} outgoing @param {Reply} reply */
function observeConnection(outgoing, reply) {
  outgoing.on("socket", (socket) => {
    if (outgoing.reusedSocket) reply.connected = true;
    else socket.once(outgoing.protocol === "https:" ? "secureConnect" : "connect", () => (reply.connected = true));
  });
  outgoing.on("response", () => (reply.connected = true));
  outgoing.on("error", () => {
    reply.untrusted = !reply.connected && Boolean(Object(outgoing.socket).authorizationError);
  });
}

/** @param {string} caFile */
function trustOnly(caFile) {
  let ca;
  try {
    ca = readFileSync(caFile, "utf8");
  } catch (error) {
    throw invalid(`cannot read the CA file of tls or TICKETING_TLS: ${Object(error).message}`, error);
  }
  if (!ca.includes("CERTIFICATE-----")) throw invalid(`the CA file ${caFile} has no certificate in PEM format`);
  return createSecureContext({ ca });
}

/** @param {URL} proxy @param {http.RequestOptions & {headers: Record<string, string>}} options */
function askProxy(proxy, options) {
  const headers = { ...options.headers };
  if (proxy.username) {
    const credentials = Buffer.from(unescape(`${proxy.username}:${proxy.password}`));
    headers["Proxy-Authorization"] = `Basic ${credentials.toString("base64")}`;
  }
  return http.request(proxy.origin, { ...options, headers });
}

/** Speaks TLS through a proxy's tunnel. */
class TunnelAgent extends https.Agent {
  #proxy;

  /** @param {URL} proxy @param {https.AgentOptions} options */
  constructor(proxy, options) {
    super(options);
    this.#proxy = proxy;
  }

  /** @param {any} options @param {any} done @returns {undefined} */
  createConnection(options, done) {
    const host = options.host.includes(":") ? `[${options.host}]` : options.host;
    const path = `${host}:${options.port}`;
    const tunnel = askProxy(this.#proxy, { method: "CONNECT", path, headers: { Host: path }, agent: false, timeout: 1000 * TUNNEL_SECONDS });
    tunnel.on("timeout", () => tunnel.destroy(new Error("the proxy is silent")));
    tunnel.on("error", done);
    tunnel.on("connect", (response, socket) => {
      if (response.statusCode === 200) {
        done(null, Reflect.apply(Object(https.Agent.prototype).createConnection, this, [{ ...options, socket }]));
      } else {
        socket.destroy();
        done(new Error(`the proxy has refused the tunnel with HTTP ${response.statusCode}`));
      }
    });
    tunnel.end();
  }
}
