/**
 * The buyer's view, as defined in sale.go.
 * @typedef {{stage: string, notice?: string, position?: number, estimate?: number, timer?: number,
 *   pollAfter?: number, seats?: number[], map?: string, free: number}} View
 */

const COLUMNS = "ABCDEFGHJK";
const MAX_SEATS = 4;
const PRICE = 45;
const RETRY_MS = 1000;
const TIMEOUT_MS = 30_000;

/** @type {View} */
let view = { stage: "", free: 0 };
/** @type {number[]} */
let chosen = [];
let deadline = 0;
let nextRequest = 0;
let latest = 0;
let pending = "view";

/** @param {string} selector */
const all = (selector) => /** @type {HTMLElement[]} */ ([...document.querySelectorAll(selector)]);
/** @param {string} selector @param {string} text */
const write = (selector, text) => all(selector).forEach((element) => (element.textContent = text));
/** @param {number} seat */
const label = (seat) => `${Math.floor(seat / COLUMNS.length) + 1}${COLUMNS[seat % COLUMNS.length]}`;
/** @param {string} tag @param {string} textContent */
const create = (tag, textContent) => Object.assign(document.createElement(tag), { textContent });

/**
 * Repeats an action until a web server responds, shows the result, and schedules the next poll.
 * @param {string} action
 */
async function send(action, seats = chosen) {
  const request = ++latest;
  clearTimeout(nextRequest);
  pending = action;
  render();
  /** @type {View | null} */
  const next = await fetch(`/api/${action}`, { method: "POST", body: JSON.stringify(seats), signal: AbortSignal.timeout(TIMEOUT_MS) })
    .then((response) => (response.ok ? response.json() : null))
    .catch(() => null);
  if (request !== latest) return; // a click has superseded this poll
  all("#offline")[0].hidden = next !== null;
  if (!next) {
    nextRequest = window.setTimeout(() => send(action, seats), RETRY_MS * (1 + Math.random()));
    return;
  }
  if (action !== "view") write("#notice", next.notice ?? "");
  else if (next.stage !== view.stage) write("#notice", explain(view.stage, next.stage));
  if (next.stage !== view.stage) scrollTo(0, 0);
  view = next;
  pending = "view";
  chosen = view.seats ?? chosen.filter((seat) => view.map?.[seat] === "f");
  deadline = Date.now() + 1000 * (view.timer ?? 0);
  if (view.pollAfter) nextRequest = window.setTimeout(() => send("view"), 1000 * view.pollAfter);
  render();
}

/**
 * Explains a change of stage that the buyer did not ask for.
 * @param {string} from @param {string} to
 */
function explain(from, to) {
  if (from === "cart" && to !== "bought") return "Your seats are no longer held.";
  return from && to === "welcome" ? "Your time ran out. You can join the queue again." : "";
}

function render() {
  for (const section of all("section")) section.hidden = section.id !== view.stage;
  const minutes = (view.estimate ?? 0) / 60;
  write("#estimate", minutes < 0 ? "Calculating…" : minutes < 1 ? "Under a minute" : `About ${Math.round(minutes)} min`);
  write("#position", view.position?.toLocaleString() ?? "…");
  write(".free", view.free ? `${view.free.toLocaleString()} available` : "All in carts");
  write("#selection", chosen.map(label).join(", ") || "Up to four seats");
  write(".total", chosen.length ? `$${chosen.length * PRICE}` : `$${PRICE} each`);
  for (const list of all(".tickets")) list.replaceChildren(...chosen.map((seat) => create("li", `Seat ${label(seat)}`)));
  for (const button of all("[data-action]")) {
    button.toggleAttribute("disabled", pending !== "view" || (button.dataset.action === "reserve" && !chosen.length));
  }
  const [map] = all("#map");
  [...(view.map ?? "")].forEach((state, seat) => {
    const button = map.children[seat] ?? map.appendChild(Object.assign(create("button", label(seat)), { onclick: () => toggle(seat) }));
    button.className = state;
    button.toggleAttribute("disabled", state !== "f");
    button.setAttribute("aria-pressed", String(chosen.includes(seat)));
  });
  tick();
}

/** @param {number} seat */
function toggle(seat) {
  const next = chosen.includes(seat) ? chosen.filter((other) => other !== seat) : [...chosen, seat];
  write("#notice", next.length > MAX_SEATS ? "You can choose up to four seats." : "");
  chosen = next.slice(0, MAX_SEATS);
  render();
}

function tick() {
  const seconds = Math.max(0, Math.ceil((deadline - Date.now()) / 1000));
  write(".timer", `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, "0")}`);
}

for (const button of all("[data-action]")) button.onclick = () => send(button.dataset.action ?? "view");
// Phones suspend the timers of a hidden page.
document.onvisibilitychange = () => document.hidden || pending !== "view" || send("view");
setInterval(tick, 250);
send("view");
