// The first screen during a sale: one semaphore's settings, figures, funnel and charts.
import {showBuyers} from './buyers.js'
import {find} from './dom.js'
import {duration, number, parts, rate, write, writeParts} from './format.js'
import {flow, recentFlow, sampleOf} from './history.js'
import {explainBrake, isShut, percent, rateSeconds, slowRate} from './sale-health.js'
import {sales} from './semaphores.js'
import {inFull, secondsUntil} from './times.js'

/**
 * @typedef {import('./api-sale.js').Semaphore} Semaphore
 * @typedef {import('./history.js').Row} Row
 * @typedef {import('./history.js').Flow} Flow
 * @typedef {(chart: string, ...lines: (number | null)[][]) => void} Draw draws one value for each row
 */

const states = {open: 'Open', not_open: 'Not open', paused: 'Paused', closed: 'Closed'}
const unknown = [['–', '']]
const shortestSeconds = 0.001 // the API rounds a shorter time to 0

const section = find('#sale')

/** @type {Semaphore | undefined} what the operator sees; a hidden tab goes on loading, but does not draw */
export let drawn

/** @type {Semaphore | null} the response to the last change */
let changed = null

/** @type {(after: Semaphore | null) => void} Shows the warning of a response for as long as it describes the sale on the screen. */
export function keepWarning(after) {
  changed = after
}

/** @type {(s: Semaphore) => string} all that a warning can be about */
const causes = s => JSON.stringify([s.name, s.state, s.open_at, s.message, s.held + s.offered > 0])

/** @type {() => string} */
function title() {
  if (sales.shown) return sales.shown.name
  if (sales.failure) return 'Sale unknown'
  return sales.missing && sales.listed.length ? 'No such sale' : 'No waiting room'
}

/**
 * Shows sales.shown. Without it, only the search and the button for a new semaphore remain.
 * @type {(rows: Row[], draw: Draw) => void}
 */
export function showSale(rows, draw) {
  const {shown, failure, missing} = sales
  section.classList.toggle('running', Boolean(shown))
  section.classList.toggle('stale', Boolean(failure))
  section.classList.toggle('missing', Boolean(missing))
  write(find('#sale-name'), title())
  write(find('#sale-missing'), missing ? `There is no such sale: “${missing}”.` : '')
  const warns = shown && changed?.warning && causes(changed) === causes(shown)
  write(find('#sale-warning'), warns ? `${shown.name}: ${changed?.warning}` : '')
  write(find('#sale-failure'), failure && `Cannot load the semaphores: ${failure}`)
  if (!shown || document.hidden) return
  drawn = shown
  showSettings(shown)
  showFigures(shown, rows)
  showShop(shown)
  showFunnel(shown)
  showCharts(shown.name, rows, draw)
  showBuyers(shown)
}

/** @type {(s: Semaphore) => void} */
function showSettings(s) {
  const scheduled = s.open_at && secondsUntil(s.open_at) > 0
  const state = s.reason ? `${states[s.state]}: ${s.reason}` : states[s.state]
  const audience = s.presale ? 'presale' : s.public && 'public'
  const opening = scheduled && `${isShut(s) ? 'needs Resume to open' : 'opens'} ${inFull(s.open_at ?? '')}`
  const facts = [state, audience, opening, scheduled && s.shuffle && 'shuffled']
  write(find('#sale-state'), facts.filter(Boolean).join(' · '))
  write(find('#sale-posted'), s.message ? `Everyone who waits sees: “${s.message}”` : '')

  const stopped = isShut(s)
  const toggle = find('#toggle')
  toggle.dataset.control = stopped ? 'resume' : 'pause'
  write(toggle, stopped ? 'Resume' : 'Pause')
  find('#stay-paused').hidden = !(s.decision && s.state === 'paused')
}

/** @type {(name: string, value: string[][], note: string) => void} */
function figure(name, value, note) {
  writeParts(find(`#sale-${name}`), value)
  write(find(`#sale-${name} + dd`), note)
}

/** @type {(count: number | null | undefined, seconds?: number) => string[][]} */
const perSecond = (count, seconds = 1) => count === null || count === undefined ? unknown : [rate(count / seconds).split(/\s(?=\/)/)]

