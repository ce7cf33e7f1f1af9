// Drops the second half of a double press if it lands on a dialog, panel or question that the first half has opened or uncovered.

const doubleMs = 500 // the default of most systems
const doublePixels = 24 // a finger does not hit the same point twice
const areas = 'label:has([name=anyway]), form, dialog, aside, section'

/** @typedef {{key: string, x: number, y: number, time: number, area: Element | null}} Press key is empty for a pointer */

/** @type {Press | null} */
let last = null

/** @type {(event: Event, key: string, x: number, y: number, held: boolean) => void} */
function press(event, key, x, y, held) {
  const area = /** @type {Element} */ (event.target).closest(areas)
  const before = last
  last = {key, x, y, time: event.timeStamp, area}
  if (!before || before.key !== key || before.area === area) return
  const soon = held || event.timeStamp - before.time < doubleMs
  if (!soon || Math.hypot(x - before.x, y - before.y) > doublePixels) return
  last.area = before.area // a third press is dropped too
  event.preventDefault()
  event.stopPropagation()
}

/** Applies that rule to the mouse, to touch and to the keys that press a button. */
export function dropSecondPresses() {
  addEventListener('click', event => {
    const byPointer = event.detail > 0
    if (byPointer) press(event, '', event.clientX, event.clientY, false)
  }, {capture: true})
  addEventListener('keydown', event => {
    if (event.key === 'Enter' || event.key === ' ') press(event, event.key, 0, 0, event.repeat)
    else last = null
  }, {capture: true})
}
