// Writes and reads points in time in the operator's zone.
import {leaderNow} from './api-sale.js'
import {clock, duration, number} from './format.js'

const minuteMs = 60_000
const daySeconds = 86_400

/** Formats a date with its time and zone. */
export const withZone = new Intl.DateTimeFormat(undefined, {
  weekday: 'short', year: 'numeric', month: 'short', day: 'numeric', hour: '2-digit', minute: '2-digit', hourCycle: 'h23', timeZoneName: 'short',
})

/** The name of the operator's zone, such as Europe/Berlin. */
export const zone = withZone.resolvedOptions().timeZone

/** @type {(time: string | undefined) => number} negative if it has passed, NaN without a time */
export const secondsUntil = time => (Date.parse(time ?? '') - leaderNow()) / 1000

/** @type {(time: string) => string} such as "in 2 h 10 min" or "5 s ago" */
export function relative(time) {
  const seconds = Math.round(secondsUntil(time))
  const days = Math.floor(Math.abs(seconds) / daySeconds)
  const distance = days < 2 ? duration(Math.abs(seconds)) : `${number(days)} days`
  return seconds > 0 ? `in ${distance}` : `${distance} ago`
}

/** @type {(time: string) => string} the date, time and zone, and how far away that is */
export const inFull = time => `${withZone.format(new Date(time))} (${relative(time)})`

/** @type {(time: string) => string} the time of day, and how far away that is */
export const inBrief = time => `${clock(Date.parse(time) / 1000, true)} (${relative(time)})`

/** @type {(time: string) => string} the value for an input of type datetime-local */
export function toLocalInput(time) {
  const at = new Date(time)
  return new Date(at.getTime() - at.getTimezoneOffset() * minuteMs).toISOString().slice(0, 'YYYY-MM-DDTHH:MM'.length)
}

/** @type {(value: string) => string} RFC 3339 */
export const fromLocalInput = value => new Date(value).toISOString()
