package client

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// onUnverified is called when a server's certificate is rejected.
type onUnverified func()

func (f onUnverified) Observe(e Event) {
	if _, ok := errors.AsType[*tls.CertificateVerificationError](e.Err); ok {
		f()
	}
}

func TestEveryModeOfTrustRejectsAnotherServer(t *testing.T) {
	addr, own := serveTLS(t)
	_, other := serveTLS(t)
	for name, c := range map[string]struct{ addr, mode string }{
		"system roots": {addr, "system-roots"},
		"another CA":   {addr, other},
		"another name": {strings.Replace(addr, "127.0.0.1", "localhost", 1), own},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, reject := context.WithTimeout(t.Context(), realtime.Hang)
			defer reject()
			b, err := Open(c.addr, TLS(c.mode), Observe(onUnverified(reject)), Logger(slog.New(slog.DiscardHandler)))
			if err != nil {
				t.Fatal(err)
			}
			defer b.Close()
			err = b.WaitReady(ctx)
			if err == nil || !errors.Is(ctx.Err(), context.Canceled) {
				t.Errorf("got %v, want a rejected certificate", err)
			}
		})
	}
}
