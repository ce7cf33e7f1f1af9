// Requests to the admin pages of this daemon, and those about keys. api-sale.js has those about semaphores and reservations.

let adminToken = sessionStorage.getItem('admin token') ?? '' // only sign-in.js stores it; one that is typed stays in memory

const repeatMs = 500
const failoverMs = 10000 // how long a request is repeated after a lost response

export class Refusal extends Error {
  // applied comes with status 412, and says whether this very change has been made already: yes, no or unknown.
  constructor(status, text, applied) {
    super(text)
    this.status = status
    this.applied = applied
  }
}

// isLost reports whether a request that failed with this error may have taken effect.
export const isLost = error => !(error instanceof Refusal) || error.status === 502 || error.status === 504

// repeatIfLost calls request, which must be safe to repeat, and after a lost response calls it again until a leader answers.
export async function repeatIfLost(request) {
  let giveUp = 0
  for (;;) {
    try {
      return await request()
    } catch (error) {
      if (isLost(error)) giveUp ||= performance.now() + failoverMs
      const answered = !isLost(error) && error.status !== 503
      if (answered || performance.now() >= giveUp) throw error
    }
    await new Promise(resolve => setTimeout(resolve, repeatMs))
  }
}

// asBytes spells text in UTF-8, because a header takes each character for one byte.
const asBytes = text => String.fromCharCode(...new TextEncoder().encode(text))

export async function ask(path, options = {}) {
  const headers = {...options.headers, 'X-Requested-With': 'dashboard'} // a wrong token then gets 403
  if (adminToken) headers.Authorization = `Bearer ${asBytes(adminToken)}`
  const answer = await fetch(path, {...options, headers, signal: AbortSignal.timeout(10000)})
  const text = await answer.text()
  if (answer.status === 401 || answer.status === 403) forgetAdminToken()
  if (!answer.ok) throw new Refusal(answer.status, text.trim() || answer.statusText, answer.headers.get('Ticketing-Applied'))
  return text
}

// read keeps fencing tokens as text: numbers above 2^53 would be rounded, and name another grant.
const read = text => JSON.parse(text.replace(/"token": ?(\d+)/g, '"token":"$1"'))

// keys asks for the first keys by waiters, oldest, held or stuck. Only a search finds permits.
// The result is partial if the server has too many keys to search them all quickly. total is unknown unless it has searched all.
export async function keys({prefix = '', sort = 'waiters', limit = 20} = {}) {
  const query = new URLSearchParams({prefix, sort, limit, permits: prefix !== '', quick: true})
  const {keys, partial = false, total_keys: total} = read(await ask(`keys?${query}`))
  return {keys, partial, total}
}

// at is where a key is asked for, and where something is done with it. Browsers take the keys . and .. out of paths.
const at = (name, what = '') => /^\.\.?$/.test(name) ? `keys${what}?key=${name}` : `keys/${encodeURIComponent(name)}${what}`

// key asks for one key with its first waiters.
export const key = async name => read(await ask(at(name)))

// holds asks how the last holds of a key ended.
export const holds = async name => JSON.parse(await ask(`holds?${new URLSearchParams({key: name})}`))

// release ends the grant that has the token. If the token is gone after a lost response, the work is done.
export async function release(name, token, why) {
  const options = {method: 'POST', headers: {'Content-Type': 'application/json'}, body: `{"token":${token},"why":${JSON.stringify(why)}}`}
  let lost = null
  try {
    await repeatIfLost(() => ask(at(name, '/release'), options).catch(error => {
      if (isLost(error)) lost = error
      throw error
    }))
  } catch (error) {
    if (!lost || error.status !== 409) throw lost ?? error
  }
}

export const setAdminToken = token => { adminToken = token }

// forgetAdminToken drops a token that the node has replaced. The browser may know the new one.
function forgetAdminToken() {
  adminToken = ''
  sessionStorage.removeItem('admin token')
}

export const hasAdminToken = () => adminToken !== ''
