// The dashboard: listens to /live, and shows what it says in strip, numbers, charts and events. Sale, keys, panel and map have
// modules of their own.
import {ask, setReadOnly} from './api.js'
import {Chart} from './chart.js'
import {connectControls} from './controls.js'
import {clock, duration, element, number, onScale, parts, rate, write, writeParts} from './format.js'
import {judge, setStuckAfter, silentAfter, stuckHold, sum, trouble, waiting} from './health.js'
import {followKeys, queueSeen} from './keys.js'
import {followMap} from './map.js'
import {openKey} from './panel.js'
import {dropSecondPresses} from './presses.js'
import {showSale} from './sale.js'
import {judgeSales, percent} from './sale-health.js'
import {cannotLoad, loadSemaphores, sales} from './semaphores.js'
import {SharedStream} from './stream.js'
import {withZone} from './times.js'

const $ = id => document.getElementById(id)
const span = 900 // seconds that are kept and shown
const durations = [0.01, 0.02, 0.04, 0.1, 0.2, 0.4, 1, 2, 4, 10, 20, 30, 60, 120, 240, 600, 1200, 1800, 3600, 7200, 14400, 36000, 86400]

const live = {rows: [], marks: [], members: [], node: '', reason: '', heard: performance.now()}
const patience = 10 // seconds without a word after which the connection is taken for dead
const hiddenFor = 60 // seconds after which a tab that nobody sees lets go
const stream = new SharedStream('live', {message: take})
let begun = 0 // when stream was opened
let hidden = 0 // since when nobody looks

const charts = {
  waiting: new Chart($('chart-waiting'), {time: clock, gap: 3, lines: [
    {name: 'Waiting', text: number}, {name: 'Arrivals', text: rate, scale: number}]}),
  wait: new Chart($('chart-wait'), {time: clock, gap: 3, lines: [
    {name: 'Lock wait, p99', text: duration, scale: onScale, tops: durations}, {name: 'Grants', text: rate, scale: number}]}),
  flow: new Chart($('chart-flow'), {time: clock, gap: 3, oneScale: true, lines: [
    {name: 'Admissions', text: rate, scale: number, cutPeaks: true}, {name: 'Arrivals', text: rate, cutPeaks: true},
    {name: 'Refused', text: rate, cutPeaks: true}]}),
  crowd: new Chart($('chart-crowd'), {time: clock, gap: 3, lines: [{name: 'Waiting', text: number}, {name: 'Inside', text: number}]}),
}

function listen() {
  begun = performance.now()
  stream.open()
}

function take(data) {
  const news = JSON.parse(data)
  live.heard = performance.now()
  if (news.begin) {
    live.rows = []
    setStuckAfter(news.stuck_after ?? Infinity)
    setReadOnly(news.read_only)
    showVersion()
  }
  live.node = news.node ?? live.node
  live.reason = news.reason ?? ''
  live.members = news.members ?? live.members
  const from = (news.rows?.at(-1) ?? live.rows.at(-1))?.t - span
  live.rows = live.rows.concat(news.rows ?? []).filter(row => row.t > from)
  live.marks = live.rows.flatMap(row => (row.marks ?? []).map(mark => ({t: row.t, ...mark})))
  show()
}

// showVersion runs for each connection, because the node may have been upgraded since the last.
async function showVersion() {
  try {
    write($('version'), `Ticketing ${JSON.parse(await ask('status')).version}`)
  } catch {
    write($('version'), '')
  }
}

// keepListening lets go of the node while nobody looks, and comes back; it also comes back where a connection has died without a word.
function keepListening() {
  const now = performance.now()
  if (!document.hidden) hidden = now
  if (stream.wanted && now - hidden > hiddenFor * 1000) {
    stream.close()
    document.title = live.node || 'Ticketing'
  } else if (!stream.wanted && !document.hidden) {
    live.heard = now
    listen()
  } else if (stream.wanted && now - Math.max(live.heard, begun) > patience * 1000) {
    listen()
    document.dispatchEvent(new Event('silence'))
  }
}

function show() {
  showStrip()
  showNumbers()
  showCharts()
  showMarks()
  refreshSale()
}

async function refreshSale() {
  const row = live.rows.at(-1)
  if (!row) return
  const {rows} = live
  if (row.leaderless) cannotLoad('there is no leader')
  else await loadSemaphores(rows)
  const marks = live.marks.filter(mark => mark.chart === 'leader' || mark.semaphore === sales.shown?.name)
  showSale(rows, drawer(rows, marks))
  const lockWaits = rows.some(r => r.waiters || r.queued) || performance.now() - queueSeen < span * 1000
  $('locks').classList.toggle('unused', Boolean(sales.shown) && !lockWaits)
  showStrip()
}

