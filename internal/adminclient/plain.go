package adminclient

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"

	"github.com/ticketing-go/ticketing/internal/settings"
)

// ErrPlain means that the admin token was withheld from a connection without TLS.
var ErrPlain = errors.New("TLS is set, so the admin token is not sent in plain text")

// CheckEncrypted returns ErrPlain unless a request for target uses TLS or stays on loopback.
func CheckEncrypted(target *url.URL) error {
	if target.Scheme == "https" || settings.OnLoopback(net.JoinHostPort(target.Hostname(), "80")) {
		return nil
	}
	return fmt.Errorf("%w to %s; use an https:// listener, or set TICKETING_TLS=off on a network that you trust", ErrPlain, target.Host)
}

// IsPlainAnswer reports whether a TLS handshake has failed because the answer was plain HTTP.
func IsPlainAnswer(err error) bool {
	record, ok := errors.AsType[tls.RecordHeaderError](err)
	return ok && string(record.RecordHeader[:]) == "HTTP/"
}

// ServesPlainHTTP reports whether the listener at address answers a TLS handshake in plain HTTP. It
// uses no proxy, whose own answer would look the same.
func ServesPlainHTTP(ctx context.Context, address string) bool {
	conn, err := new(tls.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close() // nothing was sent
	}
	return IsPlainAnswer(err)
}
