package adminclient

import (
	"context"
	"crypto/tls"
	"errors"
)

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
