// Serves the shipped verifier for verify_test.go, with the key and the clock that each request names.
const http = require('node:http')
const verify = require('../../../verify/ticketing-signature.cjs')

const ENTRY = 'ticketing-entry'

const server = http.createServer((request, response) => {
  let log = ''
  console.warn = line => {
    log += `${line}\n`
  }
  process.env.TICKETING_SHOP_KEY = Buffer.from(String(request.headers['test-key'] ?? ''), 'hex').toString()
  Date.now = () => Number(request.headers['test-now']) * 1000 + 900

  if (process.env.FETCH) {
    const headers = new Headers()
    for (let i = 0; i < request.rawHeaders.length; i += 2) {
      headers.append(request.rawHeaders[i], request.rawHeaders[i + 1])
    }
    const fetched = new Request(`http://shop.test${request.url}`, {method: request.method, headers})
    const entry = verify.entry(fetched, {set: (name, value) => response.setHeader(name, value)})
    const isMissing = entry === 'off' && !request.headers[ENTRY]
    response.end(JSON.stringify({Entries: [isMissing ? '' : entry], Log: log}))
    return
  }
  verify(request, response, () => {
    const raw = request.rawHeaders.filter((_, i, all) => i % 2 === 1 && all[i - 1].toLowerCase() === ENTRY)
    const views = [request.headers[ENTRY], request.headersDistinct[ENTRY]?.[0], raw[0], raw.at(-1)]
    response.end(JSON.stringify({Entries: views.map(entry => entry ?? ''), Log: log}))
  })
})
const [host, port] = process.argv[2].split(':')
server.listen(Number(port), host)
