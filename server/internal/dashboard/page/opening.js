// The opening of a sale in a dialog: its inputs for a time and a zone.
import {field, Invalid} from './dialog.js'
import {find} from './dom.js'
import {inFull, instantsOf, secondsUntil, toLocalInput, zone} from './times.js'

/** @typedef {import('./api-sale.js').Semaphore} Semaphore */

const unambiguousZone = /\/|^UTC$|^[+-]/i // a browser also accepts abbreviations, and takes BST for Bangladesh

/** @type {(s?: Semaphore) => string} the opening, or nothing if the sale has opened */
export const futureOpening = s => s?.open_at && secondsUntil(s.open_at) > 0 ? s.open_at : ''

/** @type {(s?: Semaphore) => {opening: string, zone: string}} the initial values of the inputs */
export const openingFields = s => ({opening: futureOpening(s) && toLocalInput(futureOpening(s)), zone})

const enteredZone = () => field('zone').value.trim()

/** @type {(initial: {opening: string}) => boolean} Such inputs stand for the stored opening, whose seconds they cannot show. */
export const isOpeningUntouched = initial => field('opening').value === initial.opening && (!initial.opening || enteredZone() === zone)

/** @type {() => string | undefined} the time in RFC 3339, if there is one; it throws Invalid unless that is exactly one instant */
export function enteredOpening() {
  if (!field('opening').value) return undefined
  const instants = enteredInstants()
  if (instants.length === 0) throw new Invalid('the clocks skip that time when they go forward; choose another')
  if (instants.length > 1) throw new Invalid('that time occurs twice when the clocks go back; give the zone as an offset, such as +01:00')
  return instants[0]
}

/** @type {() => string[]} */
function enteredInstants() {
  const unknown = new Invalid('enter a zone such as Europe/Berlin, UTC or +01:00')
  if (enteredZone() !== zone && !unambiguousZone.test(enteredZone())) throw unknown
  try {
    return instantsOf(field('opening').value, enteredZone())
  } catch {
    throw unknown
  }
}

/** @type {(at: string) => string} an entered time, as the operator's own clock will show it */
export const describeOpening = at => enteredZone() === zone ? inFull(at) : `${inFull(at)} by your clock`

find('#zones').append(...Intl.supportedValuesOf('timeZone').map(name => new Option(name)))
