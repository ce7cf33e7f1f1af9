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
 * What was last loaded. failure is why it may be out of date.
 * @type {{shown?: Semaphore, listed: Semaphore[], failure: string}}
 */
export const sales = {listed: [], failure: ''}
let loading = false

/** The operator's choice is in the address, so that it survives a reload and can be shared. */
const chosen = () => new URLSearchParams(location.hash.slice(1)).get('sale')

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
    const listed = total ? await listSemaphores(filter.value, maxListed) : []
    const shown = total ? await pick(listed) : undefined
    Object.assign(sales, {listed, shown, failure: ''})
    addSamples(row, shown ? [shown, ...listed] : listed)
    showList(rows, total)
  } catch (error) {
    sales.failure = messageOf(error)
  } finally {
    loading = false
  }
}

/**
 * Picks the operator's choice, or else stays with the semaphore on the screen until it is empty and a busier one is not.
 * @type {(listed: Semaphore[]) => Promise<Semaphore | undefined>}
 */
async function pick(listed) {
  const name = chosen() ?? sales.shown?.name
  const [busiest] = listed
  if (!name) return busiest
  const current = listed.find(s => s.name === name) ?? await findSemaphore(name)
  if (!current) return busiest
  const outgrown = !chosen() && !hasBuyers(current) && busiest && hasBuyers(busiest)
  return outgrown ? busiest : current
}

/** @type {(rows: Row[], total: number) => void} */
function showList(rows, total) {
  const {listed, shown} = sales
  section.hidden = total < 2 && !filter.value
  const which = listed.length === maxListed ? ', the busiest' : ''
  write(find('header p', section), listed.length < total ? `${listed.length} of ${number(total)}${which}` : '')
  updateChildren(find('ul', section), [...listed].sort((a, b) => +(a.state === 'closed') - +(b.state === 'closed') || (a.name < b.name ? -1 : 1)), {
    key: s => s.name,
    create(s) {
      const button = element('button', '', element('b', '', s.name), element('span', 'verdict'), element('span', 'number'))
      button.title = s.name
      button.addEventListener('click', () => choose(s.name))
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
