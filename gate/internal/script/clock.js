// Times in words, for gate.js and the gate's pages.

const longWait = 72 * 3600; // seconds from which a wait is told in days

/** @type {(seconds: number, text: Record<string, string>) => string} It is empty if the texts could not be loaded. */
export function duration(seconds, text) {
  const minutes = Math.round(seconds / 60);
  const hours = Math.round(minutes / 60);
  /** @type {(name: string, count: number) => string} */
  const words = (name, count) => text[name]?.replace("#", String(count)) ?? "";
  if (seconds < 60) return text.soon ?? "";
  if (minutes < 120) return words("minutes", minutes);
  if (seconds < longWait) return words("hours", hours);
  return words("days", Math.round(hours / 24));
}

/** @type {(seconds: number, text: Record<string, string>) => string} It is empty once the time is up. */
export function countdown(seconds, text) {
  if (seconds <= 0) return "";
  if (seconds >= longWait) return duration(seconds, text);
  const clock = [Math.floor(seconds / 3600), Math.floor(seconds / 60) % 60, seconds % 60];
  return clock.map(number => String(number).padStart(2, "0")).join(":");
}

/** @type {(instant: string | undefined, language: string) => string} It is empty without an instant. */
export function localTime(instant, language) {
  if (!instant) return "";
  const at = new Date(instant);
  /** @type {Intl.DateTimeFormatOptions} */
  const day = at.toDateString() === new Date().toDateString() ? {} : {weekday: "short", month: "short", day: "numeric"};
  const locale = navigator.languages.find(tag => tag.split("-")[0] === language) ?? language; // the region decides on 12 or 24 hours
  return at.toLocaleString(locale, {...day, hour: "numeric", minute: "2-digit", timeZoneName: "short"});
}
