// Server-sent events that all windows of a browser share, because it opens only six connections to a node. The window that has
// opened a stream last reads it, and passes its events on. The others thus see each new beginning too.
import {checkAccess} from './api.js'

const retryMs = 2000

export class SharedStream {
  /** @type {EventSource | null} set while this window reads for all */
  #source = null
  #turn = 0 // names the latest opening in any window
  #url
  #takers
  #windows

  /** Whether this window takes the events. */
  wanted = false

  /** @param {string} url @param {Record<string, (data: string) => void>} takers by the type of event */
  constructor(url, takers) {
    this.#url = url
    this.#takers = takers
    this.#windows = new BroadcastChannel(new URL(url, location.href).href)
    this.#windows.onmessage = ({data}) => this.#hear(data)
    addEventListener('pagehide', () => this.close())
  }

  /** Starts the stream from its beginning, also if it is open. */
  open() {
    this.#source?.close()
    this.wanted = true
    const turn = Math.max(Date.now(), this.#turn + 1) + Math.random()
    const source = new EventSource(this.#url)
    this.#turn = turn
    this.#source = source
    this.#windows.postMessage({turn})
    for (const [type, take] of Object.entries(this.#takers)) {
      source.addEventListener(type, ({data}) => {
        this.#windows.postMessage({turn, type, data})
        take(data)
      })
    }
    // A browser tries again by itself after a lost connection, but not after a status other than 200.
    source.onerror = () => {
      if (source.readyState !== EventSource.CLOSED) return
      checkAccess()
      setTimeout(() => { if (this.#source === source) this.open() }, retryMs)
    }
  }

  /** Stops taking events, and leaves the stream to the other windows. */
  close() {
    this.wanted = false
    if (!this.#source) return
    this.#source.close()
    this.#source = null
    this.#windows.postMessage({turn: this.#turn, closed: true})
  }

  /** @param {{turn: number, type?: string, data?: string, closed?: boolean}} message of another window */
  #hear({turn, type, data = '', closed}) {
    if (turn < this.#turn) return
    this.#turn = turn
    this.#source?.close()
    this.#source = null
    if (!this.wanted) return
    if (closed) this.open()
    else if (type) this.#takers[type](data)
  }
}
