package gate

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
)

const (
	// returnsHeader counts how often a request that had passed a gate has come to one again.
	returnsHeader = "Ticketing-Returns"
	// maxReturns leaves room for gates in a row, and for a shop that calls itself with a buyer's headers.
	maxReturns = 4

	cureHosting = "for a shop on another host, use --shop https://ADDRESS --shop-host NAME"
)

var (
	errLoop = errors.New("--shop leads back to the gate; with nginx's include, use --shop https://" + localShopAddress + " --shop-local; " +
		cureHosting)
	errRedirectLoop = errors.New("the shop redirects an HTTPS page to itself; --shop must start with https://")
	errPlainHosting = fmt.Errorf("%w, unless the shop can trust X-Forwarded-Proto; %s", errRedirectLoop, cureHosting)
)

// returns is zero for a request that comes to a gate for the first time.
func (q *request) returns() uint64 {
	if q.r.Header.Get(entryHeader) == "" {
		return 0
	}
	earlier, _ := strconv.ParseUint(q.r.Header.Get(returnsHeader), 10, 8) // 0 if it is missing or malformed
	return earlier + 1
}

func (q *request) countReturn(out http.Header) {
	if n := q.returns(); n > 0 {
		out.Set(returnsHeader, strconv.FormatUint(n, 10))
	}
}

// redirectsToItself recognizes a local shop's plain port, which would send the browser around forever.
// A page that sets a cookie may well redirect to itself.
func (x *exchange) redirectsToItself(response *http.Response) bool {
	shop := x.entrance.shop
	if !shop.local || shop.scheme != "http" || !x.isHTTPS() || !x.isSafe() {
		return false
	}
	header := response.Header
	return response.StatusCode/100 == 3 && header.Get("Set-Cookie") == "" && header.Get("Location") == "https://"+x.r.Host+x.r.RequestURI
}

func (q *request) reportLoop(err error) {
	q.entrance.faults.Warn("a request goes in a loop", "error", err)
	q.writeProblem(http.StatusLoopDetected, queue.StateShopDown, err.Error())
}

// needsHTTPS reports a plain request that a local shop would take for HTTPS, and so would not redirect itself.
func (q *request) needsHTTPS() bool {
	shop := q.entrance.shop
	return shop.local && shop.scheme == "https" && q.r.Header.Get("X-Forwarded-Proto") == "http" && !q.isHealthCheck()
}

// redirectToHTTPS names the shop's port only if the site's URLs have ports. Otherwise it may be an internal one.
func (q *request) redirectToHTTPS() {
	host := q.r.Host
	if name, _, err := net.SplitHostPort(host); err == nil {
		_, port, _ := net.SplitHostPort(q.entrance.shop.authority)
		host = net.JoinHostPort(name, cmp.Or(port, "443"))
	}
	q.w.Header().Set("Location", "https://"+host+q.url.RequestURI())
	q.write(http.StatusTemporaryRedirect, stateRedirect, "", nil)
}
