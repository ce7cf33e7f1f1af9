package gate

import (
	"context"
	"net/http"
	"sync/atomic"
)

const (
	// panelHeader is the real_ip_header that hosting panels set for every site, with or without that CDN.
	panelHeader = "Cf-Connecting-Ip"
	// misaddressedHeader marks the include's refusal of a request whose address is not the one that the gate has named. Its value
	// is the address that nginx has taken. The site has not acted on that request.
	misaddressedHeader = "Ticketing-Misaddressed"
)

// cdnHeaders names the buyer to a local nginx that reads a CDN's header. nginx believes that header from the gate, whoever wrote it.
//
// Writing it on every site would do harm. An application may read the buyer's address from it while its nginx does not, and Cloudflare
// refuses a request that a site passes on with it. So the gate writes these headers only after nginx has shown that it reads one.
type cdnHeaders struct {
	areRead atomic.Bool
	// areOptional is set once nginx has accepted a request without panelHeader.
	areOptional atomic.Bool
}

// send takes a request from addressLocally. It repeats a GET or HEAD that the include has refused.
func (c *cdnHeaders) send(transport http.RoundTripper, r *http.Request) (*http.Response, error) {
	if c.areRead.Load() {
		return transport.RoundTrip(withBuyerIn(r, cdnClientHeaders...))
	}
	canRepeat := r.Body == nil && (r.Method == http.MethodGet || r.Method == http.MethodHead)
	if !canRepeat && !c.areOptional.Load() && r.Header.Get(panelHeader) == "" {
		r = withBuyerIn(r, panelHeader) // or a panel would refuse a webhook that is the first request
	}
	response, err := transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if !isMisaddressed(r, response) {
		if response.StatusCode < http.StatusBadRequest && r.Header.Get(panelHeader) == "" {
			c.areOptional.Store(true)
		}
		return response, nil
	}
	if !canRepeat {
		c.areRead.Store(true)
		return response, nil
	}

	_ = response.Body.Close()
	again := r.WithContext(context.WithValue(r.Context(), attemptsKey{}, new(int)))
	response, err = transport.RoundTrip(withBuyerIn(again, cdnClientHeaders...))
	if err == nil && !isMisaddressed(r, response) {
		c.areRead.Store(true)
	}
	return response, err
}

// isMisaddressed reports that nginx has taken another address than the buyer's. The include may also refuse a request whose address
// is right, because its sender has added X_Real_IP.
func isMisaddressed(r *http.Request, response *http.Response) bool {
	taken := response.Header.Get(misaddressedHeader)
	return taken != "" && taken != r.Header.Get(realIPHeader)
}

func withBuyerIn(r *http.Request, names ...string) *http.Request {
	r = r.Clone(r.Context())
	for _, name := range names {
		r.Header.Set(name, r.Header.Get(realIPHeader))
	}
	return r
}
