package sitecheck

import (
	"context"
	"crypto/tls"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"time"
)

const (
	userAgent    = "ticketing-gate-check"
	maxBodyBytes = 1 << 20

	// timeoutsPerRun divides the time of a run into that of one request, which is about 10 s.
	timeoutsPerRun = 6

	// A request is repeated, so that one lost response or a rate limit does not fail another check.
	maxAttempts = 3
	retryPause  = time.Second
)

// headers are those of a request. An empty value is not sent.
type headers map[string]string

// with returns a copy with one more header.
func (h headers) with(name, value string) headers {
	result := headers{}
	maps.Copy(result, h)
	result[name] = value
	return result
}

// client sends GET requests to one origin, over connections of its own. It follows no redirects,
// keeps no cookies, and ignores HTTPS_PROXY, which would change the address that the site sees.
type client struct {
	origin    string
	timeout   time.Duration // of each request
	transport *http.Transport
}

func (s *site) newClient() *client {
	transport := &http.Transport{
		ForceAttemptHTTP2: true,
		TLSClientConfig:   &tls.Config{RootCAs: s.opts.RootCAs},
	}
	return &client{origin: s.origin, timeout: s.opts.Timeout / timeoutsPerRun, transport: transport}
}

func (c *client) close() { c.transport.CloseIdleConnections() }

// get sends one request. An error is part of the response.
func (c *client) get(ctx context.Context, uri string, h headers) *response {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	r := &response{}
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		r.local = addressOf(info.Conn.LocalAddr())
		r.remote = addressOf(info.Conn.RemoteAddr())
	}})
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.origin+uri, nil)
	if err != nil {
		return &response{err: err}
	}
	for name, value := range h.with("User-Agent", userAgent) {
		if value != "" {
			request.Header.Set(name, value)
		}
	}

	got, err := c.transport.RoundTrip(request)
	if err != nil {
		return &response{err: err}
	}
	defer got.Body.Close()
	r.arrived = time.Now()
	r.url, r.status, r.header = request.URL, got.StatusCode, got.Header
	r.body, r.err = io.ReadAll(io.LimitReader(got.Body, maxBodyBytes))
	r.parse()
	return r
}

// getPatiently is get with further attempts after a failure that may pass.
func (c *client) getPatiently(ctx context.Context, uri string, h headers) *response {
	r := c.get(ctx, uri, h)
	for attempt := 1; attempt < maxAttempts && r.mayBeTemporary(); attempt++ {
		pause(ctx, retryPause)
		previous := r
		r = c.get(ctx, uri, h)
		r.followsError = previous.isServerError()
	}
	return r
}

func addressOf(socket net.Addr) netip.Addr {
	return socket.(*net.TCPAddr).AddrPort().Addr().Unmap().WithZone("")
}

func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