/** @type {(s: Semaphore, rows: Row[]) => void} */
function showFigures(s, rows) {
  const recent = recentFlow(rows, s.name, rateSeconds)
  const present = s.waiting - (s.away ?? 0)
  figure('waiting', [[number(s.waiting), '']], s.away ? `${number(s.away)} of them away` : '')
  figure('inside', [[number(s.held + s.offered), `of ${number(s.capacity)}`]], s.offered ? `${number(s.offered)} not yet claimed` : '')
  figure('admissions', perSecond(recent?.admitted, recent?.seconds), describeLimit(s))
  showArrivals(s, recent)
  figure('visit', s.visit_seconds ? parts(s.visit_seconds) : unknown, s.visit_seconds ? 'recent average' : 'not measured yet')
  if (s.drain_seconds) figure('drain', parts(Math.ceil(s.drain_seconds)), 'without new arrivals')
  else figure('drain', unknown, present ? 'no estimate' : 'nobody to admit')
}

/** @type {(s: Semaphore, recent: Flow | null) => void} */
function showArrivals(s, recent) {
  const refusing = Boolean(recent?.refused)
  const [[count, unit]] = perSecond(recent?.arrived, recent?.seconds)
  if (refusing) figure('arrivals', [[`≥${count}`, unit]], 'may be far more')
  else figure('arrivals', [[count, unit]], `over ${rateSeconds} s`)
  section.classList.toggle('refused', refusing || Boolean(s.wait_too_long))
  figure('refused', perSecond(recent?.refused, recent?.seconds), `${number(s.wait_too_long ?? 0)} under this leader`)
}

/** @type {(s: Semaphore) => string} */
function describeLimit(s) {
  if (!s.rate) return 'no limit'
  return s.braking ? `limit ${s.rate}, braked` : `limit ${s.rate}`
}

/** @type {(s: Semaphore) => void} */
function showShop(s) {
  const {shop, brake} = s
  section.classList.toggle('reported', Boolean(shop))
  if (!shop) return
  const any = shop.responses_per_second > 0
  const anySucceeded = any && shop.failure_ratio < 1
  const response = parts(Math.max(shop.response_seconds, shortestSeconds))
  figure('requests', perSecond(shop.responses_per_second), 'of admitted buyers')
  figure('response', anySucceeded ? response : unknown, brake ? `slow above ${duration(brake.slow_seconds)}` : `mean over ${rateSeconds} s`)
  figure('failures', any ? [[percent(shop.failure_ratio), '%']] : unknown, '5xx, 429 or no response')
  find('#sale-failures').classList.toggle('alarming', shop.failing)
  if (!brake) figure('brake', [['Off', '']], s.rate ? 'start the gate with --slow to use it' : 'needs a rate, and a gate with --slow')
  else if (s.braking) figure('brake', [slowRate(brake.limit_per_second).split(/\s(?=\/)/)], explainBrake(brake, shop))
  else figure('brake', [['Ready', '']], `admits fewer if the mean response exceeds ${duration(brake.slow_seconds)}`)
}

/** @type {(s: Semaphore) => void} */
function showFunnel(s) {
  const {funnel, away = 0} = s
  const counts = {
    arrived: funnel?.arrived, admitted: funnel?.admitted, present: s.waiting - away + s.offered, away,
    left: funnel?.left, idled: funnel?.idled_out, missed: funnel?.missed_out, removed: funnel?.removed,
  }
  const most = Math.max(1, ...Object.values(counts).map(count => count ?? 0))
  for (const [name, count = 0] of Object.entries(counts)) {
    write(find(`#funnel .${name} b`), number(count))
    find(`#funnel .${name} i`).style.width = `${100 * count / most}%`
  }
  write(find('#funnel header p'), `${number(s.missed_offers)} of ${number(s.granted)} offers missed`)
  find('#missed-note').hidden = !s.missed_offers
}

/** @type {(name: string, rows: Row[], draw: Draw) => void} */
function showCharts(name, rows, draw) {
  const flows = rows.map((_, i) => flow(rows, name, rateSeconds, i))
  const admissions = flows.map(f => f && f.admitted / f.seconds)
  const arrivals = flows.map(f => f && f.arrived !== null ? f.arrived / f.seconds : null)
  const refusals = flows.map(f => f?.refused ? f.refused / f.seconds : null)
  draw('flow', admissions, arrivals, refusals)
  const samples = rows.map(row => sampleOf(row, name) ?? null)
  draw('crowd', samples.map(s => s && (s.waiting ?? 0)), samples.map(s => s && (s.held ?? 0) + (s.offered ?? 0)))
}
