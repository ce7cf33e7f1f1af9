package adminclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"

	"github.com/ticketing-go/ticketing/internal/input"
)

// ErrPublic means that the admin token was withheld from a public address without TLS.
var ErrPublic = errors.New("the admin token is not sent to a public address in plain text")

// sharedRange has the private addresses of carriers, and of overlay networks such as Tailscale (RFC 6598).
var sharedRange = netip.MustParsePrefix("100.64.0.0/10")

// AcceptsPlain reports whether a value of TICKETING_TLS lets the admin token go anywhere in plain text. An empty value does not.
func AcceptsPlain(trust string) bool { return input.IsOff(input.Value(trust)) }

// Protect returns a transport that is like t, except that a request with a token and without TLS fails with [ErrPublic] if it
// reaches a public address. It judges the connection and not the name, so neither DNS nor a redirect gets around it.
// t must use no proxy for plain requests.
func Protect(t *http.Transport) http.RoundTripper {
	dial := t.DialContext
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	private := t.Clone()
	private.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if err := checkAddress(conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr()); err != nil {
			_ = conn.Close() // nothing was sent
			return nil, err
		}
		return conn, nil
	}
	return protected{open: t, private: private}
}

// protected has two pools, so that a token never takes a connection that a request without one has opened.
type protected struct{ open, private *http.Transport }

// RoundTrip implements http.RoundTripper.
func (p protected) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme == "https" || r.Header.Get("Authorization") == "" {
		return p.open.RoundTrip(r)
	}
	return p.private.RoundTrip(r)
}

// CloseIdleConnections serves http.Client's method of that name.
func (p protected) CloseIdleConnections() {
	p.open.CloseIdleConnections()
	p.private.CloseIdleConnections()
}

// ForeseePublic returns ErrPublic if [Protect] would refuse every address that node has now. node is a URL, or host:port for plain HTTP.
// It opens no connection, and accepts a node that it cannot parse or resolve.
func ForeseePublic(ctx context.Context, node string) error {
	if !HasScheme(node) {
		node = "http://" + node
	}
	target, err := url.Parse(node)
	if err != nil || target.Scheme == "https" {
		return nil //nolint:nilerr // a request reports it
	}
	addresses, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", target.Hostname()) // a request reports a failure
	var refusal error
	for _, address := range addresses {
		refusal = checkAddress(address)
		if refusal == nil {
			break
		}
	}
	return refusal
}

func checkAddress(address netip.Addr) error {
	address = address.Unmap()
	if !address.IsGlobalUnicast() || address.IsPrivate() || sharedRange.Contains(address) {
		return nil
	}
	return fmt.Errorf("%w (%s); use TLS or an SSH tunnel, or set TICKETING_TLS=off on a network that you trust", ErrPublic, address)
}
