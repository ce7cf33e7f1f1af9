package gate

import (
	"net/http"
	"strings"

	"github.com/ticketing-go/ticketing/gate/internal/pace"
)

// shopTransport sends requests to the shop, and logs the responses that suggest a wrong --shop.
type shopTransport struct {
	*http.Transport
	faults *pace.Log
	local  *cdnHeaders // nil unless the shop is local
}

// RoundTrip implements http.RoundTripper.
func (t *shopTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.local != nil {
		return t.local.send(t.Transport, r)
	}
	response, err := t.Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	// A working shop can send these responses too, so they reach the buyer unchanged.
	switch {
	case response.StatusCode == http.StatusMisdirectedRequest:
		t.faults.Warn("the shop does not serve this name", "error", errMisdirected)
	case demandsHTTPS(r, response):
		t.faults.Warn("a request may go in a loop", "error", errPlainHosting)
	}
	return response, nil
}

// demandsHTTPS reports a shop that redirects to the HTTPS page which the buyer has asked for. A temporary redirect that sets a
// cookie is more likely a test of that cookie.
func demandsHTTPS(r *http.Request, response *http.Response) bool {
	status := response.StatusCode
	if status/100 != 3 || r.URL.Scheme != "http" || r.Method != http.MethodGet {
		return false
	}
	isPermanent := status == http.StatusMovedPermanently || status == http.StatusPermanentRedirect
	if !isPermanent && response.Header.Get("Set-Cookie") != "" {
		return false
	}
	target, err := response.Location()
	if err != nil || target.Scheme != "https" || !strings.HasPrefix(r.Header.Get("X-Forwarded-Proto"), "https") {
		return false
	}
	isSameHost := strings.EqualFold(strings.TrimSuffix(target.Host, ":443"), r.Host)
	return isSameHost && target.RequestURI() == r.URL.RequestURI()
}
