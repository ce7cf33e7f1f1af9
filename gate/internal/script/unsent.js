// Carries the news that an order was not sent across a reload, for gate.js and the waiting page. It belongs to one tab.

/** @type {(origin: string, isUnsent: boolean) => boolean} Stores the news for the gate at that origin, and returns what was stored before. */
export function swapUnsent(origin, isUnsent) {
  const key = "ticketing_unsent " + origin;
  try {
    const stored = sessionStorage.getItem(key);
    if (isUnsent) sessionStorage.setItem(key, "1");
    else sessionStorage.removeItem(key);
    return stored !== null;
  } catch {
    return false; // the browser blocks storage
  }
}
