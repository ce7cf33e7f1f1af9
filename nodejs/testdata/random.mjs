import { createHash } from "node:crypto";
import { env } from "node:process";

/** Returns a source of integers below a limit, which the variable SEED determines. */
export function randomIntegers() {
  let count = 0;
  return (/** @type {number} */ limit) => createHash("sha256").update(`${env.SEED} ${count++}`).digest().readUInt32BE() % limit;
}
