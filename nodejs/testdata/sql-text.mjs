// Checks the search for statements that end a transaction, with seeded random texts.
import assert from "node:assert/strict";
import { endsTransaction } from "../lib/fence/sql-text.mjs";

const harmless = [
  "",
  "SELECT ';ROLLBACK;'",
  "SELECT 'it''s; COMMIT'",
  "SELECT 'C:\\'",
  "SELECT E'\\';ROLLBACK; --'",
  "SELECT e'a''\\';ABORT', E'\\\\'",
  "SELECT E'a'\n'\\';ROLLBACK'",
  "SELECT E'a' -- it's continued\n -- here\n'\\''",
  "SELECT E'a' -- '\n, '\\'",
  "SELECT type'\\'",
  'SELECT 1 AS ";""; END"',
  "SELECT $$;ROLLBACK'$$, $1",
  "SELECT $é$ $$; $É$; COMMIT $é$",
  "SELECT 1 AS a$b$",
  "SELECT CASE WHEN true THEN 1 END AS rollback",
  "DO $$ BEGIN PERFORM 1; END $$",
  "CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1; SELECT CASE WHEN true THEN 1 END; END",
  "CREATE PROCEDURE p() BEGIN ATOMIC END",
  "ROLLBACK TO mark",
  "rollback work /* back */ to savepoint mark",
  "PREPARE transaction AS SELECT 1",
];
const endings = ["COMMIT", "end", "END WORK", "Rollback", "ROLLBACK AND CHAIN", "ROLLBACK /* to */ WORK", "ABORT", "PREPARE TRANSACTION 'x'"];
const gaps = ["", " ", "\r\n", "-- ; ROLLBACK '\n", "--\r", "/* ; COMMIT ' */", "/* /* */ ; END */", "/**/"];

let seed = 1;

/** @template T @param {T[]} choices */
function pick(choices) {
  seed = (seed * 48271) % 2147483647;
  return choices[seed % choices.length];
}

for (let round = 0; round < 5000; round++) {
  const statements = [pick(harmless), pick(harmless), pick(harmless)];
  const ends = pick([false, true]);
  if (ends) statements.splice(pick([0, 1, 2, 3]), 0, pick(endings));
  const text = statements.map((statement) => pick(gaps) + statement + pick(gaps)).join(";");
  assert.equal(endsTransaction(text), ends, text);
}

// With standard_conforming_strings off, every string has escapes.
for (let round = 0; round < 1000; round++) {
  const literal = `'${Array.from({ length: 4 }, () => pick(["\\'", "\\\\", "''", "; END", "--", "'\n'"])).join("")}'`;
  assert.ok(!endsTransaction(`SELECT ${literal}; SELECT E${literal}`, true), literal);
  assert.ok(endsTransaction(`SELECT ${literal}; ${pick(endings)}; SELECT ''`, true), literal);
}

assert.ok(endsTransaction("CREATE TABLE t AS SELECT begin atomic FROM u; END"));

// Whatever follows, broken or not, hides no earlier ending, and the search comes to an end.
const pieces = ["'", '"', "E'", "\\", "$", "$$", "$a$", "/*", "*/", "--", "\n", ";", " ", "end", "é", "\0"];
for (let round = 0; round < 5000; round++) {
  const noise = Array.from({ length: 12 }, () => pick(pieces)).join("");
  assert.equal(typeof endsTransaction(`SELECT ${noise} AS commit`, pick([false, true])), "boolean");
  assert.ok(endsTransaction(`ROLLBACK;${noise}`), noise);
}

assert.ok(endsTransaction(`SELECT E'${"x\\n".repeat(300_000)}'; ROLLBACK`));
console.log("ok");
