// Sends a dialog's change with the revision that the operator has seen, so that it overwrites nothing else and is never applied twice.
import {isLost, Refusal, repeatIfLost} from './api.js'
import {changeSemaphore, findSemaphore} from './api-sale.js'
import {Invalid, Outdated} from './dialog.js'
import {number} from './format.js'
import {inFull, secondsUntil} from './times.js'

/** @typedef {import('./api-sale.js').Semaphore} Semaphore */

const maxAttempts = 5 // while others keep changing other fields

/** @type {Record<string, string>} by the value of Ticketing-Applied */
const outcomes = {
  yes: 'and this has already been applied, by you or somebody else',
  no: 'so this was not applied',
  unknown: 'and this may have been applied',
}

/** @type {(s: Semaphore) => string} */
function describe(s) {
  const state = s.state.replace('_', ' ')
  const facts = [s.reason ? `${state} (“${s.reason}”)` : state, `capacity ${number(s.capacity)}`, `rate ${s.rate ?? 'unlimited'}`]
  if (s.open_at && secondsUntil(s.open_at) > 0) facts.push(`opening ${inFull(s.open_at)}${s.shuffle ? ', shuffled' : ''}`)
  if (s.message) facts.push(`message “${s.message}”`)
  return facts.join(', ')
}

/** What one dialog knows of its semaphore. */
export class Condition {
  /** Whether a request with this revision may have had an effect: its response was lost, or it has left work to do. */
  unsure = false

  /**
   * @param {string} name
   * @param {{seen?: Semaphore, revision?: number}} read seen is absent for a creation, and revision under an older leader
   * @param {(keyof Semaphore)[]} [overwritten] the fields that the change replaces; by default, any change conflicts with it
   */
  constructor(name, {seen, revision}, overwritten) {
    this.name = name
    this.seen = seen
    this.revision = revision
    this.overwritten = overwritten
  }

  /**
   * Applies the change once. It returns null after a deletion, or if only a repeat has found it applied.
   * @param {string} method
   * @param {string} action
   * @param {object} [body]
   * @returns {Promise<Semaphore | null>}
   */
  async send(method, action, body) {
    for (let attempt = 1; ; attempt++) {
      try {
        const after = await this.#request(method, action, body)
        this.unsure = Boolean(after?.purging)
        return after
      } catch (error) {
        if (!(error instanceof Refusal)) throw error
        const deleted = method === 'DELETE' && error.status === 404
        if (deleted || (this.unsure && error.applied === 'yes')) return null
        const olderLeader = error.message.includes('unknown field "if_revision"')
        if (error.status !== 412 && !olderLeader) throw error
        // A browser repeats a request unnoticed when a reused connection breaks, so even a first attempt may have been applied.
        const applied = error.applied ?? (this.unsure ? 'unknown' : 'no')
        await this.#catchUp(applied, attempt < maxAttempts)
      }
    }
  }

  /** @param {string} method @param {string} action @param {object} [body] */
  #request(method, action, body) {
    const request = async () => {
      try {
        return await changeSemaphore(method, this.name, action, {...body, if_revision: this.revision})
      } catch (error) {
        this.unsure ||= isLost(error)
        throw error
      }
    }
    return this.revision ? repeatIfLost(request) : request()
  }

  /**
   * Takes the current revision, and throws unless the change can be sent with it unasked.
   * @param {string} applied yes, no or unknown
   * @param {boolean} mayResend
   */
  async #catchUp(applied, mayResend) {
    const mayBeApplied = applied !== 'no'
    const before = this.seen
    const {seen: now, revision} = await findSemaphore(this.name)
    if (before && !now) throw new Invalid(`${this.name} has been deleted`)
    if (!before && now && !mayBeApplied) throw new Invalid(`${this.name} already exists`)
    this.seen = now
    this.revision = revision
    this.unsure = false
    if (!now) return
    const unaffected = this.overwritten?.every(field => now[field] === before?.[field])
    if (unaffected && mayResend && !mayBeApplied) return
    throw new Outdated(`${this.name} has changed, ${outcomes[applied]}. Now: ${describe(now)}.`)
  }
}
