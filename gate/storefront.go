package gate

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	// preflightMaxAge is how long a browser may reuse the gate's answer to a preflight.
	preflightMaxAge = 10 * time.Minute

	// hintsHeader tells a storefront's script what it must do beyond the usual: handover if the storefront is on another site,
	// and forward-auth in that mode.
	hintsHeader = "Ticketing-Storefront"
	// endedHeader repeats why the previous place or visit is gone, for a script that discards a refusal before its body.
	endedHeader = "Ticketing-Ended"
	// originHeader is the gate's origin as a script knows it. With it, the script offers to follow redirects to other origins itself.
	originHeader = "Ticketing-Origin"
	// locationHeader replaces Location in such a redirect, so that the browser does not follow it.
	locationHeader = "Ticketing-Location"
)

var defaultPorts = map[string]string{"http": ":80", "https": ":443"}

// parseStorefronts returns origins as browsers send them. Any scheme is valid, for apps such as capacitor://localhost.
func parseStorefronts(texts []string) ([]string, error) {
	var origins []string
	for _, text := range texts {
		u, err := url.Parse(strings.ToLower(strings.TrimSpace(text)))
		switch {
		case err != nil, u.User != nil:
			return nil, errors.New("--storefront must be an origin, such as https://www.example.com")
		case u.Scheme == "", u.Hostname() == "", strings.Contains(u.Host, "*"), strings.Trim(u.Path, "/") != "", u.RawQuery != "":
			return nil, fmt.Errorf("--storefront %q must be one origin, such as https://www.example.com", text)
		}
		origins = append(origins, u.Scheme+"://"+strings.TrimSuffix(u.Host, defaultPorts[u.Scheme]))
	}
	return origins, nil
}

// isStorefrontPreflight excludes what no browser's preflight has, since some shops serve OPTIONS like GET.
func (q *request) isStorefrontPreflight() bool {
	if !q.fromStorefront || q.method != http.MethodOptions {
		return false
	}
	header := q.r.Header
	anonymous := header.Get("Cookie") == "" && header.Get("Authorization") == "" && !q.hasBody()
	return anonymous && header.Get("Access-Control-Request-Method") != ""
}

// allowReading lets any script read a response to a request without cookies, and a storefront's script any response.
func (q *request) allowReading() {
	header := q.w.Header()
	header.Set("Access-Control-Allow-Origin", "*")
	header.Set("Access-Control-Expose-Headers", "Retry-After, "+stateHeader+", "+methodHeader)
	if q.fromStorefront {
		header.Set("Access-Control-Allow-Origin", q.r.Header.Get("Origin"))
		header.Set("Access-Control-Allow-Credentials", "true")
		q.addHints(header)
	}
}

// addHints assumes that the storefront is on another site unless the browser says otherwise, which it does not do over plain HTTP.
func (q *request) addHints(header http.Header) {
	if site := q.r.Header.Get("Sec-Fetch-Site"); site != "same-site" && site != "same-origin" {
		header.Add(hintsHeader, "handover")
	}
	if q.entrance.shop == nil {
		header.Add(hintsHeader, "forward-auth")
	}
	header.Add("Access-Control-Expose-Headers", hintsHeader)
}

func (q *request) nameCause() {
	if q.place.Ended != "" {
		q.w.Header().Set(endedHeader, string(q.place.Ended))
		q.w.Header().Add("Access-Control-Expose-Headers", endedHeader)
	}
}

// allowPreflight answers for the shop, which a crowd's preflights would load, and which may not allow the ticket's header.
func (q *request) allowPreflight() {
	method, names := q.r.Header.Get("Access-Control-Request-Method"), q.r.Header.Get("Access-Control-Request-Headers")
	if !fitsInHeader(method + names) {
		q.reject(http.StatusBadRequest, "the preflight names too many headers")
		return
	}
	q.entrance.metrics.preflight.Inc()
	q.allowReading()
	header := q.w.Header()
	header.Set("Access-Control-Allow-Methods", method)
	header.Set("Access-Control-Allow-Headers", names)
	header.Set("Access-Control-Max-Age", fmt.Sprint(int(preflightMaxAge.Seconds())))
	q.write(http.StatusNoContent, "preflight", "", nil)
}

// leaveRedirectToScript keeps a browser from following the shop's redirect to another origin. It would send the ticket's header
// there, or fail because that origin does not allow the header.
func (x *exchange) leaveRedirectToScript(response *http.Response) {
	header := response.Header
	method, location := methodAfter(response.StatusCode, x.method), header.Get("Location")
	if method == "" || location == "" || len(x.entrance.storefronts) == 0 {
		return
	}
	origin := x.r.Header.Get(originHeader)
	if location == localURI(location) || (origin != "" && strings.HasPrefix(location, origin+"/")) {
		return
	}
	header.Add("Vary", originHeader)
	if origin == "" || !x.fromStorefront {
		return
	}
	header.Del("Location")
	header.Set(locationHeader, location)
	header.Set(methodHeader, method)
	header.Add("Access-Control-Expose-Headers", locationHeader+", "+methodHeader)
	header.Set("Cache-Control", neverStore)
	for _, override := range cacheOverrides {
		delete(header, override)
	}
}

// methodAfter returns the method with which a browser follows a response, or "" if that is no redirect.
func methodAfter(status int, method string) string {
	switch status {
	case http.StatusMovedPermanently, http.StatusFound:
		if method == http.MethodPost {
			return http.MethodGet
		}
	case http.StatusSeeOther:
		if method != http.MethodHead {
			return http.MethodGet
		}
	case http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
	default:
		return ""
	}
	return method
}

// partitionFor makes a cookie usable from a storefront on another site, where browsers reject it otherwise. They keep such a cookie
// for that site alone. It serves the requests to which a script cannot add a header, such as those of an EventSource.
func (q *request) partitionFor(cookie *http.Cookie) {
	if q.fromStorefront && !q.isNavigation() && q.r.Header.Get("Sec-Fetch-Site") == "cross-site" {
		cookie.SameSite, cookie.Secure, cookie.Partitioned = http.SameSiteNoneMode, true, true
	}
}
