// The table of who is inside a semaphore, who waits and who is away, in pages.
import {listReservations} from './api-sale.js'
import {etaOf, openBuyer, positionOf, stateOf} from './buyer.js'
import {find, findAll, messageOf} from './dom.js'
import {clientName, duration, element, number, write} from './format.js'
import {relative} from './times.js'

/**
 * @typedef {import('./api-sale.js').Reservation} Reservation
 * @typedef {import('./api-sale.js').Semaphore} Semaphore
 */

const pageSize = 15
const holdStillMs = 5000 // after the pointer or the keyboard was on the rows, or after a failure

const section = find('#buyers')
const body = /** @type {HTMLTableSectionElement} */ (find('tbody', section))
const note = find('#buyers-note')
const tabs = findAll('[data-part]', section)

let semaphore = ''
let away = 0 // waiters of that semaphore
let part = 'waiting'
let cursors = [part] // of the pages up to the one shown
let next = ''
let stillUntil = 0
let requests = 0 // only the latest is shown
let loading = false

/** @type {(s: Semaphore) => void} */
export function showBuyers(s) {
  away = s.away ?? 0
  /** @type {Record<string, number>} */
  const counts = {waiting: s.waiting - away, inside: s.held + s.offered, away}
  for (const tab of tabs) write(find('b', tab), number(counts[tab.dataset.part ?? '']))
  if (s.name !== semaphore) {
    semaphore = s.name
    showRows([])
    turnTo([part])
  } else if (!loading && performance.now() >= stillUntil) {
    load()
  }
}

/** @type {(pages: string[]) => void} */
function turnTo(pages) {
  cursors = pages
  next = ''
  stillUntil = 0
  load()
}

/** @type {(r: Reservation) => string} */
function partOf(r) {
  if (r.state !== 'waiting') return 'inside'
  return r.away ? 'away' : 'waiting'
}

/** @type {() => string} */
function emptyNote() {
  const nobody = cursors.length > 1 ? 'Nobody else' : 'Nobody'
  if (part !== 'waiting' || !away) return `${nobody} is ${part}.`
  const waiters = away === 1 ? '1 waiting buyer is' : `${number(away)} waiting buyers are`
  return `${nobody} is in line. ${waiters} listed under Away.`
}

async function load() {
  requests++
  const request = requests
  loading = true
  try {
    const page = await listReservations(semaphore, cursors[cursors.length - 1], pageSize)
    if (request !== requests) return
    const listed = page.reservations.filter(r => partOf(r) === part) // a page runs on into the next part
    next = listed.length === pageSize ? page.next ?? '' : ''
    showRows(listed)
    write(note, listed.length ? '' : emptyNote())
  } catch (error) {
    if (request !== requests) return
    next = ''
    stillUntil = performance.now() + holdStillMs
    showRows([])
    write(note, `Cannot list buyers: ${messageOf(error)}`)
  }
  loading = false
  find('#previous').ariaDisabled = `${cursors.length === 1}`
  find('#next').ariaDisabled = `${!next}`
  write(find('#page'), `Page ${cursors.length}`)
}

/**
 * Reuses the rows, so that the focus stays in the table while the queue moves through it.
 * @type {(listed: Reservation[]) => void}
 */
function showRows(listed) {
  while (body.rows.length > listed.length) body.deleteRow(-1)
  listed.forEach((r, i) => {
    const row = body.rows[i] ?? body.appendChild(createRow())
    const button = find('button', row)
    write(find('bdi', button), r.id)
    button.title = r.id
    row.onclick = () => openBuyer(r.id)
    const seconds = r.expires_in_seconds ?? etaOf(r)
    const texts = [clientName(r.client), stateOf(r), positionOf(r), r.last_request ? relative(r.last_request) : '', seconds ? duration(Math.ceil(seconds)) : '']
    texts.forEach((text, column) => write(row.cells[column + 1], text))
  })
  write(find('#buyers-time'), part === 'inside' ? 'Time left' : 'Wait left')
}

function createRow() {
  const id = Object.assign(element('bdi'), {dir: 'ltr'})
  const cells = ['client', 'state', 'number position', 'number polled', 'number remaining'].map(name => element('td', name))
  return element('tr', '', element('th', '', element('button', '', id)), ...cells)
}

for (const tab of tabs) {
  tab.addEventListener('click', () => {
    part = tab.dataset.part ?? part
    for (const other of tabs) other.ariaPressed = `${other === tab}`
    turnTo([part])
  })
}
find('#previous').addEventListener('click', () => {
  if (cursors.length > 1) turnTo(cursors.slice(0, -1))
})
find('#next').addEventListener('click', () => {
  if (next) turnTo([...cursors, next])
})
for (const kind of ['pointermove', 'focusin']) {
  body.addEventListener(kind, () => { stillUntil = performance.now() + holdStillMs })
}
document.addEventListener('changed', () => { stillUntil = 0 })
