// A scripted member inside the program, so that a case can order its calls and the member's faults.
import { EventEmitter, once } from "node:events";
import http from "node:http";
import { createInterface } from "node:readline";

/** @import { Duplex } from "node:stream" */

const SWITCH = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ticketing-stream\r\n\r\n";
const CART = { serial: "1", state: "held", keys: ["found"], token: "1", expires_in_seconds: 600 };

/**
 * @typedef {object} Call
 * @property {number} stream counts from 1
 * @property {number} n
 * @property {string} op
 * @property {string} [id]
 * @property {number} [wait]
 * @property {Duplex} socket
 * @property {() => void} answer
 */

/** It has every cart, and never keeps the program alive. */
export class Member extends EventEmitter {
  url = "";
  upgrades = 0;
  /** @type {Call[]} */
  calls = [];
  /** @type {string[]} the targets of single requests */
  singles = [];
  /** @type {(call: Call) => void} */
  onCall = (call) => call.answer();
  /** @type {(accept: () => void) => void} */
  onUpgrade = (accept) => accept();

  static async start() {
    const member = new Member();
    const server = http.createServer((request, response) => {
      member.singles.push(String(request.url));
      if (request.method === "DELETE") response.writeHead(204).end();
      else response.writeHead(200, { "Content-Type": "application/json" }).end(JSON.stringify(CART));
    });
    server.on("connection", (socket) => socket.unref());
    server.on("upgrade", (_, socket) => {
      const stream = ++member.upgrades;
      socket.on("error", () => {});
      member.onUpgrade(() => member.#serve(socket, stream));
    });
    await once(server.listen(0, "127.0.0.1").unref(), "listening");
    member.url = `http://127.0.0.1:${Object(server.address()).port}`;
    return member;
  }

  /** Returns the first call that matches, once it has arrived. @param {(call: Call) => boolean} matches */
  async arrival(matches) {
    for (;;) {
      const call = this.calls.find(matches);
      if (call) return call;
      await once(this, "call");
    }
  }

  /** @param {Duplex} socket @param {number} stream */
  #serve(socket, stream) {
    socket.write(SWITCH);
    const lines = createInterface({ input: socket });
    lines.on("error", () => {});
    lines.on("line", (line) => {
      const fields = JSON.parse(line);
      const answer = () => socket.write(`${JSON.stringify({ n: fields.n, status: 200, ...CART })}\n`);
      const call = { ...fields, stream, socket, answer };
      this.calls.push(call);
      if (call.op !== "cancel") this.onCall(call);
      this.emit("call");
    });
  }
}
