// Calls made with XMLHttpRequest. The class and its prototype stay the browser's, because zone.js and others patch what they find there.
import {isForShop, listen, sleep} from "./gate.js";
import {Call, fingerprint, isSafe} from "./order.js";
import {isSameHop, maxRedirects, readResponse, refusedHop, survivesRedirect, ticketHeaders} from "./response.js";

/** @typedef {Document | XMLHttpRequestBodyInit | null | undefined} Body */
/** @typedef {import("./response.js").Hop} Hop */

const {open: nativeOpen, setRequestHeader: nativeSetHeader, send: nativeSend, abort: nativeAbort} = XMLHttpRequest.prototype;

/** @type {WeakMap<XMLHttpRequest, Exchange | null>} It has the objects whose events the script can hide. */
const exchanges = new WeakMap();

/** @type {(body: Body) => Body} The caller may change its body once send has returned. */
function snapshot(body) {
  if (body instanceof URLSearchParams) return new URLSearchParams(body);
  if (body instanceof ArrayBuffer) return body.slice(0);
  if (ArrayBuffer.isView(body)) return new Uint8Array(body.buffer, body.byteOffset, body.byteLength).slice();
  if (!(body instanceof FormData)) return body;
  const form = new FormData();
  body.forEach((value, name) => form.append(name, value));
  return form;
}

/** @returns {Hop} A request that fails without reaching the network. */
function deadEnd() {
  const url = URL.createObjectURL(new Blob());
  URL.revokeObjectURL(url);
  return {method: "GET", url};
}

/** One use of an XMLHttpRequest for the shop, from open to the response that the page sees. */
class Exchange {
  #xhr;
  #hop;
  #async;
  #login;
  /** @type {[string, string][]} */
  #headers = [];
  /** @type {Body} */
  #body;
  /** @type {Call | null} */
  #call = null;
  #ticket = "";
  #redirects = 0;
  #started = false; // the page has seen loadstart
  #parked = false; // the page has sent it, but the browser does not have it; the page sees no event meanwhile

  /**
   * @param {XMLHttpRequest} xhr
   * @param {Hop} hop
   * @param {boolean} async
   * @param {(string | null | undefined)[]} login User and password.
   */
  constructor(xhr, hop, async, login) {
    this.#xhr = xhr;
    this.#hop = hop;
    this.#async = async;
    this.#login = login;
  }

