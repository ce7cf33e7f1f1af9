// The list of semaphores, and the dialog that changes one.
import {changeSemaphore, hasAdminToken, Refusal, semaphores, setAdminToken} from './api.js'
import {duration, element, number, rate, write} from './format.js'

/**
 * @typedef {{name: string, state: 'open' | 'not_open' | 'paused' | 'closed', stalled?: boolean, reason?: string, open_at?: string,
 *   shuffle: boolean, capacity: number, rate?: string, held: number, offered: number, waiting: number, granted: number,
 *   missed_offers: number}} Semaphore
 * @typedef {{item: HTMLElement, semaphore: Semaphore, samples: {at: number, granted: number}[]}} Row
 * @typedef {keyof typeof actions} Action
 */

const maxRows = 20
const rateWindowMs = 10000
const states = {open: 'Open', not_open: 'Not open', paused: 'Paused', closed: 'Closed'}
const columns = {state: 'State', inside: 'Inside', queue: 'Waiting', rate: 'Rate', missed: 'Missed offers'}
const actions = {
  pause: {button: 'Pause', verb: 'Pause', effect: 'Stops granting permits. Waiters keep their positions.'},
  resume: {button: 'Resume', verb: 'Resume', effect: 'Grants permits again, in queue order.'},
  close: {button: 'Close', verb: 'Close', effect: 'Rejects new requests and waiters with the reason. Holders are unaffected.'},
  capacity: {button: 'Capacity', verb: 'Resize', effect: 'Sets the number of permits. Lowering it evicts no holder.'},
}

/** @type {(selector: string, parent?: ParentNode) => HTMLElement} */
const find = (selector, parent = document) => /** @type {HTMLElement} */ (parent.querySelector(selector))
const section = find('#semaphores')
const list = find('ul', section)
const filter = /** @type {HTMLInputElement} */ (find('input', section))
const dialog = /** @type {HTMLDialogElement} */ (find('#control'))
const form = /** @type {HTMLFormElement} */ (find('form', dialog))
/** @param {string} name */
const input = name => /** @type {HTMLInputElement} */ (form.elements.namedItem(name))

/** @type {Map<string, Row>} */
const rows = new Map()
let loading = false

/**
 * Refreshes the list, or hides it if there are no semaphores.
 * @param {number} total how many exist
 */
export async function showSemaphores(total) {
  section.hidden = total === 0
  if (section.hidden || document.hidden || loading) return
  loading = true
  const note = find('header p', section)
  try {
    const response = await semaphores(filter.value, maxRows)
    render(response.semaphores, Date.parse(response.time))
    write(note, rows.size < total ? `${rows.size} of ${number(total)}${rows.size === maxRows ? ', the busiest' : ''}` : '')
  } catch (error) {
    write(note, `Cannot load semaphores: ${/** @type {Error} */ (error).message}`)
  } finally {
    loading = false
  }
}

/**
 * Updates rows in place and in name order, so that buttons keep their focus and position.
 * @param {Semaphore[]} all
 * @param {number} now the leader's clock in ms
 */
function render(all, now) {
  for (const [name, row] of rows) {
    if (all.some(semaphore => semaphore.name === name)) continue
    row.item.remove()
    rows.delete(name)
  }
  all.sort((a, b) => a.name < b.name ? -1 : 1).forEach((semaphore, i) => {
    const row = rows.get(semaphore.name) ?? addRow(semaphore)
    row.semaphore = semaphore
    fill(row, now)
    if (list.children[i] !== row.item) list.insertBefore(row.item, list.children[i] ?? null)
  })
}

/** @type {(semaphore: Semaphore) => Row} */
function addRow(semaphore) {
  const facts = Object.entries(columns).map(([name, title]) =>
    element('div', name, element('dt', '', title), element('dd', '', element('b'), ' ', element('span'))))
  const buttons = element('div', 'controls')
  const row = {item: element('li', '', element('h3', '', semaphore.name), element('dl', '', ...facts), buttons), semaphore, samples: []}
  for (const action of /** @type {Action[]} */ (Object.keys(actions))) {
    const button = element('button', action, actions[action].button)
    button.ariaLabel = `${actions[action].button}: ${semaphore.name}`
    button.addEventListener('click', () => openDialog(action, row.semaphore))
    buttons.append(button)
  }
  rows.set(semaphore.name, row)
  return row
}

