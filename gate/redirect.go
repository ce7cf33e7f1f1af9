package gate

import (
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"strings"
	"unicode"
)

// maxURIBytes bounds a URL in a header of the gate's. nginx has 4 KiB for all headers of a response, and takes an overflow for a
// failure of the gate.
const maxURIBytes = 1200

func fitsInHeader(uri string) bool { return len(uri) <= maxURIBytes }

// shorten returns the first of uri, its path and the home page that fits in a header once it is wrapped.
func shorten(uri string, wrap func(string) string) string {
	path, _, _ := strings.Cut(uri, "?")
	for _, candidate := range []string{uri, path} {
		if wrapped := wrap(candidate); fitsInHeader(wrapped) {
			return wrapped
		}
	}
	return wrap("/")
}

// viaExactly returns the URL of one of the gate's routes that leads on to uri.
func viaExactly(route, uri string) string { return route + "?to=" + url.QueryEscape(uri) }

// via is viaExactly for a header.
func via(route, uri string) string {
	return shorten(uri, func(to string) string { return viaExactly(route, to) })
}

// destination returns the page of this site that a URL made by via leads to.
func (q *request) destination() *url.URL { return destinationOf(q.url) }

func destinationOf(route *url.URL) *url.URL {
	to, err := url.ParseRequestURI(localURI(route.Query().Get("to")))
	if err != nil {
		return &url.URL{Path: "/"}
	}
	return to
}

// localURI returns uri in a form that no browser resolves to another site. Browsers read a backslash as a slash, and skip tabs
// and line breaks.
func localURI(uri string) string {
	if !strings.HasPrefix(uri, "/") || strings.ContainsFunc(uri, unicode.IsControl) {
		return "/"
	}
	return "/" + strings.TrimLeft(uri, `/\`)
}

func (q *request) redirect(status int, uri string) {
	q.w.Header().Set("Location", shorten(uri, localURI))
	q.write(status, stateRedirect, "", nil)
}

// sendToDestination responds to a POST, and keeps the whole URL however long it is.
func (q *request) sendToDestination() {
	next := localURI(q.destination().RequestURI())
	if fitsInHeader(next) {
		q.redirect(http.StatusSeeOther, next)
		return
	}
	refresh := fmt.Appendf(nil, `<!doctype html><meta http-equiv="refresh" content="0; url=%s">`, template.HTMLEscapeString(next))
	q.write(http.StatusOK, stateRedirect, htmlType, refresh)
}

// refreshTo acts only if a tab or a frame shows the response.
func (q *request) refreshTo(uri string) {
	q.w.Header().Set("Refresh", "0; url="+shorten(uri, localURI))
}
