// What the waiting page and the form for codes share.

/** @type {(id: string) => any} Returns the value of one of the page's JSON elements. */
export const embedded = id => JSON.parse(document.getElementById(id)?.textContent ?? "null");

/** @type {{text: Record<string, string>, language: string, unsent: boolean, unsentAdvice?: string, next: string, headers?: Record<string, string>}} */
export const {text, language, unsent, unsentAdvice, next, headers} = embedded("ticketing-page");

// A relative URL would inherit the password of a link for basic authentication, and fetch refuses such a URL.
export const pollURL = location.origin + "/.gate/poll";

/** @type {(query: string, options: RequestInit) => Promise<Response>} */
export const requestPlace = (query, options) => fetch(pollURL + query, {method: "POST", headers, ...options});

/** A reload would restore this page's scroll position. A browser goes to the fragment only if it comes from another address. */
export function loadAgain() {
  const {href, pathname, search, hash} = location;
  if (!hash) return location.reload();
  history.replaceState(null, "", "/.gate/wait?to=" + encodeURIComponent(pathname + search) + hash);
  location.replace(href);
}

/** Applies the style elements that a Content-Security-Policy has blocked. Their layer lets a template's linked stylesheet override them. */
function adoptBlockedStyles() {
  if (!document.adoptedStyleSheets) return;
  for (const style of document.querySelectorAll("style")) {
    if (style.sheet || !["", "text/css"].includes(style.type)) continue;
    const sheet = new CSSStyleSheet({media: style.media});
    sheet.replaceSync(`@layer ticketing { ${style.textContent} }`);
    document.adoptedStyleSheets = [...document.adoptedStyleSheets, sheet];
  }
}

document.getElementById("ticketing-fallbacks")?.remove();
adoptBlockedStyles();
