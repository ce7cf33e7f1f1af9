// Loads the semaphores, lists them, and decides which one is on the screen.
import {findSemaphore, listSemaphores} from './api-sale.js'
import {find, findInput, messageOf, updateChildren} from './dom.js'
import {element, number, write} from './format.js'
import {addSamples} from './history.js'
import {hasBuyers, judgeSale} from './sale-health.js'

/**
 * @typedef {import('./api-sale.js').Semaphore} Semaphore
 * @typedef {import('./history.js').Row} Row
 */

const maxListed = 20

const section = find('#semaphores')
const filter = findInput('input', section)

/**
 * What was last loaded. listed has the busiest semaphores, and any others that the filter finds. failure is why it may be out of date,
 * and missing is a chosen name that no semaphore has.
 * @type {{shown?: Semaphore, listed: Semaphore[], failure: string, missing?: string}}
 */
export const sales = {listed: [], failure: ''}
let loading = false
let followed = '' // the last semaphore that has had buyers while it was on the screen

/** The operator's choice is in the address, so that it survives a reload and can be shared. */
const chosen = () => new URLSearchParams(location.hash.slice(1)).get('sale')

/** Returns the semaphore on the screen, unless the address has named another since it was loaded. */
export const controlled = () => chosen() && chosen() !== sales.shown?.name ? undefined : sales.shown

/** @type {(failure: string) => void} Notes why the semaphores cannot be loaded. */
export function cannotLoad(failure) {
  Object.assign(sales, {shown: controlled(), failure, missing: undefined})
}

/** @type {(name: string) => void} */
export function choose(name) {
  location.hash = `${new URLSearchParams({sale: name})}`
}

/**
 * Refreshes sales and the list.
 * @param {Row[]} rows of /live; the last one has a leader
 */
export async function loadSemaphores(rows) {
  if (loading) return
  loading = true
  const row = rows[rows.length - 1]
  const total = row.semaphores ?? 0
  try {
    const prefix = filter.value.trim()
    const busiest = total ? await listSemaphores('', maxListed) : []
    const matching = total && prefix ? await listSemaphores(prefix, maxListed) : busiest
    const listed = [...busiest, ...matching.filter(s => !busiest.some(other => other.name === s.name))]
    const name = chosen()
    const shown = name ? await lookUp(name, listed) : await pick(listed, total)
    Object.assign(sales, {listed, shown, failure: '', missing: name && !shown ? name : undefined})
    if (shown && hasBuyers(shown)) followed = shown.name
    addSamples(row, shown ? [shown, ...listed] : listed)
    showList(matching, rows, total)
  } catch (error) {
    cannotLoad(messageOf(error))
  } finally {
    loading = false
  }
}

/** @type {(name: string, listed: Semaphore[]) => Promise<Semaphore | undefined>} */
const lookUp = async (name, listed) => listed.find(s => s.name === name) ?? (await findSemaphore(name)).seen

/** @type {(s: Semaphore) => boolean} */
const isOver = s => s.state === 'closed' && !hasBuyers(s)

/**
 * Stays with the semaphore on the screen until a busier one has buyers, and this one has had none or is over. A reset closes it
 * for a moment, so it must be over twice in a row.
 * @type {(listed: Semaphore[], total: number) => Promise<Semaphore | undefined>}
 */
async function pick(listed, total) {
  const before = sales.shown
  const [busiest] = listed
  const current = before && total ? await lookUp(before.name, listed) : undefined
  if (!before || !current) return busiest
  const done = current.name === followed ? isOver(before) && isOver(current) : !hasBuyers(current)
  return done && busiest && hasBuyers(busiest) ? busiest : current
}

/** @type {(listed: Semaphore[], rows: Row[], total: number) => void} */
function showList(listed, rows, total) {
  const {shown} = sales
  section.hidden = total < (sales.missing ? 1 : 2) && !filter.value
  const which = listed.length === maxListed ? ', the busiest' : ''
  write(find('header p', section), listed.length < total ? `${listed.length} of ${number(total)}${which}` : '')
  updateChildren(find('ul', section), [...listed].sort((a, b) => +(a.state === 'closed') - +(b.state === 'closed') || (a.name < b.name ? -1 : 1)), {
    key: s => s.name,
    create(s) {
      const button = element('button', '', element('b', '', s.name), element('span', 'verdict'), element('span', 'number'))
      button.title = s.name
      button.addEventListener('click', () => {
        choose(s.name)
        find('#sale > header').scrollIntoView({block: 'nearest'})
      })
      return element('li', '', button)
    },
    fill(item, s) {
      const {word, loud} = judgeSale(s, rows)
      find('button', item).ariaCurrent = s.name === shown?.name ? 'true' : null
      write(find('.verdict', item), word.toLowerCase())
      find('.verdict', item).classList.toggle('alert', Boolean(loud))
      write(find('.number', item), `${number(s.waiting)} waiting`)
    },
  })
}
