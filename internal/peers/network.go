package peers

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/rawio"
)

// Network is how a node reaches others: TCP, or in tests package memnet.
type Network interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// A peer that is gone without a FIN is noticed in about 15 s: by keep-alives on an idle connection, and otherwise by limitUnacknowledged.
var peerKeepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 5}

type tcp struct{}

// Listen is part of Network.
func (tcp) Listen(address string) (net.Listener, error) {
	lc := net.ListenConfig{KeepAliveConfig: peerKeepAlive}
	return lc.Listen(context.Background(), "tcp", address)
}

// Dial is part of Network.
func (tcp) Dial(ctx context.Context, address string) (net.Conn, error) {
	addresses, err := book.find(ctx, address)
	if err != nil {
		return nil, err
	}
	return dialEach(ctx, (&net.Dialer{KeepAliveConfig: peerKeepAlive}).DialContext, addresses)
}

// tlsDial wraps a dialed connection where TLS is configured. The name to verify is the host of the address unless the
// configuration names one.
func tlsDial(ctx context.Context, c net.Conn, cfg *tls.Config, address string) (net.Conn, error) {
	if cfg == nil {
		return c, nil
	}
	if cfg.ServerName == "" {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		cfg = cfg.Clone()
		cfg.ServerName = host
	}
	tc := tls.Client(c, cfg)
	return tc, tc.HandshakeContext(ctx)
}

// RejectedCertificate reports whether a connection failed because either side did not accept the other's certificate.
func RejectedCertificate(err error) bool {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return true
	}
	// Package tls does not export the type of an alert that it receives.
	alert, ok := errors.AsType[*net.OpError](err)
	return ok && alert.Op == "remote error" && strings.Contains(alert.Error(), "certificate")
}

// orTCP is the network given; nil: TCP.
func orTCP(n Network) Network {
	if n == nil {
		return tcp{}
	}
	return n
}

// Dialer opens connections to peers, for a node or for the command line. Any goroutine may use it.
type Dialer struct {
	Network Network // nil: TCP
	Token   []byte
	TLS     *tls.Config
	// Authenticated, if set, is called after the peer has proved that it knows the token and before the preface is sent. An
	// error aborts the dial.
	Authenticated func() error
}

// Dial connects, and returns when both sides have proved that they know the token and the peer has let this side in; the
// errors of this package say why not. timeout bounds all of it, and so does HandshakeTimeout.
func (cl Dialer) Dial(address string, p Preface, timeout time.Duration) (net.Conn, Verdict, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return cl.DialContext(ctx, address, p)
}

// DialContext is Dial until ctx ends.
func (cl Dialer) DialContext(ctx context.Context, address string, p Preface) (net.Conn, Verdict, error) {
	ctx, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	defer cancel()
	raw, err := orTCP(cl.Network).Dial(ctx, address)
	if err != nil {
		return nil, Verdict{}, err
	}
	limitUnacknowledged(raw)
	c, err := tlsDial(ctx, rawio.Wrap(raw), cl.TLS, address)
	if err != nil {
		raw.Close()
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("%w: %w", ErrTLSTimeout, err)
		}
		return nil, Verdict{}, err
	}
	end, _ := ctx.Deadline() // there is one
	v, err := cl.greet(c, p, time.Until(end))
	if err != nil {
		c.Close()
		return nil, v, err
	}
	return c, v, nil
}
