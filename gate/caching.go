package gate

import (
	"net/http"
	"slices"
	"strings"
)

// neverStore is the Cache-Control of a response that no cache may keep. Fastly obeys only "private".
const neverStore = "private, no-store"

// cacheOverrides are the headers that CDNs and nginx obey in place of Cache-Control.
var cacheOverrides = []string{"Cdn-Cache-Control", "Cloudflare-Cdn-Cache-Control", "Surrogate-Control", "X-Accel-Expires"}

// markPrivate keeps shared caches from serving a protected response to those who wait. A stored ticket would put everyone on one
// permit, and a page from the browser's cache could not show the wait.
func (x *exchange) markPrivate(response *http.Response) {
	header := response.Header
	for _, override := range cacheOverrides {
		delete(header, override)
	}
	if x.verdict == passGuest || x.issued {
		header["Cache-Control"] = []string{neverStore}
		return
	}
	// A 304 has no type, and its Cache-Control replaces the stored one.
	isPage := strings.HasPrefix(header.Get("Content-Type"), "text/html") || (response.StatusCode == http.StatusNotModified && x.wantsPage())
	header["Cache-Control"] = []string{privateControl(header["Cache-Control"], isPage)}
}

// privateControl keeps the shop's directives that apply to a private cache.
func privateControl(lines []string, revalidate bool) string {
	directives := []string{"private"}
	for _, line := range lines {
		for directive := range strings.SplitSeq(line, ",") {
			directive = strings.TrimSpace(directive)
			name, _, _ := strings.Cut(directive, "=")
			switch strings.ToLower(name) {
			case "", "public", "private", "s-maxage":
			default:
				directives = append(directives, directive)
			}
		}
	}
	if revalidate && !slices.Contains(directives, "no-cache") {
		directives = append(directives, "no-cache")
	}
	return strings.Join(directives, ", ")
}
