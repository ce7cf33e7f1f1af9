// All keys as cells, from /watch: free, held, waited for. A cell has its place by the name of its key, so that demand can be
// seen to move. Where there are more keys than room, a cell stands for several, and shows the most that one of them is.
import {element, number} from './format.js'
import {openKey} from './panel.js'
import {SharedStream} from './stream.js'

const most = 50000 // keys that are shown; free ones make room for others, and held ones for those with a queue
const levels = {free: 0, held: 1, waited: 2}

const canvas = document.getElementById('map')
const counts = document.getElementById('all-counts')
const keys = new Map() // key: level
const free = new Set() // those of level 0
const held = new Set() // those of level 1
let order = null       // groups of keys in their order; null: a key has come or gone since
let cells = []         // what was drawn: {x, y, size, keys}
let changed = true
let partial = false    // keys were left out, by the last snapshot or since
let listed = new Set() // keys with a queue of which /watch may not tell
let unlisted = false   // there may be more of those

const byName = new Intl.Collator('en', {numeric: true}).compare

function set(key, level) {
  if (!keys.has(key)) {
    if (keys.size >= most) {
      if (!free.size && level !== levels.free) partial = true
      const [old] = free.size || level !== levels.waited ? free : held
      if (old === undefined) return
      free.delete(old)
      held.delete(old)
      keys.delete(old)
    }
    order = null
    canvas.parentElement.classList.remove('empty')
  }
  if (level === 0) free.add(key)
  else free.delete(key)
  if (level === levels.held) held.add(key)
  else held.delete(key)
  keys.set(key, level)
  changed = true
}

/**
 * Marks the queues that /watch omits, which are those of reservations.
 * @param {{key: string, waiters: number, reservations_waiting?: number}[]} hottest the keys with the longest queues
 * @param {number} limit how many were asked for
 */
export function markQueues(hottest, limit) {
  const queued = hottest.filter(entry => entry.waiters || entry.reservations_waiting)
  const names = queued.filter(entry => partial || entry.reservations_waiting).map(entry => entry.key)
  const mayBeMore = names.length > 0 && queued.length === limit
  const differing = [...names.filter(name => !listed.has(name)), ...[...listed].filter(name => !names.includes(name))]
  if (differing.some(name => !keys.has(name))) order = null
  if (differing.length || mayBeMore !== unlisted) changed = true
  listed = new Set(names)
  unlisted = mayBeMore
}

/** @type {(key: string) => number} */
const levelOf = key => listed.has(key) ? levels.waited : keys.get(key)

/** @type {() => string[]} */
const shownKeys = () => [...keys.keys(), ...[...listed].filter(key => !keys.has(key))]

