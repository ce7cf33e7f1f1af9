package supervisor

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/internal/adminclient"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/pause"
	"github.com/ticketing-go/ticketing/internal/settings"
)

const (
	maxIdleConnections = 256 // per address
	idleTimeout        = time.Minute
	// probeTimeout outlasts the 8 s by which a server delays the rejection of a repeated wrong token.
	probeTimeout = 10 * time.Second
	// lookupTimeout bounds the delay of a start while DNS is down.
	lookupTimeout = time.Second
)

// transport sends a client's requests with a token that can be replaced, and notes whether the
// server rejects it.
type transport struct {
	*http.Transport
	send       http.RoundTripper // Transport, or see protectAdminToken
	token      atomic.Pointer[string]
	mayBePlain []string // see allowPlainOnLoopback

	rejected   atomic.Bool
	unanswered atomic.Pointer[url.URL] // of a request that has failed since the last verdict
}

// newTransport verifies each new connection with what trust then holds; nil means the system's roots.
func newTransport(token string, trust *atomic.Pointer[tls.Config]) *transport {
	var protocols http.Protocols
	protocols.SetHTTP1(true) // HTTP/2 would keep using a silent connection after a timeout
	t := &transport{Transport: &http.Transport{Protocols: &protocols, MaxIdleConnsPerHost: maxIdleConnections, IdleConnTimeout: idleTimeout}}
	t.send = t.Transport
	t.token.Store(&token)
	t.DialTLSContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		dialer := tls.Dialer{Config: trust.Load()}
		conn, err := dialer.DialContext(ctx, network, address)
		if adminclient.IsPlainAnswer(err) && slices.Contains(t.mayBePlain, address) {
			return new(net.Dialer).DialContext(ctx, network, address)
		}
		return conn, err
	}
	return t
}

// allowPlainOnLoopback lets t reach the list's loopback addresses without TLS, unless they start with
// https://, because an admin listener that is bound to loopback never has TLS. It returns the list
// in the form that a client with TLS accepts.
func (t *transport) allowPlainOnLoopback(list string) string {
	addresses := input.List(list)
	for i, address := range addresses {
		bare := strings.TrimSuffix(strings.TrimPrefix(address, "http://"), "/")
		if settings.OnLoopback(bare) {
			addresses[i] = bare
			t.mayBePlain = append(t.mayBePlain, bare)
		}
	}
	return strings.Join(addresses, ",")
}

// protectAdminToken keeps the token from a cluster's public addresses without TLS. It fails if --admin has one already.
func (s *Supervisor) protectAdminToken() error {
	cfg := &s.cfg
	if cfg.Cluster == "" || cfg.AdminToken == "" || s.trust.Load() != nil || adminclient.AcceptsPlain(cfg.TLS) {
		return nil
	}
	s.adminTransport.send = adminclient.Protect(s.adminTransport.Transport)

	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	for _, node := range input.List(cfg.Admin) {
		if err := adminclient.ForeseePublic(ctx, node); err != nil {
			return err
		}
	}
	return nil
}

// RoundTrip implements http.RoundTripper.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	token := *t.token.Load()
	if token != "" && r.Header.Get("Authorization") != "Bearer "+token {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := t.send.RoundTrip(r)
	if err != nil || response.StatusCode == http.StatusTooManyRequests {
		t.unanswered.Store(r.URL)
		return response, err
	}
	t.unanswered.Store(nil)
	t.rejected.Store(response.StatusCode == http.StatusUnauthorized)
	return response, nil
}

// explainFailures probes the server while requests fail, until ctx ends. The gate's calls give up
// before a delayed rejection arrives, so they cannot tell it from an outage.
func (t *transport) explainFailures(ctx context.Context) {
	for pause.For(retryInterval, ctx.Done()) {
		failed := t.unanswered.Swap(nil)
		if failed != nil {
			t.probe(ctx, failed)
		}
	}
}

// probe uses a method that no route has. The server checks the token first.
func (t *transport) probe(ctx context.Context, target *url.URL) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	r := &http.Request{Method: http.MethodOptions, URL: target, Header: http.Header{}}
	response, err := t.RoundTrip(r.WithContext(ctx))
	if err != nil {
		t.rejected.Store(false)
		return
	}
	_ = response.Body.Close() // the status is the verdict
}
