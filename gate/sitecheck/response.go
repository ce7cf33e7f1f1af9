package sitecheck

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/cookiejar"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/echo"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
)

// response is the outcome of a request. Its status is 0 if none has arrived.
type response struct {
	url           *url.URL
	local, remote netip.Addr // the ends of the connection
	arrived       time.Time  // the header

	status int
	header http.Header
	body   []byte
	err    error

	followsError bool // the previous attempt has got a server error

	ticket          *http.Cookie // the gate's cookie, if it is set
	setsOtherCookie bool
	echo            echo.Reply // zero for any other response
}

// parse reads the cookies and the echo.
func (r *response) parse() {
	for _, line := range r.header.Values("Set-Cookie") {
		cookie, err := http.ParseSetCookie(line)
		if err == nil && strings.HasPrefix(cookie.Name, ticket.CookieName) {
			r.ticket = cookie
		} else {
			r.setsOtherCookie = true
		}
	}
	var reply echo.Reply
	err := json.Unmarshal(r.body, &reply)
	if err == nil && reply.Serial != "" {
		r.echo = reply
	}
}

// String completes the phrase "the request gets".
func (r *response) String() string {
	switch {
	case r.status == 0:
		return fmt.Sprintf("no response (%.200v)", r.err)
	case r.err != nil:
		return fmt.Sprintf("an incomplete response (%.200v)", r.err)
	case r.isRedirect():
		return fmt.Sprintf("a redirect to %.200s", r.redirectTarget())
	}
	return fmt.Sprintf("status %d", r.status)
}

func (r *response) redirectTarget() string {
	target, _, _ := strings.Cut(r.header.Get("Location"), "?")
	return target
}

// location returns the absolute target of a redirect, which is empty if it is missing or malformed.
func (r *response) location() *url.URL {
	text := r.header.Get("Location")
	target, err := r.url.Parse(text)
	if text == "" || err != nil {
		return &url.URL{}
	}
	return target
}

// isRedirectLoop excludes a redirect with a cookie, by which some shops begin a session.
func (r *response) isRedirectLoop() bool {
	return r.isRedirect() && r.location().String() == r.url.String() && !r.setsOtherCookie
}

func (r *response) contains(text string) bool { return bytes.Contains(r.body, []byte(text)) }

func (r *response) isSuccess() bool { return r.status/100 == 2 }

func (r *response) isRedirect() bool { return r.status/100 == 3 }

func (r *response) isEcho() bool { return r.echo.Serial != "" }

// isRefusal reports whether r is the gate's intact response to a request that cannot wait.
func (r *response) isRefusal() bool {
	return r.status == http.StatusTooManyRequests && json.Valid(r.body) && r.contains(`"refused"`)
}

// isCookieTest reports whether r is the redirect with which the gate gives a newcomer a ticket.
func (r *response) isCookieTest() bool {
	return r.isRedirect() && strings.HasSuffix(r.redirectTarget(), gatePrefix+"enter")
}

// isStoppedByGate reports whether the gate has kept the request from the shop.
func (r *response) isStoppedByGate() bool {
	if r.status == http.StatusTooManyRequests {
		return r.header.Get("Ticketing-Gate") != "" || r.isRefusal() || r.isWaitingPage()
	}
	return r.isCookieTest()
}

// isWaitingPage recognizes a page of the gate by the routes that it uses.
func (r *response) isWaitingPage() bool {
	return r.status == http.StatusTooManyRequests && r.contains(gatePrefix)
}

func (r *response) hasSecureTicket() bool {
	return r.ticket != nil && r.ticket.Secure
}

func (r *response) isRejectedByGate() bool { return r.header.Get("Ticketing-Gate") == "invalid" }

// isNginxPage recognizes the body of nginx's own errors and redirects.
func (r *response) isNginxPage() bool { return r.contains("<center>nginx") }

// isBareNginxRefusal recognizes nginx's default 401 page if it offers no way to log in.
func (r *response) isBareNginxRefusal() bool {
	return r.status == http.StatusUnauthorized && r.header.Get("WWW-Authenticate") == "" && r.isNginxPage()
}

// isBusyPage recognizes the retrying page of the proxy files in deploy/gate.
func (r *response) isBusyPage() bool {
	return r.status == http.StatusServiceUnavailable && (r.header.Get("Refresh") != "" || r.contains(" is busy"))
}

// isOutage reports whether a proxy seems to have no gate available. A bare 503 is not enough, because
// nginx's rate limit sends one too.
func (r *response) isOutage() bool {
	if r.status == http.StatusServiceUnavailable {
		return r.isBusyPage()
	}
	return r.err != nil || r.status >= http.StatusInternalServerError
}

// isServerError is isOutage without the busy page, which a correct site shows to a crowd.
func (r *response) isServerError() bool { return r.isOutage() && !r.isBusyPage() }

func (r *response) mayBeRateLimit() bool {
	if r.status == http.StatusTooManyRequests {
		return !r.isStoppedByGate()
	}
	return r.status == http.StatusServiceUnavailable
}

func (r *response) mayBeTemporary() bool { return r.isOutage() || r.mayBeRateLimit() }

// cookieFor returns the gate's cookie as a browser would send it to target after r, or "".
func (r *response) cookieFor(target *url.URL) string {
	if r.ticket == nil {
		return ""
	}
	jar, _ := cookiejar.New(nil) // cannot fail
	jar.SetCookies(r.url, []*http.Cookie{r.ticket})
	sent := jar.Cookies(target)
	if len(sent) == 0 {
		return ""
	}
	return sent[0].String()
}
