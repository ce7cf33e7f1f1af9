// What a screen reader hears of the waiting page and the dialog.
import {writeText, writtenText} from "./writing.js";

const announceEvery = 60000; // ms

/** Announces the first position at once, and other changes at most once in announceEvery. */
export class Announcer {
  constructor() {
    this.announcedAt = Date.now();
    this.hasSaidPosition = false;
  }

  /** @type {(status: Element, heading: string, position: string) => void} The position is empty if there is none. */
  update(status, heading, position) {
    const summary = [heading, position].filter(Boolean).join(". ");
    const isFirstPosition = position !== "" && !this.hasSaidPosition;
    const isDue = isFirstPosition || Date.now() - this.announcedAt >= announceEvery;
    if (!isDue || summary === writtenText(status)) return;
    writeText(status, summary);
    this.announcedAt = Date.now();
    this.hasSaidPosition = position !== "";
  }
}