// grouped sorts keys by name, and parts them by what stands in front of the first separator behind what all have in common.
function grouped() {
  const names = shownKeys().sort(byName)
  if (!names.length) return []
  const last = names.at(-1)
  let common = 0
  while (common < names[0].length && names.every(name => name[common] === names[0][common]) && common < last.length) common++
  common = names[0].slice(0, common).search(/[^/:.#]*$/)
  const groups = new Map()
  for (const name of names) {
    const group = name.slice(common).match(/^([^/:.#]+)[/:.#]/)?.[1] ?? ''
    if (!groups.has(group)) groups.set(group, [])
    groups.get(group).push(name)
  }
  return groups.size > 24 ? [['', names]] : [...groups]
}

// plan finds the largest cells with which all groups fit, and puts keys together if even the smallest do not.
function plan(width, height, em) {
  const columns = order.length === 1 ? 1 : Math.max(2, Math.min(order.length, Math.floor(width / (9 * em))))
  const gap = em, title = order.length === 1 ? 0 : 1.3 * em
  const groupWidth = (width - gap * (columns - 1)) / columns
  const rows = (size, n) => Math.ceil(n / Math.floor(groupWidth / size))
  const heightWith = (size, each) => {
    let total = 0
    for (let i = 0; i < order.length; i += columns) {
      total += title + size * Math.max(...order.slice(i, i + columns).map(([, names]) => rows(size, Math.ceil(names.length / each)))) + 0.3 * em
    }
    return total
  }
  let size = Math.floor(0.9 * em), each = 1
  while (size > 4 && heightWith(size, each) > height) size--
  while (heightWith(size, each) > height && each < keys.size) each = Math.ceil(each * 1.3)
  return {columns, gap, title, groupWidth, size, each, rows}
}

function paint() {
  if (!changed || document.hidden || canvas.clientWidth === 0) return
  changed = false
  order ??= grouped()
  const {clientWidth: width, clientHeight: height} = canvas
  const style = getComputedStyle(canvas)
  const em = parseFloat(style.fontSize)
  const colour = name => style.getPropertyValue(name)
  const colours = [colour('--ink-3'), colour('--ink-3'), colour('--wait')]
  canvas.width = width * devicePixelRatio
  canvas.height = height * devicePixelRatio
  const context = canvas.getContext('2d')
  context.scale(devicePixelRatio, devicePixelRatio)
  context.font = `${em}px ${style.fontFamily}`
  cells = []
  const tally = [0, 0, 0]
  for (const key of shownKeys()) tally[levelOf(key)]++
  const incomplete = partial || (keys.size >= most && !free.size)
  const labels = unlisted ? ['free', 'held, no queue, at most', 'with a queue, at least'] : ['free', 'held, no queue', 'with a queue']
  counts.replaceChildren(...labels.flatMap((name, i) =>
    [element('span', `level-${i}`, `${name} `, element('b', '', number(tally[i]))), ' ']), incomplete ? 'more not shown' : '')
  if (!order.length) return
  const {columns, gap, title, groupWidth, size, each, rows} = plan(width, height, em)
  let top = 0
  for (let i = 0; i < order.length; i += columns) {
    let tallest = 0
    order.slice(i, i + columns).forEach(([name, names], column) => {
      const left = column * (groupWidth + gap)
      if (title) {
        context.fillStyle = colour('--ink-2')
        context.fillText(name, left, top + em, groupWidth)
      }
      const inRow = Math.floor(groupWidth / size)
      for (let n = 0; n * each < names.length; n++) {
        const cell = {x: left + n % inRow * size, y: top + title + Math.floor(n / inRow) * size, size, keys: names.slice(n * each, (n + 1) * each)}
        const level = Math.max(...cell.keys.map(levelOf))
        const side = level === 0 ? Math.max(1, size * 0.25) : size - 1
        const inset = (size - 1 - side) / 2
        context.fillStyle = colours[level]
        context.fillRect(cell.x + inset, cell.y + inset, side, side)
        cells.push(cell)
      }
      tallest = Math.max(tallest, rows(size, Math.ceil(names.length / each)))
    })
    top += title + tallest * size + 0.3 * em
  }
}

const cellAt = event => cells.find(cell => event.offsetX >= cell.x && event.offsetX < cell.x + cell.size &&
  event.offsetY >= cell.y && event.offsetY < cell.y + cell.size)

// take applies an event of /watch. After a partial snapshot, a key that seems free may only have been left out.
function take(data) {
  const changes = JSON.parse(data)
  for (const {key, state} of changes.keys) set(key, levels[state])
  if (!changes.partial) return
  for (const key of free) keys.delete(key)
  free.clear()
  order = null
  partial = true
  changed = true
}

const stream = new SharedStream(`watch?permits=false&quick=true&sample=${most}`, {
  snapshot(data) {
    for (const key of keys.keys()) set(key, 0)
    partial = false
    take(data)
    changed = true
  },
  change: take,
})

// listen follows the keys while somebody can see them: of all that a dashboard asks for, this costs the server most.
function listen() {
  if (document.hidden) stream.close()
  else stream.open()
}

export function followMap() {
  listen()
  // Where nothing changes /watch says nothing: that its connection has died is known from that of /live.
  for (const sign of ['visibilitychange', 'silence']) document.addEventListener(sign, listen)
  setInterval(paint, 500)
  new ResizeObserver(() => { changed = true }).observe(canvas)
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => { changed = true })
  canvas.addEventListener('pointermove', event => {
    const cell = cellAt(event)
    canvas.title = !cell ? '' : cell.keys.length === 1 ? cell.keys[0] : `${cell.keys[0]} to ${cell.keys.at(-1)}`
  })
  canvas.addEventListener('click', event => {
    const cell = cellAt(event)
    if (cell) openKey(cell.keys.reduce((best, key) => levelOf(key) > levelOf(best) ? key : best), canvas)
  })
}
