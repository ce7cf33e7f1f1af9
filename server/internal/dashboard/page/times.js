// Writes and reads points in time in the operator's zone.
import {leaderNow} from './api-sale.js'
import {clock, duration, number} from './format.js'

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

/** @type {(ms: number, timeZone: string) => string} what the zone's clocks show, as the value of a datetime-local input */
function wallTime(ms, timeZone) {
  const format = new Intl.DateTimeFormat('en', {
    timeZone, year: 'numeric', month: '2-digit', day: '2-digit', hour: '2-digit', minute: '2-digit', hourCycle: 'h23',
  })
  const {year, month, day, hour, minute} = Object.fromEntries(format.formatToParts(ms).map(part => [part.type, part.value]))
  return `${year.padStart(4, '0')}-${month}-${day}T${hour}:${minute}`
}

/** @type {(time: string) => string} the value for an input of type datetime-local */
export const toLocalInput = time => wallTime(Date.parse(time), zone)

/**
 * Returns the instants, in RFC 3339, at which a zone's clocks show the value of a datetime-local input. There are none or two
 * around a change of the clocks. It throws a RangeError for an unknown zone.
 * @type {(value: string, timeZone: string) => string[]}
 */
export function instantsOf(value, timeZone) {
  const asUTC = Date.parse(`${value}Z`)
  const candidates = [-1, 0, 1].map(days => { // no offset exceeds a day
    const near = asUTC + days * daySeconds * 1000
    const offset = Date.parse(`${wallTime(near, timeZone)}Z`) - near
    return asUTC - offset
  })
  const instants = [...new Set(candidates)].filter(ms => Number.isFinite(ms) && wallTime(ms, timeZone) === value)
  return instants.map(ms => new Date(ms).toISOString())
}
