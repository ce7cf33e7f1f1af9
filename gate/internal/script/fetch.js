// Calls made with fetch.
import {isForShop, nativeFetch} from "./gate.js";
import {Call, fingerprint, isSafe} from "./order.js";
import {isSameHop, maxRedirects, readResponse, refusedHop, survivesRedirect, ticketHeaders} from "./response.js";

/** @type {<T>(event: Promise<T>, signal: AbortSignal) => Promise<T>} */
function unlessAborted(event, signal) {
  return new Promise((resolve, reject) => {
    if (signal.aborted) reject(signal.reason);
    signal.addEventListener("abort", () => reject(signal.reason), {once: true});
    event.then(resolve, reject);
  });
}

/** @type {(request: Request) => Promise<string>} It omits the boundary of a multipart body, which is random. */
async function fingerprintRequest(request) {
  const body = await request.clone().text().catch(() => "");
  const boundary = /boundary=(.+)/.exec(request.headers.get("Content-Type") ?? "");
  return boundary ? body.replaceAll(boundary[1], "") : body;
}

/** @type {(request: Request, hop: import("./response.js").Hop) => Promise<Request>} What a browser makes of a request at a redirect. */
async function redirectRequest(request, hop) {
  if (!/^https?:/.test(hop.url)) throw new TypeError("the shop redirects to a URL that is not HTTP");
  const {cache, integrity, keepalive, mode, redirect, referrer, referrerPolicy, signal} = request;
  const dropsCookies = request.credentials === "same-origin" && !request.url.startsWith(location.origin + "/");
  return new Request(hop.url, {
    cache, integrity, keepalive, mode, redirect, referrer, referrerPolicy, signal,
    method: hop.method,
    credentials: dropsCookies ? "omit" : request.credentials,
    headers: [...request.headers].filter(([name]) => survivesRedirect(name, request, hop)),
    body: isSafe(hop.method) ? null : await request.clone().blob(),
  });
}

/** @type {(response: Response) => Response} */
function markRedirected(response) {
  return Object.defineProperties(response, {
    redirected: {value: true},
    clone: {value: () => markRedirected(Response.prototype.clone.call(response))},
  });
}

/** @type {(request: Request, call: Call) => Promise<{response: Response, sequel: import("./response.js").Sequel | null}>} */
async function sendOnce(request, call) {
  const copy = request.clone();
  const ticket = call.ticket(request.credentials === "include");
  for (const [name, value] of ticketHeaders(ticket, request.redirect === "follow")) copy.headers.set(name, value);
  call.noteSent();
  const response = await nativeFetch(copy);
  const {status, url, headers} = response;
  const sequel = readResponse({status, url, header: name => headers.get(name)}, ticket, call);
  // Until its response has been read, a request counts against the browser's quota for keepalive bodies.
  if (sequel && request.keepalive) await response.clone().arrayBuffer().catch(() => {});
  return {response, sequel};
}

/** @type {(request: Request, describeBody: () => string | Promise<string>, redirects: number, refused: boolean) => Promise<Response>} */
async function sendInTurn(request, describeBody, redirects, refused) {
  const call = new Call(request.method, request.url, describeBody);
  try {
    const startsNow = request.keepalive || call.mayStart(); // a page that is closing cannot wait
    if (refused) call.noteRefusal();
    if (refused || !startsNow) {
      const goes = await unlessAborted(refused ? call.awaitRepeat() : call.awaitStart(), request.signal);
      if (!goes) return await nativeFetch(refusedHop.url, {method: refusedHop.method, signal: request.signal});
    }
    for (;;) {
      const {response, sequel} = await sendOnce(request, call);
      if (sequel?.refused && isSameHop(sequel.hop, request)) {
        if (call.noteRefusal() && await unlessAborted(call.awaitRepeat(), request.signal)) continue;
        return response;
      }
      call.noteAnswer();
      if (!sequel) return response;
      if (redirects === maxRedirects) throw new TypeError("the shop redirects too often");
      const next = await redirectRequest(request, sequel.hop);
      return markRedirected(await (isForShop(next.url) ? sendInTurn(next, describeBody, redirects + 1, sequel.refused) : nativeFetch(next)));
    }
  } finally {
    call.end();
  }
}

/** @type {(input: RequestInfo | URL, options?: RequestInit) => Promise<Response>} */
async function fetchFromShop(input, options) {
  const request = new Request(input, options);
  if (request.mode === "no-cors" && !request.url.startsWith(location.origin + "/")) return nativeFetch(request); // it can take no header
  const bodyIsInInput = input instanceof Request && !options?.body;
  const described = bodyIsInInput ? "" : fingerprint(options?.body); // the caller may change the body later
  return sendInTurn(request, () => bodyIsInInput ? fingerprintRequest(request) : described, 0, false);
}

export function interceptFetch() {
  window.fetch = (...parameters) => {
    const [input, options] = parameters;
    return isForShop(input instanceof Request ? input.url : input) ? fetchFromShop(input, options) : nativeFetch(...parameters);
  };
}
