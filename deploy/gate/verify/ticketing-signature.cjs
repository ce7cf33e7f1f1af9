// Express middleware that sets Ticketing-Entry to "open" unless the gate has signed it.
//
// Call app.use(require('./ticketing-signature.cjs')) before any route, and set TICKETING_SHOP_KEY in the
// environment. Without a key, it does nothing. The manual is docs/ORDERS.md in Ticketing.
'use strict'

const {createHmac, timingSafeEqual} = require('node:crypto')

/** A signature's time may differ this much from the shop's clock, in either direction. */
const WINDOW_SECONDS = 300
/** The form of a key, and of a MAC. */
const HEX = /^[0-9a-f]{64}$/
const TIME = /^[0-9]{1,12}$/
/** Some files of variables keep the quotes around a value. */
const PADDING = /^[\s"']+|[\s"']+$/g
const MAX_LOGGED_PATH_CHARACTERS = 200
const SITE_CHECK = /^[^?]*\?(.*&)?ticketing-check(=|&|$)/
const ENTRY = 'ticketing-entry'
const CURES = {
  missing: 'Run the site check. If the gate is gone, remove TICKETING_SHOP_KEY.',
  wrong: 'Set TICKETING_SHOP_KEY to the output of: ticketing gate shop-key.',
  stale: 'Set the clocks of the gate and the shop.',
}
const MALFORMED = 'TICKETING_SHOP_KEY is malformed: it needs 64 hexadecimal digits.'

/**
 * Verifies a request. A key that starts with "try:" only reports.
 *
 * @param {import('node:http').IncomingMessage} request
 * @param {import('node:http').ServerResponse} response
 * @param {() => void} next
 */
function verify(request, response, next) {
  // The key is read here, because a shop may load its environment after this file.
  const setting = (process.env.TICKETING_SHOP_KEY ?? '').replace(PADDING, '').toLowerCase()
  if (setting === '') {
    next()
    return
  }
  // No key has these letters, so a slip beside them does not close the shop.
  const isTrial = setting.includes('try')
  const key = setting.replace(/^try:/, '').replace(PADDING, '')

  const signature = String(request.headers['ticketing-signature'] ?? '')
  const entry = String(request.headers[ENTRY] ?? '')
  const verdict = judge(key, signature, entry)
  const isRefused = verdict !== 'valid' && !isTrial
  if (isRefused) {
    replaceEntry(request)
  }
  // Crawlers would fill the log with their GETs.
  if (verdict !== 'valid' && request.method !== 'GET' && request.method !== 'HEAD') {
    const action = isRefused ? 'refuses' : 'would refuse'
    const cure = HEX.test(key) ? CURES[verdict] : MALFORMED
    const source = describe(request)
    console.warn(`Ticketing gate ${action} any order in a request whose signature is ${verdict}. ${cure} ${source}`)
  }
  if (SITE_CHECK.test(request.url ?? '')) {
    const outcome = isRefused ? 'refused' : 'accepted'
    response.setHeader('Ticketing-Verdict', `${verdict} ${outcome}`)
  }
  next()
}

/**
 * @param {string} key
 * @param {string} signature
 * @param {string} entry
 * @returns {'missing' | 'wrong' | 'stale' | 'valid'}
 */
function judge(key, signature, entry) {
  if (signature === '') {
    return 'missing'
  }
  const [signedAt, ...words] = signature.split(' ')
  if (!HEX.test(key) || !TIME.test(signedAt)) {
    return 'wrong'
  }
  const expected = createHmac('sha256', key).update(`${signedAt} ${entry}`, 'latin1').digest()
  const macs = words.filter(word => HEX.test(word))
  if (!macs.some(mac => timingSafeEqual(expected, Buffer.from(mac, 'hex')))) {
    return 'wrong'
  }
  const age = Math.floor(Date.now() / 1000) - Number(signedAt)
  return Math.abs(age) > WINDOW_SECONDS ? 'stale' : 'valid'
}

/**
 * Returns the path for the log, on one line. It leaves out the query, which can hold a secret.
 *
 * @param {import('node:http').IncomingMessage & {originalUrl?: string}} request
 * @returns {string}
 */
function describe(request) {
  const [path] = (request.originalUrl ?? request.url ?? '').split('?')
  const printable = path.replace(/[^ -~]/g, '?')
  return JSON.stringify({path: printable.slice(0, MAX_LOGGED_PATH_CHARACTERS)})
}

/**
 * Changes every copy of the header.
 *
 * @param {import('node:http').IncomingMessage} request
 */
function replaceEntry(request) {
  const raw = request.rawHeaders
  if (request.headers[ENTRY] === undefined) {
    raw.push(ENTRY, 'open')
  }
  for (let i = 0; i < raw.length; i += 2) {
    if (raw[i].toLowerCase() === ENTRY) {
      raw[i + 1] = 'open'
    }
  }
  request.headers[ENTRY] = 'open'
  if (request.headersDistinct) {
    request.headersDistinct[ENTRY] = ['open']
  }
}

module.exports = verify