// saleVerdict is null if there are no semaphores.
function saleVerdict() {
  if (!live.rows.at(-1)?.semaphores) return null
  const judged = sales.shown ?? sales.listed[0]
  if (sales.failure || !judged) return {word: 'NO DATA', why: sales.failure || 'loading the sale'}
  return judgeSales(judged, sales.listed, live.rows)
}

let announced = ''

function showStrip() {
  if (!stream.wanted) return
  const silence = (performance.now() - live.heard) / 1000
  const health = judge(live.rows, live.members, silence, live.reason, saleVerdict())
  showMembers(silence > silentAfter)
  const worst = health.old ? null : trouble(live.rows)
  write($('state'), health.word)
  write($('why'), health.why || live.node)
  $('why').title = health.why // there may be no room for all of it
  document.body.className = [health.loud && 'loud', health.reverse && 'reverse', health.old && 'old'].filter(Boolean).join(' ')
  const chip = $('trouble')
  chip.hidden = !worst
  const text = worst?.text.join('') ?? ''
  if (chip.textContent !== text) chip.replaceChildren(...(worst?.text ?? []).map((part, i) => i % 2 ? element('b', '', part) : part))
  chip.dataset.key = worst?.key ?? ''
  chip.classList.toggle('calm', Boolean(worst?.calm))
  chip.disabled = !worst?.key
  const word = health.word.replace(/ \d.*/, '')
  document.title = `${word}${waiting(live.rows.at(-1)) ? ` ${number(waiting(live.rows.at(-1)))}` : ''} – ${live.node || 'Ticketing'}`
  const news = `${word}${worst?.key && !worst.calm ? `, stuck: ${worst.key}` : ''}`
  if (news !== announced) write($('announced'), announced = news)
  if (live.rows.length) write($('clock'), clock(live.rows.at(-1).t, true))
}

// showMembers calls them all unknown while the node is silent, since any may have died or become leader.
function showMembers(silent) {
  const names = shortNames(live.members.map(member => member.name))
  const items = live.members.map((member, i) => {
    const state = silent ? 'unknown' : member.state
    const says = {leads: `${names[i]} leader`, learns: `${names[i]} learner`, follows: names[i]}[state] ?? `${names[i]} ${state}`
    const item = element('li', `member ${state}`, says)
    item.title = member.name
    return item
  })
  const list = $('members')
  if (list.textContent !== items.map(item => item.textContent).join('')) list.replaceChildren(...items)
}

// shortNames leaves out what all addresses have in common: the port, or else the host; and the domain.
export function shortNames(names) {
  const split = names.map(name => name.match(/^(.*?)(:\d+)?$/))
  const same = at => new Set(split.map(part => part[at])).size <= 1
  if (names.length < 2) return names
  if (same(1)) return split.map(part => part[2] ?? part[1])
  return split.map(([, host, port]) => (/^[\d.]+$|:/.test(host) ? host : host.split('.')[0]) + (same(2) ? '' : port ?? ''))
}

function showNumbers() {
  const row = live.rows.findLast(r => !r.leaderless)
  if (!row) return
  const minute = live.rows.filter(r => r.t > row.t - 60)
  writeParts($('waiting'), [[number(waiting(row)), '']])
  const peak = live.rows.reduce((most, r) => waiting(r) >= waiting(most) ? r : most)
  write($('waiting-note'), waiting(peak) ? `peak ${number(waiting(peak))} at ${clock(peak.t)}` : 'none in 15 min')
  writeParts($('grants'), [[number(row.grants ?? 0), '/s']])
  write($('grants-note'), `${rate(sum(minute, 'grants') / minute.length)} over 1 min`)
  const oldest = row.oldest_wait
  writeParts($('oldest'), oldest ? parts(oldest.seconds) : [['–', '']])
  $('oldest').classList.toggle('alert', Boolean(oldest && stuckHold(row)?.key === oldest.key))
  write($('oldest-note'), oldest ? `for ${oldest.key}` : 'none')
  const waited = live.rows.findLast(r => r.wait_p50 !== undefined && r.t > row.t - 60)
  writeParts($('wait'), waited ? parts(waited.wait_p50) : [['–', '']])
  write($('wait-note'), waited ? `p99 ${duration(waited.wait_p99)}` : 'no recent samples')
  writeParts($('held'), [[number(row.held ?? 0), '']])
  const hold = live.rows.findLast(r => r.hold_p50 !== undefined && r.t > row.t - 60)
  const notes = [row.semaphores && 'with permits', hold && `p50 hold ${duration(hold.hold_p50)}`]
  write($('held-note'), notes.filter(Boolean).join('; '))
  const expired = sum(minute, 'expiries'), ended = sum(minute, 'releases') + expired
  const share = ended ? 100 * expired / ended : 0
  writeParts($('expired'), ended ? [[share === 0 ? '0' : share < 10 ? Math.max(0.1, share).toFixed(1) : share.toFixed(0), '%']] : [['–', '']])
  write($('expired-note'), `${number(expired)} of ${number(ended)} in 1 min`)
  showCarts(minute)
}

