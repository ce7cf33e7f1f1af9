// The table of the hottest keys: asks once a second, keeps the order of rows for a while after somebody touched them, and
// can be walked with the arrow keys.
import {keys} from './api.js'
import {clientName, duration, element, number, write} from './format.js'
import {isStuck, waiting} from './health.js'
import {markQueues} from './map.js'
import {openKey} from './panel.js'

const shown = 20
const mostStuck = 15    // of those, so that the longest queues stay in view
const keepOrder = 10000 // ms after pointer or key touched the rows
const settled = 2       // seconds with one holder after which a row can be read

const body = document.getElementById('keys')
const note = document.getElementById('keys-note')
const prefix = document.getElementById('prefix')
const rows = new Map() // by key
let touched = -Infinity
let asking = false
export let queueSeen = -Infinity // when a key last had a queue; the rows of /live do not tell waiting carts from a sale's buyers

const searched = () => prefix.value.trim() // a key has no spaces, but what is pasted may

async function fetchEntries() {
  const asked = {prefix: searched(), limit: shown}
  const [most, held] = await Promise.all([keys({...asked, sort: 'waiters'}), keys({...asked, sort: 'stuck'})])
  const hottest = asked.prefix ? await keys({limit: shown}) : most
  markQueues(hottest.keys, shown)
  if (hottest.keys.some(waiting)) queueSeen = performance.now()
  const stuck = held.keys.filter(isStuck).slice(0, mostStuck)
  const names = new Set(stuck.map(entry => entry.key))
  const entries = stuck.concat(most.keys.filter(entry => !names.has(entry.key))).slice(0, shown)
  return {entries, partial: most.partial, total: most.total}
}

function noteOn({entries, partial}) {
  if (partial && entries.length === shown) return 'The keys without waiters are only a sample. A key that is not listed may be held.'
  if (partial) return 'Only some of the keys without waiters were searched. Enter opens a key by its full name, and “ticketing keys --prefix” searches all.'
  if (entries.length) return ''
  return searched() ? `No active key starts with ${searched()}` : 'No active keys'
}

function countOf({entries, total}) {
  if (total > entries.length) return `${entries.length} of ${number(total)}`
  return !total && entries.length === shown ? `the first ${shown}` : ''
}

async function refresh() {
  if (asking || document.hidden || document.body.classList.contains('old')) return // nobody would know
  asking = true
  try {
    const found = await fetchEntries()
    show(found.entries)
    write(note, noteOn(found))
    write(document.getElementById('keys-count'), countOf(found))
  } catch (error) {
    write(note, `Cannot load keys: ${error.message}`)
  } finally {
    asking = false
  }
}

function show(entries) {
  const most = Math.max(1, ...entries.map(waiting))
  const still = performance.now() - touched < keepOrder
  const seen = new Set()
  entries.forEach(entry => {
    seen.add(entry.key)
    if (!rows.has(entry.key)) rows.set(entry.key, makeRow(entry.key))
    fill(rows.get(entry.key), entry, most)
  })
  for (const [key, row] of rows) {
    if (seen.has(key)) continue
    if (still && row.isConnected) {
      blank(row)
    } else {
      row.remove()
      rows.delete(key)
    }
  }
  if (still) {
    entries.forEach(entry => { if (!rows.get(entry.key).isConnected) body.append(rows.get(entry.key)) })
    while (body.rows.length > 2 * shown) body.lastElementChild.remove()
    return
  }
  entries.forEach((entry, i) => {
    const row = rows.get(entry.key)
    if (body.rows[i] !== row) body.insertBefore(row, body.rows[i] ?? null)
  })
}

function makeRow(key) {
  const name = element('bdi', '', key) // written from left to right in a button that cuts off what stands in front
  name.dir = 'ltr'
  const open = element('button', '', name)
  open.title = key
  open.type = 'button'
  const bar = () => element('td', 'bar', element('i'))
  const row = element('tr', '', element('th', '', open), element('td', 'number waiters'), bar(), element('td', 'holder'),
    element('td', 'address'), element('td', 'number held'), bar(), element('td', 'number lease'), element('td', 'number token'))
  row.dataset.key = key
  return row
}

function holderOf(entry) {
  if (!entry.token) return waiting(entry) ? 'none' : 'free'
  return entry.reserved ? `${clientName(entry.holder)} reservation ${entry.reservation_id ?? ''}` : clientName(entry.holder)
}

function fill(row, entry, most) {
  const stuck = isStuck(entry)
  const free = !entry.token
  row.className = stuck ? 'stuck' : free || entry.held_seconds < settled ? 'moving' : ''
  const [, waiters, waitBar, holder, address, held, leaseBar, lease, token] = row.cells
  write(waiters, number(waiting(entry)))
  waitBar.firstChild.style.width = `${100 * waiting(entry) / most}%`
  write(holder, holderOf(entry))
  write(address, free || entry.reserved ? '' : entry.address?.replace(/:\d+$/, '') ?? (entry.address_unknown ? 'unknown' : 'disconnected'))
  holder.colSpan = entry.reserved ? 2 : 1 // an ID needs the room of the address
  address.hidden = Boolean(entry.reserved)
  write(held, free ? '' : duration(entry.held_seconds))
  leaseBar.firstChild.style.width = `${free ? 0 : 100 * Math.min(1, entry.lease_left_seconds / Math.max(1, entry.held_seconds + entry.lease_left_seconds))}%`
  write(lease, free ? '' : duration(Math.ceil(entry.lease_left_seconds)).replace(/min .*/, 'min'))
  write(token, free ? '' : `${entry.token}`)
}

// blank keeps only the name of a key that has left the list, because its holder may have changed.
function blank(row) {
  row.className = 'moving'
  for (const cell of row.querySelectorAll('td:not(.bar)')) write(cell, '')
  for (const bar of row.querySelectorAll('.bar i')) bar.style.width = '0'
}

const touch = () => { touched = performance.now() }

function walk(event) {
  const by = {ArrowDown: 1, ArrowUp: -1}[event.key]
  if (!by) return
  const buttons = [...body.querySelectorAll('button')]
  const at = buttons.indexOf(document.activeElement)
  const next = event.target === prefix ? 0 : at + by
  event.preventDefault()
  touch()
  if (next < 0) prefix.focus()
  else buttons[next]?.focus()
}

export function followKeys() {
  body.addEventListener('click', event => {
    const row = event.target.closest('tr')
    if (row) openKey(row.dataset.key, row.querySelector('button'))
  })
  for (const kind of ['pointermove', 'pointerdown', 'focusin']) body.addEventListener(kind, touch)
  body.addEventListener('keydown', walk)
  prefix.addEventListener('keydown', walk)
  prefix.addEventListener('input', () => { touched = -Infinity; refresh() })
  document.getElementById('find').addEventListener('submit', event => {
    event.preventDefault()
    openKey(searched(), prefix)
  })
  document.addEventListener('keydown', event => {
    if (event.key !== '/' || event.target.matches('input, textarea')) return
    event.preventDefault()
    const search = document.querySelector('#sale.running #buyer-id') ?? prefix
    search.select()
  })
  document.addEventListener('released', refresh)
  setInterval(refresh, 1000)
  refresh()
}
