package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lni/goutils/leaktest"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/faulty"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// serveTLS serves with a certificate for 127.0.0.1, whose authority is written to a file.
func serveTLS(t *testing.T) (addr, file string) {
	t.Helper()
	a := authority.New()
	file = filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, a.File(), 0o600); err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{a.Pair("server")}})
	if err != nil {
		t.Fatal(err)
	}
	s := faulty.Serve(l, "", func(faulty.Event) {})
	t.Cleanup(s.Close)
	return s.Addr(), file
}

func TestTLS(t *testing.T) {
	addr, ca := serveTLS(t)
	defer leaktest.AfterTest(t)()
	roots := x509.NewCertPool()
	pem, _ := os.ReadFile(ca)
	roots.AppendCertsFromPEM(pem)
	for _, c := range []struct {
		name string
		opt  Option
		good bool
		log  string
	}{
		{"off", TLS("off"), false, ""},
		{"system roots without the authority", TLS("system-roots"), false, ""},
		{"CA file", TLS(ca), true, ""},
		{"skip", TLS("insecure-skip-verify"), true, "not verified"},
		{"config", TLSConfig(&tls.Config{RootCAs: roots}), true, ""},
		{"another name", TLSConfig(&tls.Config{RootCAs: roots, ServerName: "example.com"}), false, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			var log strings.Builder
			b, err := Open(addr, c.opt, Logger(slog.New(slog.NewTextHandler(&log, nil))))
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(background, realtime.Hang)
			defer cancel()
			if !c.good {
				if ctx, cancel = context.WithTimeout(background, 200*time.Millisecond); b.WaitReady(ctx) == nil {
					t.Error("connected")
				}
				cancel()
			} else if ticket, err := b.Acquire(ctx, "k", Work(0)); err != nil {
				t.Error(err)
			} else if err := ticket.Release(ctx); err != nil {
				t.Error(err)
			}
			if err := b.Close(); err != nil {
				t.Error(err)
			}
			if c.log != "" && !strings.Contains(log.String(), c.log) {
				t.Errorf("log %q, want %q in it", log.String(), c.log)
			}
		})
	}
}
