// Lets any number of calls share one listener of a signal. Node.js searches all listeners to add or remove one, and warns of more than ten.

/** @type {WeakMap<AbortSignal, {listeners: Set<() => void>, notify: () => void}>} */
const audiences = new WeakMap();

/** @param {AbortSignal | undefined} signal @param {() => void} listener */
export function onAbort(signal, listener) {
  if (!signal) return;
  const audience = audiences.get(signal);
  if (audience) {
    audience.listeners.add(listener);
    return;
  }
  const listeners = new Set([listener]);
  const notify = () => listeners.forEach((each) => each());
  audiences.set(signal, { listeners, notify });
  signal.addEventListener("abort", notify);
}

/** @param {AbortSignal | undefined} signal @param {() => void} listener */
export function offAbort(signal, listener) {
  if (!signal) return;
  const audience = audiences.get(signal);
  audience?.listeners.delete(listener);
  if (audience?.listeners.size !== 0) return;
  audiences.delete(signal);
  signal.removeEventListener("abort", audience.notify);
}
