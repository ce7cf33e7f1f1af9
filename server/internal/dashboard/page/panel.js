// The side panel: one key with its holder and who waits, and the form that releases it by force.
import {hasAdminToken, holds, key as fetchKey, mayBeApplied, release, setAdminToken, whyReadOnly} from './api.js'
import {openBuyer} from './buyer.js'
import {patchChildren} from './dom.js'
import {clientName, clock, duration, element, number, write} from './format.js'
import {isStuck, waiting} from './health.js'

const panel = document.getElementById('panel')
const holdsShown = 5
let opened = null // {name, opener, entry, past, looks}: past is what was told of holds that are over, looks how often to ask again
let timer = 0
let releasing = false

export function openKey(name, opener) {
  if (!name || releasing) return
  clearInterval(timer)
  opened = {name, opener, entry: null, past: null, looks: 1}
  const close = button('Close', 'close', closePanel)
  const title = element('h2', '', name)
  title.id = 'panel-title'
  panel.replaceChildren(element('header', '', title, close), element('div', 'key'), element('footer'))
  panel.hidden = false
  close.focus()
  refresh()
  timer = setInterval(refresh, 1000)
}

function closePanel() {
  if (releasing) return
  clearInterval(timer)
  panel.hidden = true
  const back = opened?.opener
  opened = null
  const target = back?.isConnected && !back.hidden ? back : document.getElementById('prefix')
  target.focus()
}

function button(text, className, action) {
  const made = element('button', className, text)
  made.type = 'button'
  made.addEventListener('click', action)
  return made
}

async function refresh() {
  const mine = opened
  if (!mine) return
  if (document.body.classList.contains('old')) {
    if (!mine.entry) show(null, 'Cannot load this key: there is no leader, or the node is silent.')
    return
  }
  let entry, trouble = ''
  try {
    entry = await fetchKey(mine.name)
    if (mine.entry && mine.entry.token !== entry.token) mine.looks = 2 // the audit may be a moment behind
    if (mine.looks > 0) {
      mine.looks--
      mine.past = await holds(mine.name).catch(() => mine.past)
    }
  } catch (error) {
    trouble = `Cannot load this key: ${error.message}`
  }
  if (opened !== mine) return
  mine.entry = trouble ? mine.entry : entry
  show(entry, trouble)
}

const inSentence = name => name === '-' ? 'an unnamed client' : name

const ends = {
  release: hold => `released by ${inSentence(hold.holder)} after ${duration(hold.held_seconds)}`,
  expiry: hold => `lease of ${inSentence(hold.holder)} expired after ${duration(hold.held_seconds)}`,
  revoke: hold => `${inSentence(hold.holder)} disconnected before the grant`,
  forced: hold => `force-released from ${inSentence(hold.holder)} after ${duration(hold.held_seconds)} by ${hold.note}`,
}

// history is how the last holds ended, newest first.
function history(past) {
  if (!past) return []
  const title = element('h3', '', 'Recent holders')
  if (!past.known) return [title, element('p', 'quiet', 'Set AUDIT_DIR to record them.')]
  const items = past.holds.slice(0, holdsShown).map(hold => element('li', '', element('time', '', clock(Date.parse(hold.ended) / 1000, true)), ends[hold.how](hold)))
  if (!items.length) return [title, element('p', 'quiet', past.since ? `None since ${clock(Date.parse(past.since) / 1000, true)}.` : 'None in the audit log.')]
  return [title, element('ol', 'history', ...items)]
}

const whereabouts = waiter => waiter.reservation_id ? `reservation ${waiter.reservation_id}` : (waiter.address ?? '').replace(/:\d+$/, '')

function whereIsHolder(entry) {
  if (entry.reserved) return 'reservation'
  if (entry.address_unknown) return 'address unknown since a failover or restart'
  return entry.address ?? 'disconnected'
}

// outlook says what would follow if the holder of entry were released now.
function outlook(entry) {
  const [first] = entry.queue
  if (!first) return 'The key becomes free.'
  if (first.blocked_by) return `The first waiter goes on waiting, because it also needs ${first.blocked_by.join(', ')}.`
  return 'The first waiter gets the key.'
}

function fact(name, className, ...value) {
  return element('div', '', element('dt', '', name), element('dd', className, ...value))
}

