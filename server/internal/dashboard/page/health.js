// Judges the last rows of /live: one word for the whole, and why. It touches no element of the page.
import {duration, number, rate} from './format.js'
import {judgeOffers, missedSeconds} from './sale-health.js'

export let stuckAfter = Infinity // seconds that one grant may have a key that others wait for: the server's setting STUCK_AFTER
export const setStuckAfter = seconds => { stuckAfter = seconds }
const stalledAfter = 5 // seconds with waiters and without a grant
export const silentAfter = 3 // seconds without a row

const sum = (rows, name) => rows.reduce((total, row) => total + (row[name] ?? 0), 0)

// waiting counts the connected waiters and waiting reservations of a row or a key.
export const waiting = of => (of?.waiters ?? 0) + (of?.reservations_waiting ?? 0)
export const isStuck = key => !key.reserved && !key.renewing && waiting(key) > 0 && key.held_seconds >= stuckAfter
const expectsGrant = row => row.longest_hold || (row.waiters > 0 && (row.oldest_wait || !row.behind_reservations))

// stuckHold is the longest hold of a row that is too long and is not being renewed, if there is one.
export function stuckHold(row) {
  const hold = row?.longest_hold?.renewing ? row.longest_unrenewed : row?.longest_hold
  return hold?.seconds >= stuckAfter ? hold : null
}

// judge takes the rows, members, how many seconds ago the last row came, and why the leader, or else this node, is not ready; '': it is.
// sale is the verdict on the semaphores, if there are any. loud: the whole strip is filled.
export function judge(rows, members, silence, reason, sale) {
  const row = rows.at(-1)
  if (!row || silence > silentAfter) {
    return {word: 'NO DATA', why: row ? `no update for ${duration(Math.round(silence))}` : 'connecting', loud: Boolean(row), old: true}
  }
  if (row.leaderless) {
    const needed = Math.floor(members.length / 2) + 1
    return {word: 'NO LEADER', why: reason || (members.length ? `${needed} of ${members.length} members must reach each other` : ''), loud: true, old: true}
  }
  if (row.grace > 0) return {word: `GRACE ${duration(Math.ceil(row.grace))}`, why: 'no grants until earlier leases have expired', reverse: true}
  const last = rows.slice(-5)
  const sells = sum(last, 'grants') / last.length >= 1
  if (reason) return {word: 'NOT READY', why: reason, loud: !sells}
  if (row.stalled_semaphore) return {word: 'STALLED', why: `semaphore ${row.stalled_semaphore} is not granting its free permits`, loud: true}
  const still = rows.length - 1 - rows.findLastIndex(r => (r.grants ?? 0) > 0 || !expectsGrant(r))
  const behindWorkingHolder = row.longest_hold && !stuckHold(row)
  if (still >= stalledAfter && !behindWorkingHolder) {
    return {word: 'STALLED', why: `${number(waiting(row))} waiting, no grant for ${duration(still)}`, loud: true}
  }
  const minute = rows.slice(-missedSeconds)
  const missed = sum(minute, 'missed_offers')
  const keysAreBusier = sale?.empty && !sale.loud && (sells || behindWorkingHolder)
  if (sale && !keysAreBusier) return sale
  const missing = judgeOffers(missed, Math.max(0, sum(minute, 'grants') - missed)) // an offer counts as a grant
  if (missing) return missing
  if (behindWorkingHolder && !sells) return {word: 'QUEUEING', why: `${number(waiting(row))} waiting for a held key`}
  return {word: sells ? 'SELLING' : row.reservations_waiting || row.behind_reservations ? 'QUEUEING' : 'IDLE', why: ''}
}

function describeHold(label, {key, seconds, holder}) {
  const named = holder && holder !== '-'
  return named ? [label, key, ` held ${duration(seconds)} by `, holder] : [label, key, ` held ${duration(seconds)}`]
}

// trouble is the worst thing beside the state itself: {text, key, calm} or null. Every second part of the text is a name.
// A long hold that is being renewed is calm, but shown: a program may hang while its client renews.
export function trouble(rows) {
  const row = rows.at(-1)
  const stuck = stuckHold(row)
  if (stuck) return {key: stuck.key, text: describeHold('Stuck: ', stuck)}
  const last = rows.slice(-10)
  const busy = sum(last, 'busy') / Math.max(1, last.length)
  if (busy >= 0.1) return {text: ['Rejected: ', rate(busy)]}
  const long = row?.longest_hold
  return long?.seconds >= stuckAfter ? {key: long.key, text: describeHold('Renewing: ', long), calm: true} : null
}

export {sum}
