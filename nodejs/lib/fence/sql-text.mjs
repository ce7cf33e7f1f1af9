// Finds statements that end a transaction. The database cannot refuse a ROLLBACK, and would commit whatever follows it in the same text.

const mentionsAnEnding = /\b(?:commit|end|rollback|abort|prepare)\b/i;

// A string with backslash escapes. Its parts may have line comments between them.
const escapedString = /'[^'\\]*(?:(?:\\[^]|'(?:\s|--[^\r\n]*[\r\n])*')[^'\\]*)*'/.source;

const otherTokens = [
  /--[^\r\n]*/, // a line comment
  /\/\*/, // the start of a block comment
  /'[^']*'/,
  /"[^"]*"/,
  /\$(?:[a-z_\x80-\uffff][\w\x80-\uffff]*)?\$/, // the start of a dollar-quoted string
  /[a-z_\x80-\uffff][\w$\x80-\uffff]*/, // a keyword or a name
  /\S/,
]
  .map((part) => part.source)
  .join("|");

/**
 * Reports whether any statement in the text commits, rolls back or prepares the transaction.
 * @param {string} text
 * @param {boolean} [alwaysEscapes] whether a backslash is an escape in every string, and not only in one that begins with E
 */
export function endsTransaction(text, alwaysEscapes = false) {
  if (!mentionsAnEnding.test(text)) return false;
  let inFunctionBody = false;
  for (const tokens of statements(text, alwaysEscapes)) {
    const [first, second, third] = tokens;
    if (first === "commit" || first === "abort") return true;
    if (first === "rollback" && second !== "to" && third !== "to") return true;
    if (first === "prepare" && second === "transaction" && third !== "as") return true;
    if (first === "end" && !inFunctionBody) return true;

    // The body of CREATE FUNCTION ... BEGIN ATOMIC has statements of its own, and closes with END.
    if (first === "end") inFunctionBody = false;
    const createsFunction = first === "create" && ["function", "procedure"].includes(tokens[second === "or" ? 3 : 1]);
    if (createsFunction) inFunctionBody ||= tokens.some((token, i) => token === "atomic" && tokens[i - 1] === "begin" && tokens[i + 1] !== "end");
  }
  return false;
}

/** Yields the tokens of each statement, in lowercase and without comments. @param {string} text @param {boolean} alwaysEscapes */
function* statements(text, alwaysEscapes) {
  const scanner = new RegExp(`${alwaysEscapes ? "e?" : "e"}${escapedString}|${otherTokens}`, "gi");
  /** @type {string[]} */
  let tokens = [];
  for (let match = scanner.exec(text); match; match = scanner.exec(text)) {
    const [token] = match;
    if (token === ";") {
      yield tokens;
      tokens = [];
    } else if (token === "/*") {
      scanner.lastIndex = endOfComment(text, scanner.lastIndex);
    } else if (token.startsWith("$") && token.length > 1) {
      const close = text.indexOf(token, scanner.lastIndex);
      scanner.lastIndex = close < 0 ? text.length : close + token.length;
    } else if (!token.startsWith("--")) {
      tokens.push(token.toLowerCase());
    }
  }
  yield tokens;
}

/** Block comments nest. @param {string} text @param {number} start the index after the comment's opening */
function endOfComment(text, start) {
  const marks = /\/\*|\*\//g;
  marks.lastIndex = start;
  for (let depth = 1; depth > 0; ) {
    const mark = marks.exec(text);
    if (!mark) return text.length;
    depth += mark[0] === "/*" ? 1 : -1;
  }
  return marks.lastIndex;
}