/** @type {(row: Row, now: number) => void} */
function fill(row, now) {
  const {item, semaphore: s} = row
  /** @type {(column: string, value: string, detail: string) => void} */
  const set = (column, value, detail) => {
    write(find(`.${column} b`, item), value)
    write(find(`.${column} span`, item), detail)
  }
  row.samples = row.samples.filter(({at, granted}) => at < now && at > now - rateWindowMs && granted <= s.granted)
  const [first] = row.samples
  row.samples.push({at: now, granted: s.granted})
  const opensIn = Math.ceil((Date.parse(s.open_at ?? '') - now) / 1000)

  if (s.state === 'not_open' && opensIn > 0) set('state', 'Opens', `in ${duration(opensIn)}`)
  else set('state', s.stalled ? 'Stalled' : states[s.state], s.reason ?? (opensIn > 0 ? `opens in ${duration(opensIn)}` : ''))
  set('inside', number(s.held + s.offered), `of ${number(s.capacity)}${s.offered ? `, ${number(s.offered)} offered` : ''}`)
  set('queue', number(s.waiting), s.shuffle && opensIn > 0 ? 'shuffled' : '')
  set('rate', first ? rate(1000 * (s.granted - first.granted) / (now - first.at)) : '–', s.rate ? `limit ${s.rate}` : 'no limit')
  set('missed', number(s.missed_offers), `of ${number(s.granted)}`)
  find('.state b', item).classList.toggle('alert', Boolean(s.stalled))
  find('.pause', item).toggleAttribute('disabled', s.state === 'paused')
  find('.resume', item).toggleAttribute('disabled', s.state !== 'paused' && s.state !== 'closed')
}

/** @type {(action: Action, semaphore: Semaphore) => void} */
function openDialog(action, {name, capacity, reason}) {
  write(find('h2', form), `${actions[action].verb} ${name}`)
  write(find('.effect', form), actions[action].effect)
  write(find('.send', form), actions[action].verb)
  write(find('.said', form), '')
  Object.assign(input('capacity'), {disabled: action !== 'capacity', value: capacity})
  Object.assign(input('reason'), {disabled: action !== 'close', value: reason ?? ''})
  Object.assign(input('token'), {disabled: hasAdminToken(), value: ''})
  form.onsubmit = event => {
    event.preventDefault()
    submit(action, name)
  }
  dialog.showModal()
  if (action === 'capacity') input('capacity').select()
}

/** @type {(action: Action, name: string) => Promise<void>} */
async function submit(action, name) {
  const token = input('token'), send = find('.send', form)
  if (!token.disabled) setAdminToken(token.value)
  send.toggleAttribute('disabled', true)
  try {
    if (action === 'capacity') await changeSemaphore('PATCH', name, '', {capacity: input('capacity').valueAsNumber})
    else await changeSemaphore('POST', name, `/${action}`, action === 'close' ? {reason: input('reason').value} : undefined)
    dialog.close()
  } catch (error) {
    const status = error instanceof Refusal ? error.status : 0
    const unknown = status === 0 || status === 502 || status === 504
    write(find('.said', form), `${unknown ? 'Outcome unknown; it is safe to retry' : 'Not changed'}: ${/** @type {Error} */ (error).message}`)
    if (!dialog.open) dialog.showModal() // it was dismissed while the request was in flight
    if (!token.disabled || status === 401 || status === 403) setAdminToken('')
    token.disabled = hasAdminToken()
    if (status === 401) {
      token.focus()
      token.select()
    }
  } finally {
    send.toggleAttribute('disabled', false)
  }
}

find('.cancel', form).addEventListener('click', () => dialog.close())
