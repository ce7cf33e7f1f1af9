package gate

import (
	"context"
	"net/http"
	"sync/atomic"
)

const (
	// panelHeader is the real_ip_header that hosting panels set for every site, with or without that CDN.
	panelHeader = "Cf-Connecting-Ip"
	// misaddressedHeader marks the include's refusal of a request whose address is not the one that the gate has named. The site
	// has not acted on that request.
	misaddressedHeader = "Ticketing-Misaddressed"
)

// cdnHeaders names the buyer to a local nginx that reads a CDN's header. nginx believes that header from the gate, whoever wrote it.
//
// Replacing it on every site would harm those whose nginx ignores it, and whose application reads the buyer's address from it.
// So the gate replaces a header only after nginx has shown that it reads one.
type cdnHeaders struct {
	areRead atomic.Bool
}

// send takes a request from addressLocally. It repeats the one from which it learns, unless that has a body.
func (c *cdnHeaders) send(transport http.RoundTripper, r *http.Request) (*http.Response, error) {
	if c.areRead.Load() {
		return transport.RoundTrip(replaceCDNHeaders(r))
	}
	response, err := transport.RoundTrip(r)
	if err != nil || response.Header.Get(misaddressedHeader) == "" {
		return response, err
	}
	c.areRead.Store(true)
	if r.Body != nil {
		return response, nil
	}
	_ = response.Body.Close()
	again := r.WithContext(context.WithValue(r.Context(), attemptsKey{}, new(int)))
	return transport.RoundTrip(replaceCDNHeaders(again))
}

func replaceCDNHeaders(r *http.Request) *http.Request {
	r = r.Clone(r.Context())
	for _, name := range cdnClientHeaders {
		r.Header.Set(name, r.Header.Get(realIPHeader))
	}
	return r
}
