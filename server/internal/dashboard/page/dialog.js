// The dialog that confirms a change, asks for the admin token if needed, and reports a failure.
import {hasAdminToken, isLost, Refusal, setAdminToken} from './api.js'
import {find, findAll, findInput, messageOf} from './dom.js'
import {write} from './format.js'

/**
 * @typedef {object} Change
 * @property {string} verb labels the button, and begins the title
 * @property {string} subject
 * @property {string} effect
 * @property {Record<string, string | number | boolean>} [fields] the inputs to show, by name, with their initial values
 * @property {boolean} [destructive]
 * @property {string} [ifUnknown] what to do if the outcome is unknown; by default, retry
 * @property {() => boolean} [unsure] whether an earlier attempt may have taken effect
 * @property {() => Change} [current] returns the change to confirm after an Outdated
 * @property {() => {note?: string, warning?: string}} [preview] describes what is entered
 * @property {() => Promise<unknown>} send
 */

/** Invalid is thrown by Change.send for input that it does not send. */
export class Invalid extends Error {}

/** Outdated is thrown by Change.send if its subject has changed. The operator may confirm again. */
export class Outdated extends Error {}

const dialog = /** @type {HTMLDialogElement} */ (find('#control'))
const form = find('form', dialog)
const said = find('.said', form)
const send = find('.send', form)
let sending = false

/** @type {(name: string) => HTMLInputElement} */
export const field = name => findInput(`[name=${name}]`, form)

/** @type {(change: Change) => void} */
export function confirmChange(change) {
  if (sending) return // the dialog returns if that request fails
  const fields = change.fields ?? {}
  write(find('h2', form), `${change.verb} ${change.subject}`)
  write(send, change.verb)
  write(said, '')
  send.classList.toggle('destructive', Boolean(change.destructive))
  for (const input of /** @type {HTMLInputElement[]} */ (findAll('input', form))) {
    const initial = fields[input.name]
    input.disabled = initial === undefined
    if (input.type === 'checkbox') input.checked = initial === true
    else input.value = `${initial ?? ''}`
  }
  field('token').disabled = hasAdminToken()
  connect(change)
  dialog.showModal()
  if (document.activeElement instanceof HTMLInputElement) document.activeElement.select()
}

/** @type {(change: Change) => void} */
function connect(change) {
  write(find('.effect', form), change.effect)
  form.oninput = () => preview(change)
  form.onsubmit = event => {
    event.preventDefault()
    if (!sending) submit(change)
  }
  preview(change)
}

/** @type {(change: Change) => void} */
function preview(change) {
  const {note = '', warning = ''} = change.preview?.() ?? {}
  write(find('.note', form), note)
  write(find('.warning', form), warning)
}

/** @type {(change: Change) => Promise<void>} */
async function submit(change) {
  const token = field('token')
  if (!token.disabled) setAdminToken(token.value)
  sending = true
  send.ariaDisabled = 'true' // a disabled button would lose the focus
  try {
    await change.send()
    token.value = ''
    dialog.close()
    document.dispatchEvent(new Event('changed'))
  } catch (error) {
    report(change, error)
  } finally {
    sending = false
    send.ariaDisabled = null
  }
}

/** @type {(change: Change, error: unknown) => void} */
function report(change, error) {
  const token = field('token')
  const denied = error instanceof Refusal && [401, 403].includes(error.status)
  const unknown = !(error instanceof Invalid) && (isLost(error) || change.unsure?.())
  const outcome = unknown ? `Outcome unknown; ${change.ifUnknown ?? 'it is safe to retry'}` : 'Not changed'
  write(said, error instanceof Outdated ? error.message : `${outcome}: ${messageOf(error)}`)
  if (error instanceof Outdated) {
    field('confirmation').value = ''
    connect(change.current?.() ?? change)
  }
  if (!dialog.open) dialog.showModal() // it was dismissed while the request was in flight
  const unproven = !token.disabled && !(error instanceof Outdated)
  if (unproven || denied) setAdminToken('')
  token.disabled = hasAdminToken()
  if (denied) {
    token.focus()
    token.select()
  }
}

find('.cancel', form).addEventListener('click', () => dialog.close())
