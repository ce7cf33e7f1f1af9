package operator

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/ticketing-go/ticketing/internal/adminclient"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/settings"
)

// requestFirst is a connection that reads nothing before its first write.
//
// A client port greets as soon as it accepts. If net/http reads that greeting before it has sent its request, it logs the bytes and
// returns an internal error instead of reporting a malformed response.
type requestFirst struct {
	net.Conn
	readable  chan struct{}
	allowRead func()
}

func dialAdmin(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: dialTime}).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	readable := make(chan struct{})
	return &requestFirst{conn, readable, sync.OnceFunc(func() { close(readable) })}, nil
}

func (c *requestFirst) Read(p []byte) (int, error) {
	<-c.readable
	return c.Conn.Read(p)
}

func (c *requestFirst) Write(p []byte) (int, error) {
	defer c.allowRead()
	return c.Conn.Write(p)
}

func (c *requestFirst) Close() error {
	defer c.allowRead()
	return c.Conn.Close()
}

// useAdminPort is the advice for an address that may be another port of a node.
const useAdminPort = "pass --admin HOST:PORT with the " + input.AdminPortName

// isHTTPAPI recognizes the responses of the HTTP API for reservations to a request for the admin API.
func isHTTPAPI(response *http.Response, body []byte) bool {
	var problem struct{ Code string }
	isProblem := response.Header.Get("Content-Type") == "application/problem+json" && json.Unmarshal(body, &problem) == nil
	return isProblem && slices.Contains([]string{"unknown_route", "unauthorized", "unknown_host"}, problem.Code)
}

// do sends a request, and explains a response that is not HTTP.
func (p *pages) do(r *http.Request) (*http.Response, error) {
	resp, err := p.client.Do(r)
	if errors.Is(err, adminclient.ErrPublic) {
		return nil, usage("%v", errors.Unwrap(err))
	}
	_, wrongName := errors.AsType[x509.HostnameError](err)
	if wrongName && p.localName != "" && settings.OnLoopback(r.URL.Host) {
		return p.doAsLocal(r)
	}
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	notHTTP := err != nil && strings.Contains(err.Error(), "malformed HTTP") // net/http has no error value for this
	if notHTTP || (notTLS && !adminclient.IsPlainAnswer(err)) {
		return nil, fmt.Errorf("%s is not an admin listener and may be a client port; %s", r.URL.Host, useAdminPort)
	}
	if r.URL.Path == "/healthz" && outcomeUnknown(err) {
		return nil, fmt.Errorf("%w; the node is shutting down, or this is its peer port or a client port with TLS; %s", err, useAdminPort)
	}
	return resp, err
}

// doAsLocal repeats a request whose handshake has failed, and verifies the certificate for
// p.localName. Dialing that name instead would depend on DNS, which is stale in a new pod.
func (p *pages) doAsLocal(r *http.Request) (*http.Response, error) {
	transport := p.transport.Clone()
	transport.DisableKeepAlives = true
	transport.TLSClientConfig = cmp.Or(transport.TLSClientConfig, new(tls.Config))
	transport.TLSClientConfig.ServerName = p.localName
	r = r.Clone(r.Context())
	if r.GetBody != nil {
		r.Body, _ = r.GetBody() // it is in memory
	}
	return transport.RoundTrip(r)
}
