// Decides whether a query would end the transaction, as the session would read its text.
import { endsTransaction } from "./sql-text.mjs";

/** @import { Send } from "./guard.mjs" */

const escapesAlways = "SELECT 1 WHERE current_setting('standard_conforming_strings') = 'off' FOR UPDATE";

/** Judges the queries of one transaction, in their order. */
export class Endings {
  /** @type {Promise<boolean> | undefined} the latest verdict, until it is known */
  pending;

  /**
   * Reports whether any of the texts ends the transaction. If that depends on standard_conforming_strings, which an earlier query may
   * change, it asks the session, and returns a promise. So do later calls meanwhile. The caller must send the query as soon as it resolves.
   * @param {string[]} texts @param {Send} send
   * @returns {boolean | Promise<boolean>}
   */
  judge(texts, send) {
    const byDefault = texts.some((text) => endsTransaction(text));
    const withEscapes = texts.some((text) => text.includes("\\")) ? texts.some((text) => endsTransaction(text, true)) : byDefault;
    const isCertain = byDefault === withEscapes;
    if (isCertain && !this.pending) return byDefault;

    const decide = async () => {
      if (isCertain) return byDefault;
      const rows = await send(escapesAlways);
      return rows === 0 ? byDefault : withEscapes;
    };
    // A session that cannot be asked has lost its transaction.
    const verdict = Promise.resolve(this.pending).then(decide).catch(() => true);
    this.pending = verdict;
    verdict.then(() => {
      if (this.pending === verdict) this.pending = undefined;
    });
    return verdict;
  }
}