// showCarts keeps its place for as long as any row has a cart, so that the page does not jump in a quiet minute.
function showCarts(minute) {
  const asked = sum(minute, 'carts'), refused = sum(minute, 'carts_refused')
  $('carts').hidden = !live.rows.some(row => row.carts)
  write($('carts').querySelector('b'), asked ? `${percent(refused / asked)} %` : '–')
  write($('carts').querySelector('span'), `(${number(refused)} of ${number(asked)} in 1 min)`)
}

function showCharts() {
  const {rows} = live
  if (!rows.length) return
  const column = (...names) => rows.map(row => row.leaderless ? null : names.reduce((total, name) => total + (row[name] ?? 0), 0))
  const draw = drawer(rows, live.marks)
  draw('waiting', column('waiters', 'reservations_waiting'), column('queued', 'reservations_created'))
  draw('wait', column('wait_p99'), column('grants'))
}

// drawer returns a function that draws lines with one value for each row into a chart, with those marks.
function drawer(rows, events) {
  const to = rows.at(-1).t
  const times = rows.map(row => row.t)
  const marks = events.filter(mark => mark.chart).map(mark => ({at: mark.t, text: markText(mark), dashed: mark.chart !== 'leader'}))
  const from = Math.max(to - span, Math.min(rows[0].t, to - 60)) // a server that has just started has no 15 minutes to show
  return (name, ...values) => {
    const chart = charts[name]
    chart.caption = `last ${duration(Math.round((to - from) / 60) * 60).replace(/ 0\D+$/, '')}`
    chart.draw({from, to, times, values, marks})
  }
}

// markText writes the name of a member as short in a mark as in the strip.
function markText(mark) {
  const names = live.members.map(member => member.name)
  const short = shortNames(names)
  return names.reduce((text, name, i) => text.replace(name, short[i]), mark.text)
}

// markDetail converts an opening, which the leader writes in UTC before any text of the operator's.
function markDetail(mark) {
  if (!mark.text.startsWith('Set ')) return mark.more
  const opening = /^((?:capacity \d+, )?(?:rate \S+, )?opening )(\d{4}-\d\d-\d\d) ([\d:]{8}) UTC/
  return mark.more?.replace(opening, (_, before, day, time) => before + withZone.format(new Date(`${day}T${time}Z`)))
}

// showMarks lists marks, newest first, and the leases that expired in each three minutes as one line.
function showMarks() {
  const lines = live.marks.toReversed().map(mark => ({t: mark.t, text: [markText(mark), markDetail(mark)].filter(Boolean).join(': ')}))
  const periods = new Map()
  for (const row of live.rows) {
    if (!row.expiries) continue
    const end = Math.ceil(row.t / 180) * 180
    periods.set(end, (periods.get(end) ?? 0) + row.expiries)
  }
  const now = live.rows.at(-1)?.t ?? 0
  for (const [end, n] of periods) lines.push({t: Math.min(end, now), text: `${number(n)} ${n === 1 ? 'lease' : 'leases'} expired in ${end > now ? 'less than ' : ''}3 min`})
  lines.sort((a, b) => b.t - a.t)
  const items = lines.slice(0, 40).map(line => element('li', '', element('time', '', clock(line.t, true)), ' ', line.text))
  const list = $('marks')
  if (!items.length) items.push(element('li', 'none', 'none in 15 min'))
  if (list.textContent !== items.map(item => item.textContent).join('')) list.replaceChildren(...items)
}

$('trouble').addEventListener('click', event => openKey(event.currentTarget.dataset.key, event.currentTarget))
setInterval(() => {
  keepListening()
  showStrip()
}, 1000)
document.addEventListener('visibilitychange', keepListening)
document.addEventListener('changed', refreshSale)
addEventListener('hashchange', refreshSale)
dropSecondPresses()
connectControls()
listen()
followKeys()
followMap()
