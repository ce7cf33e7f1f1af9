// The search by buyer: what became of a reservation ID, for each client that has it, and the buttons that promote or remove it.
import {changeReservation, findReservations} from './api-sale.js'
import {confirmChange, field} from './dialog.js'
import {find, findInput, messageOf, updateChildren} from './dom.js'
import {duration, element, number, write} from './format.js'
import {inBrief} from './times.js'

/** @typedef {import('./api-sale.js').Reservation} Reservation */

const refreshMs = 1000

/** @type {Record<string, string>} */
const endings = {
  released: 'released by the buyer',
  expired: 'the lease expired',
  idle: 'idled out: the buyer stopped polling',
  missed: 'the buyer did not claim the offer',
  removed: 'removed by an operator',
}
const actions = {
  promote: {verb: 'Promote', effect: 'Admits this buyer next, after earlier promotions. Capacity, rate and a pause still apply.'},
  remove: {verb: 'Remove', effect: 'Ends this reservation, and frees whatever it holds. This cannot be undone.', destructive: true},
}

const dialog = /** @type {HTMLDialogElement} */ (find('#buyer'))
const list = find('ul', dialog)
const note = find('.note', dialog)
let searches = 0 // only the latest goes on

/** @type {(r: Reservation) => string} */
export function stateOf(r) {
  if (r.state === 'held') return r.semaphore ? 'inside' : 'held'
  if (r.state !== 'waiting') return r.state
  if (r.away) return 'away'
  if (r.promoted) return 'promoted'
  return r.overdue ? 'overdue' : 'waiting'
}

/** @type {(r: Reservation) => string} empty unless it waits and its position is known */
export const positionOf = r => r.ahead === undefined ? '' : number(r.ahead + 1)

/** @type {(r: Reservation) => number | undefined} an absent waiter has none, since it is passed over */
export const etaOf = r => r.away || r.overdue ? undefined : r.eta_seconds

/** @type {(id: string) => Promise<void>} */
export async function openBuyer(id) {
  searches++
  const search = searches
  write(find('h2', dialog), id)
  write(note, 'Searching…')
  list.replaceChildren()
  dialog.showModal()
  while (dialog.open && search === searches) {
    try {
      const found = await findAsSpoken(id)
      if (search === searches) show(found)
    } catch (error) {
      if (search === searches) write(note, `Cannot look up this ID: ${messageOf(error)}`)
    }
    await new Promise(resolve => setTimeout(resolve, refreshMs))
  }
}

/**
 * Also finds a gate's reference without its hyphens and capitals, as a buyer may read it out.
 * @type {(id: string) => Promise<Reservation[]>}
 */
async function findAsSpoken(id) {
  const exact = await findReservations(id)
  const groups = id.toUpperCase().replace(/[\s-]/g, '').match(/^(\w{4})(\w{4})(\w{4})$/)
  const reference = groups?.slice(1).join('-') ?? id
  return exact.length || reference === id ? exact : findReservations(reference)
}

/** @type {(found: Reservation[]) => void} */
function show(found) {
  const none = 'No reservation has exactly this ID. Older endings are only in the audit log, and refused carts in the members’ logs, as “call refused”.'
  const several = `${found.length} clients have this ID.`
  write(note, [none, ''][found.length] ?? several)
  updateChildren(list, found, {key: r => r.client, create: createCard, fill: fillCard})
}

function createCard() {
  const buttons = Object.entries(actions).map(([name, {verb}]) => element('button', name, `${verb}…`))
  return element('li', '', element('dl'), element('div', 'buttons', ...buttons))
}

/** @type {(card: HTMLElement, r: Reservation) => void} */
function fillCard(card, r) {
  updateChildren(find('dl', card), Object.entries(factsOf(r)).filter(([, text]) => text), {
    key: ([title]) => title,
    create: ([title]) => element('div', '', element('dt', '', title), element('dd')),
    fill: (fact, [, text]) => write(find('dd', fact), text),
  })
  const possible = {promote: r.state === 'waiting' && Boolean(r.semaphore), remove: r.state !== 'ended'}
  for (const action of /** @type {(keyof typeof actions)[]} */ (Object.keys(actions))) {
    const button = find(`.${action}`, card)
    button.hidden = !possible[action]
    button.onclick = () => confirmChange({
      ...actions[action], subject: r.client === '-' ? r.id : `${r.id} of ${r.client}`, fields: {why: ''},
      send: () => changeReservation(action, r, field('why').value),
    })
  }
}

/** @type {(r: Reservation) => Record<string, string>} a fact that does not apply is empty */
function factsOf(r) {
  const ended = r.state === 'ended'
  const eta = etaOf(r)
  const remark = {
    away: 'keeps its rank, and returns with its next poll',
    overdue: 'will be passed over unless it polls',
    offered: 'not yet claimed',
    ended: endings[r.ended ?? ''] ?? r.ended,
  }[stateOf(r)]
  const outcome = r.was_held ? 'after it was admitted' : 'before it was admitted'
  const lastPoll = r.last_request ? inBrief(r.last_request) : 'none at this leader'
  return {
    'State': remark ? `${stateOf(r)}, ${remark}` : stateOf(r),
    'Client': r.client === '-' ? '' : r.client,
    'Semaphore': r.semaphore ?? '',
    'Keys': r.semaphore ? '' : r.keys?.join(' ') ?? '',
    'Position': positionOf(r),
    'Wait left': eta ? `about ${duration(Math.ceil(eta))}` : '',
    'Time left': r.expires_in_seconds ? duration(Math.ceil(r.expires_in_seconds)) : '',
    'Arrived': inBrief(r.created),
    'Last poll': ended ? '' : lastPoll,
    'Missed offers': r.missed_offers ? number(r.missed_offers) : '',
    'Ended': r.ended_at ? `${inBrief(r.ended_at)}, ${outcome}` : '',
  }
}

find('#find-buyer').addEventListener('submit', event => {
  event.preventDefault()
  const id = findInput('#buyer-id').value.trim()
  if (id) openBuyer(id)
})
find('.cancel', dialog).addEventListener('click', () => dialog.close())
