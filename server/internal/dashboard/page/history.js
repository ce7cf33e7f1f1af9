// Derives a semaphore's rates from the samples in the rows of /live. It touches no element of the page.

/**
 * @typedef {import('./api-sale.js').Semaphore} Semaphore
 * @typedef {{name: string, waiting?: number, held?: number, offered?: number, granted?: number, missed_offers?: number,
 *   arrived?: number, admitted?: number, wait_too_long?: number}} Sample
 * @typedef {{t: number, leaderless?: boolean, semaphores?: number, samples?: Sample[]}} Row
 * @typedef {{seconds: number, arrived: number | null, admitted: number, missed: number, refused: number}} Flow arrived includes
 *   refused, and is null if it is not counted
 */

/** @type {(row: Row, name: string) => Sample | undefined} */
export const sampleOf = (row, name) => row.samples?.find(sample => sample.name === name)

/**
 * Adds the samples that the leader left out of a row: those of its quieter semaphores.
 * @type {(row: Row, semaphores: Semaphore[]) => void}
 */
export function addSamples(row, semaphores) {
  row.samples ??= []
  for (const {name, waiting, held, offered, granted, missed_offers, wait_too_long, funnel} of semaphores) {
    if (sampleOf(row, name)) continue
    row.samples.push({name, waiting, held, offered, granted, missed_offers, wait_too_long, arrived: funnel?.arrived, admitted: funnel?.admitted})
  }
}

/** @type {(sample: Sample) => number} */
const claimed = ({granted = 0, missed_offers = 0, offered = 0}) => granted - missed_offers - offered

/**
 * Returns what happened to a semaphore in the last seconds of rows, or null if fewer than two samples tell.
 * @type {(rows: Row[], name: string, seconds: number, end?: number) => Flow | null} end is the index of the last row
 */
export function flow(rows, name, seconds, end = rows.length - 1) {
  const after = rows[end] && sampleOf(rows[end], name)
  if (!after) return null
  const first = rows.slice(Math.max(0, end - seconds), end).find(row => row.t >= rows[end].t - seconds && sampleOf(row, name))
  const before = first && sampleOf(first, name)
  if (!first || !before) return null
  /** @type {(counter: Exclude<keyof Sample, 'name'>) => number} */
  const rise = counter => (after[counter] ?? 0) - (before[counter] ?? 0)
  const recreated = rise('granted') < 0 || rise('arrived') < 0
  if (recreated) return null
  const counted = Boolean(after.arrived || after.admitted)
  const unused = !after.waiting && !after.granted
  const newLeader = rise('wait_too_long') < 0
  const refused = newLeader ? after.wait_too_long ?? 0 : rise('wait_too_long')
  return {
    seconds: rows[end].t - first.t,
    arrived: counted || unused ? rise('arrived') + refused : null,
    admitted: counted ? rise('admitted') : Math.max(0, claimed(after) - claimed(before)),
    missed: rise('missed_offers'),
    refused,
  }
}

/**
 * Is flow up to the latest sample, which may be a row behind if the page takes the samples itself.
 * @type {(rows: Row[], name: string, seconds: number) => Flow | null}
 */
export const recentFlow = (rows, name, seconds) => flow(rows, name, seconds) ?? flow(rows, name, seconds, rows.length - 2)
