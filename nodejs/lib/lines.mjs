// Reads and writes the lines of a stream.
import { setImmediate } from "./clock.mjs";

/** @import { Writable } from "node:stream" */

export const MAX_REPLY_CHARACTERS = 1 << 20;
const LINES_PER_WRITE = 32; // the server begins with these while the next are being made

/** Parses input that arrives in pieces of any size. */
export class ReplyReader {
  #unfinished = "";
  #onReply;

  /** @param {(reply: Record<string, any>) => void} onReply */
  constructor(onReply) {
    this.#onReply = onReply;
  }

  /** Reports each line that the text completes. Returns false at one that is too long or no JSON object, which ends the stream. @param {string} text */
  read(text) {
    let start = 0;
    for (let end = text.indexOf("\n"); end >= 0; end = text.indexOf("\n", start)) {
      const reply = parse(this.#unfinished + text.slice(start, end));
      if (!reply) return false;
      this.#unfinished = "";
      start = end + 1;
      this.#onReply(reply);
    }
    this.#unfinished += text.slice(start);
    return this.#unfinished.length <= MAX_REPLY_CHARACTERS;
  }
}

/** @param {string} line @returns {Record<string, any> | undefined} */
function parse(line) {
  if (line.length > MAX_REPLY_CHARACTERS) return undefined;
  try {
    const value = JSON.parse(line);
    return typeof value === "object" && value !== null && !Array.isArray(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/**
 * A line on its way. Emptying its text withdraws it.
 * @typedef {{text: string, isWritten: boolean}} Line
 */

/** Writes the lines of one turn of the event loop together. While the socket is full, it keeps all but the urgent ones back. */
export class LineWriter {
  #socket;
  /** @type {Line[]} */
  #urgent = [];
  /** @type {Line[]} */
  #ordinary = [];
  #isPlanned = false; // a flush at the end of this turn

  /** @param {Writable} socket */
  constructor(socket) {
    this.#socket = socket;
    socket.on("drain", () => this.#flush());
  }

  /** @param {Line} line @param {boolean} isUrgent @param {boolean} isAlone whether no other call is open, so that none is likely to follow */
  add(line, isUrgent, isAlone) {
    (isUrgent ? this.#urgent : this.#ordinary).push(line);
    if (isAlone) {
      this.#flush();
      return;
    }
    // A waiter may need the key, so the first release of a turn does not wait for its end.
    const leads = isUrgent && !this.#isPlanned;
    if (leads || this.#urgent.length + this.#ordinary.length >= LINES_PER_WRITE) this.#flush();
    if (this.#isPlanned) return;
    this.#isPlanned = true;
    setImmediate(this.#endTurn);
  }

  #endTurn = () => {
    this.#isPlanned = false;
    this.#flush();
  };

  #flush() {
    const socket = this.#socket;
    if (socket.destroyed) return;
    let text = take(this.#urgent, Infinity);
    do {
      if (!socket.writableNeedDrain) text += take(this.#ordinary, LINES_PER_WRITE);
      if (text !== "") socket.write(text);
      text = "";
    } while (this.#ordinary.length > 0 && !socket.writableNeedDrain);
  }
}

/** Removes the first lines of a queue, and returns their text. @param {Line[]} queue @param {number} count */
function take(queue, count) {
  if (queue.length === 0) return "";
  let text = "";
  for (const line of queue.splice(0, count)) {
    text += line.text;
    line.isWritten = true;
  }
  return text;
}
