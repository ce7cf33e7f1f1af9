// What a screen reader hears of the waiting page and the dialog.
import {writeText, writtenText} from "./writing.js";

const announceEvery = 60000; // ms

/** Announces a change of state and the first position at once, and later positions at most once in announceEvery. */
export class Announcer {
  constructor() {
    this.announcedAt = Date.now();
    this.announcedState = "";
    this.hasSaidPosition = false;
  }

  /** @type {(status: Element, lines: (string | undefined)[], position: string) => void} The lines tell the state. Each may be empty. */
  update(status, lines, position) {
    const state = lines.filter(Boolean).join(". ");
    const summary = [state, position].filter(Boolean).join(". ");
    const isFirstPosition = position !== "" && !this.hasSaidPosition;
    const isDue = state !== this.announcedState || isFirstPosition || Date.now() - this.announcedAt >= announceEvery;
    if (!isDue || summary === writtenText(status)) return;
    writeText(status, summary);
    this.announcedAt = Date.now();
    this.announcedState = state;
    this.hasSaidPosition = position !== "";
  }
}