  /** @type {(name: string, value: string) => void} */
  setHeader(name, value) {
    this.#checkUnsent();
    nativeSetHeader.call(this.#xhr, name, value);
    this.#headers.push([name, value]);
  }

  /** @param {Body} body */
  send(body) {
    this.#checkUnsent();
    this.#body = snapshot(body);
    const call = this.#beginCall();
    if (!this.#async) this.#transmitAndWait();
    else if (call.mayStart()) this.#transmit();
    else this.#transmitAfter(call.awaitStart());
  }

  /** Makes the browser fire the events of an abort also for a request that it does not have. */
  abort() {
    if (!this.#call) return; // it can still be sent
    if (this.#parked) this.#sendInstead(deadEnd());
    this.end();
  }

  end() {
    this.#call?.end();
    if (this.#isCurrent()) exchanges.set(this.#xhr, null);
  }

  /** @param {Event} event */
  onEvent(event) {
    const {readyState, HEADERS_RECEIVED} = this.#xhr;
    if (event.type === "loadstart") {
      if (this.#started) event.stopImmediatePropagation();
      this.#started = true;
      return;
    }
    const hasResponse = event.type === "readystatechange" && readyState >= HEADERS_RECEIVED;
    if (hasResponse && !this.#parked) this.#takeResponse();
    if (this.#parked) event.stopImmediatePropagation();
    else if (hasResponse) this.end();
  }

  #isCurrent() {
    return exchanges.get(this.#xhr) === this;
  }

  #checkUnsent() {
    if (this.#call) throw new DOMException("The request has been sent already.", "InvalidStateError");
  }

  #beginCall() {
    const body = this.#body;
    this.#call = new Call(this.#hop.method, this.#hop.url, () => fingerprint(body));
    return this.#call;
  }

  /** Parks the exchange if the response is not for the page. A synchronous call follows redirects, but cannot wait for its turn. */
  #takeResponse() {
    let call = /** @type {Call} */ (this.#call);
    const sequel = readResponse({status: this.#xhr.status, url: this.#xhr.responseURL, header: name => this.#header(name)}, this.#ticket, call);
    if (!sequel) {
      call.noteAnswer(); // after a network error too, because the shop may have acted
      return;
    }
    if (!sequel.refused || !isSameHop(sequel.hop, this.#hop)) {
      call.noteAnswer();
      const follows = this.#redirects++ < maxRedirects && /^https?:/.test(sequel.hop.url);
      this.#redirect(follows ? sequel.hop : deadEnd());
      call = this.#beginCall();
      if (!isForShop(this.#hop.url)) call.end();
    }
    if (!sequel.refused) {
      this.#parked = true;
      if (this.#async) this.#replaceResponse(Promise.resolve(true));
    } else if (call.noteRefusal() && this.#async) {
      this.#parked = true;
      this.#replaceResponse(call.awaitRepeat());
    }
  }

  /** @param {Promise<boolean>} turn */
  async #replaceResponse(turn) {
    nativeAbort.call(this.#xhr);
    await sleep(0); // after an open in the response's event, Chromium would go on delivering that response
    if (!this.#isCurrent()) return;
    this.#reopen();
    await this.#transmitAfter(turn);
  }

  /** @param {Hop} hop */
  #redirect(hop) {
    this.#headers = this.#headers.filter(([name]) => survivesRedirect(name, this.#hop, hop));
    if (!isForShop(hop.url)) this.#login = [];
    if (isSafe(hop.method)) this.#body = null;
    this.#hop = hop;
  }

  #transmit() {
    this.#parked = false;
    const call = /** @type {Call} */ (this.#call);
    this.#ticket = call.ticket(this.#xhr.withCredentials);
    for (const [name, value] of ticketHeaders(this.#ticket, true)) nativeSetHeader.call(this.#xhr, name, value);
    call.noteSent();
    nativeSend.call(this.#xhr, this.#body);
  }

  #transmitAndWait() {
    try {
      this.#transmit();
      while (this.#parked) {
        this.#reopen();
        this.#transmit();
      }
    } finally {
      this.end();
    }
  }

  /** @param {Promise<boolean>} turn It is false if the call is given up. */
  async #transmitAfter(turn) {
    this.#parked = true;
    const goes = await turn;
    if (!this.#isCurrent()) return;
    if (goes) {
      this.#transmit();
      return;
    }
    this.#sendInstead(refusedHop);
    this.end();
  }

  /** @param {Hop} hop */
  #sendInstead(hop) {
    this.#hop = hop;
    this.#headers = [];
    this.#reopen();
    this.#parked = false;
    nativeSend.call(this.#xhr);
  }

  #reopen() {
    nativeOpen.call(this.#xhr, this.#hop.method, this.#hop.url, this.#async, this.#login[0], this.#login[1]);
    for (const [name, value] of this.#headers) nativeSetHeader.call(this.#xhr, name, value);
  }

  /** @type {(name: string) => string | null} Unlike getResponseHeader, it logs no error if another origin has not exposed the header. */
  #header(name) {
    const prefix = name.toLowerCase() + ": ";
    const line = this.#xhr.getAllResponseHeaders().split("\r\n").find(line => line.startsWith(prefix));
    return line?.slice(prefix.length) ?? null;
  }
}

/** @type {ThisType<XMLHttpRequest> & Record<string, (...parameters: any[]) => void>} */
const xhrMethods = {
  open(...parameters) {
    const [method, url, async, ...login] = parameters;
    exchanges.get(this)?.end();
    if (exchanges.has(this) && isForShop(url)) {
      const hop = {method: String(method).toUpperCase(), url: new URL(url, document.baseURI).href};
      exchanges.set(this, new Exchange(this, hop, parameters.length < 3 || Boolean(async), login));
    }
    Reflect.apply(nativeOpen, this, parameters);
  },

  setRequestHeader(...parameters) {
    const exchange = exchanges.get(this);
    if (exchange) exchange.setHeader(String(parameters[0]), String(parameters[1]));
    else Reflect.apply(nativeSetHeader, this, parameters);
  },

  send(...parameters) {
    const exchange = exchanges.get(this);
    if (exchange) exchange.send(parameters[0]);
    else Reflect.apply(nativeSend, this, parameters);
  },

  abort() {
    exchanges.get(this)?.abort();
    nativeAbort.call(this);
  },
};

export function interceptXMLHttpRequest() {
  const watching = new Proxy(XMLHttpRequest, {
    construct(target, parameters, subclass) {
      const xhr = Reflect.construct(target, parameters, subclass);
      if (!exchanges.has(xhr)) exchanges.set(xhr, null);
      // These listeners are the first, and so can hide an event from all others.
      for (const type of ["readystatechange", "loadstart", "progress", "abort", "load", "loadend"]) {
        listen.call(xhr, type, event => exchanges.get(xhr)?.onEvent(event), {capture: true});
      }
      return xhr;
    },
  });
  Object.assign(XMLHttpRequest.prototype, xhrMethods, {constructor: watching});
  window.XMLHttpRequest = watching;
}