function show(entry, trouble) {
  const place = panel.querySelector('.key')
  if (trouble) {
    patchChildren(place, [element('p', '', trouble)])
  } else if (!entry.token && !waiting(entry)) {
    patchChildren(place, [element('p', '', 'Free: no holder or waiters.'), ...history(opened.past)])
  } else {
    const stuck = isStuck(entry)
    const facts = entry.token ? [
      fact('Holder', '', element('b', '', clientName(entry.holder)), ' ', whereIsHolder(entry)),
      fact('Held for', stuck ? 'alert' : '', element('b', '', duration(entry.held_seconds))),
      fact('Lease', '', element('b', '', `${duration(Math.ceil(entry.lease_left_seconds))} left`), entry.renewing ? ', renewing' : ''),
      fact('Token', 'token', element('b', '', `${entry.token}`)),
    ] : [fact('Holder', '', element('b', '', 'none'), ', kept for its first waiter')]
    if (entry.also_held) facts.push(fact('Held with', '', element('b', '', entry.also_held.join(', '))))
    if (entry.reservation_id) facts.push(fact('Reservation', 'reservation', element('b', '', entry.reservation_id)))
    const blockers = entry.queue[0]?.blocked_by
    if (blockers) facts.push(fact('First waiter also needs', 'blockers', element('b', '', blockers.join(', '))))
    const queue = entry.queue.map((waiter, i) => element('li', '', element('span', 'place', `${i + 1}`), element('span', '', clientName(waiter.client)),
      element('span', 'address', whereabouts(waiter)), element('span', 'number', duration(waiter.waited_seconds))))
    const heading = waiting(entry) === 0 ? 'No waiters' : waiting(entry) > queue.length ? `First ${queue.length} of ${number(waiting(entry))} waiters` : 'Waiters'
    patchChildren(place, [element('dl', '', ...facts), ...history(opened.past), element('h3', '', heading), element('ol', '', ...queue)])
  }
  const footer = panel.querySelector('footer')
  const promise = footer.querySelector('.outlook')
  if (promise && entry) write(promise, entry.token === promise.dataset.token ? outlook(entry) : 'That token no longer holds the key, so this would release nothing.')
  if (!footer.firstChild && entry?.token) footer.append(button('Release…', 'release', askToRelease))
  if (footer.querySelector('.release') && !entry?.token) footer.replaceChildren()
  const lookUp = footer.querySelector('.look-up')
  if (!entry?.reservation_id) lookUp?.remove()
  else if (!lookUp && footer.querySelector('.release')) footer.append(button('Show reservation', 'look-up', () => openBuyer(opened.entry.reservation_id)))
}

function field(label, name, type = 'text') {
  const input = element('input')
  Object.assign(input, {name, type, required: true, autocomplete: 'off', spellcheck: false})
  return element('label', '', label, input)
}

// askToRelease opens the form. It names the grant that is seen now: who comes after it is never released by mistake.
function askToRelease() {
  if (whyReadOnly) {
    endForm(whyReadOnly)
    return
  }
  const {name, entry} = opened
  const promise = element('p', 'outlook', outlook(entry))
  promise.dataset.token = entry.token
  const form = element('form', 'releasing',
    element('p', '', 'Force-releases the lock of ', element('b', '', inSentence(entry.holder)), `, token ${entry.token}.`), promise,
    ...(entry.also_held ? [element('p', 'warning', `This also releases ${entry.also_held.join(', ')}.`)] : []),
    ...(entry.reservation_id ? [element('p', 'warning', `This ends the reservation ${entry.reservation_id}.`)] : []),
    field('Type the key again', 'key'), field('Reason', 'why'))
  if (!hasAdminToken()) form.append(field('Admin token', 'token', 'password'))
  const said = element('p', 'said')
  said.setAttribute('role', 'alert')
  const send = element('button', 'send', 'Release')
  form.append(said, element('div', 'buttons', button('Cancel', '', () => endForm('')), send))
  let unsure = false // an attempt may have taken effect
  form.addEventListener('submit', async event => {
    event.preventDefault()
    if (form.elements.key.value !== name) {
      write(said, 'The key does not match.')
      form.elements.key.select()
      return
    }
    if (!form.elements.why.value.trim()) {
      write(said, 'Enter a reason.')
      form.elements.why.select()
      return
    }
    if (form.elements.token) setAdminToken(form.elements.token.value)
    setReleasing(form, true)
    try {
      await release(name, entry.token, form.elements.why.value)
      endForm(`Released: token ${entry.token} of ${inSentence(entry.holder)}${entry.also_held ? `, also for ${entry.also_held.join(', ')}` : ''}.`)
      document.dispatchEvent(new Event('released'))
    } catch (error) {
      if (error.status === 409) {
        endForm(`Token ${entry.token} no longer holds the key. No later holder was released.`) // the browser may have sent this twice
        return
      }
      if (error.status === 401 || error.status === 403) setAdminToken('')
      if (!form.elements.token && !hasAdminToken()) form.insertBefore(field('Admin token', 'token', 'password'), said)
      unsure ||= mayBeApplied(error)
      write(said, `${unsure ? 'Outcome unknown; check the holder' : 'Not released'}: ${error.message}`)
    } finally {
      setReleasing(form, false)
    }
  })
  panel.querySelector('footer').replaceChildren(form)
  form.elements.key.focus()
}

// setReleasing keeps the form on the screen while its request is in flight, because nothing can cancel that.
function setReleasing(form, now) {
  releasing = now
  for (const each of form.querySelectorAll('button')) each.disabled = now
  if (now) write(form.querySelector('.said'), 'Sending…')
}

function endForm(text) {
  const said = element('p', 'said', text)
  said.setAttribute('role', 'status')
  panel.querySelector('footer').replaceChildren(...(text ? [said] : []))
  panel.querySelector('.close').focus()
  if (text) setTimeout(() => { if (said.isConnected) said.remove() }, 6000)
  refresh()
}

document.addEventListener('keydown', event => {
  if (event.key !== 'Escape' || panel.hidden || releasing || document.querySelector('dialog[open]')) return
  if (panel.querySelector('form')) endForm('')
  else closePanel()
})
