// A labeled value in the dialog.
import {writeText} from "./writing.js";

/** The label has an element of its own, so that its translation stays while the value changes. */
export class Figure {
  #label = document.createElement("span");
  #value = document.createElement("span");
  /** The whole text before any translation. It is empty without a value. */
  line = "";

  /** @param {HTMLElement} part */
  constructor(part) {
    this.part = part;
  }

  /** @type {(value: string, label?: string) => void} */
  write(value, label) {
    const prefix = value && label ? label + " " : "";
    if (prefix + value === this.line) return;
    this.line = prefix + value;
    writeText(this.#label, prefix);
    writeText(this.#value, value);
    // A translator may have replaced the elements too.
    if (!this.part.contains(this.#value)) this.part.replaceChildren(this.#label, this.#value);
  }
}
