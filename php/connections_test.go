package php

import (
	"crypto/tls"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/internal/testkit/proxied"
)

const plainRefusal = "TLS is on, but the address of 0.0.0.0 is plain HTTP; begin it with https://, or set tls or TICKETING_TLS to off"

var connectionCases = []programCase{
	{name: "two clusters", prepare: secondCluster, want: "held free\nfree held\nheld\nfree"},
	{name: "wrong settings", want: "invalid invalid invalid invalid invalid invalid invalid invalid invalid\n" + plainRefusal},
	{name: "secrets", want: "false false false\na stored cart has no settings; store its ID, and call findCart"},
	{name: "private CA", prepare: withTLS, want: "sold\nsold\nsold\nsold"},
	{
		name: "untrusted", prepare: withTLS, log: "is not trusted",
		want: "untrusted_server true\nuntrusted_server true\nuntrusted_server true\nuntrusted_server true",
	},
	{name: "wrong host on an old curl", prepare: withTLS, want: "untrusted_server", log: "is not trusted"},
	{name: "stalled handshake", prepare: stallFirstHandshake, want: "untrusted_server", log: "timed out"},
	{name: "one untrusted member", prepare: withTLS, want: "sold\nfree", log: "is not trusted"},
	{name: "proxy of the environment", prepare: withProxy(0, 0), want: "sold"},
	{name: "named proxy", prepare: withProxy(2, 0), want: "sold"},
	{name: "tunnel", prepare: withProxy(0, 1), want: "free\nfree"},
}

func TestConnections(t *testing.T) { runCases(t, "testdata/connections.php", connectionCases) }

// serveTLS returns the URL of a server whose certificate is for 127.0.0.1, and the file that trusts it.
func (s *shop) serveTLS(handler http.Handler) (address, caFile string) {
	server := httptest.NewUnstartedServer(handler)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	s.T.Cleanup(server.Close)
	caFile = filepath.Join(s.T.TempDir(), "ca.crt")
	must(s.T, os.WriteFile(caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	return server.URL, caFile
}

func withTLS(s *shop) {
	address, caFile := s.serveTLS(s.Routes)
	var requests atomic.Int64
	restarting := s.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) <= 2 {
			panic(http.ErrAbortHandler)
		}
		s.Forward.ServeHTTP(w, r)
	}))
	s.Env = append(s.Env, "TLS_URL="+address, "CA_FILE="+caFile, "RESTARTING_URL="+restarting, "no_proxy=*")
}

// stallFirstHandshake serves TLS, but lets the first caller give up before its handshake.
func stallFirstHandshake(s *shop) {
	var stalled atomic.Bool
	server := httptest.NewUnstartedServer(s.Routes)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if stalled.Swap(true) {
			return server.TLS, nil
		}
		_, _ = io.Copy(io.Discard, hello.Conn)
		return nil, io.EOF
	}}
	server.StartTLS()
	s.T.Cleanup(server.Close)
	s.Env = append(s.Env, "TLS_URL="+server.URL)
}

// secondCluster also checks that each cluster sees only its own token.
func secondCluster(s *shop) {
	require := func(token string, next http.Handler) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("Authorization"); got != "Bearer "+token {
				s.T.Errorf("the cluster of the token %q got %q", token, got)
			}
			r.Header.Del("Authorization")
			next.ServeHTTP(w, r)
		}
	}
	second := s.Serve(require("second", proxied.ForwardTo(s.T, clienttest.NewServer(s.T).URL())))
	s.Env = append(s.Env, "TICKETING_URL="+s.Serve(require("first", s.Routes)), "TICKETING_CLIENT_TOKEN=first", "SECOND_URL="+second)
}

// withProxy names a forward proxy in the environment. It must read and tunnel as often as given.
func withProxy(wantReads, wantTunnels int64) func(*shop) {
	return func(s *shop) {
		withTLS(s)
		var reads, tunnels atomic.Int64
		proxy := s.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodConnect {
				tunnels.Add(1)
				proxied.Tunnel(s.T, w, r.Host)
				return
			}
			reads.Add(1)
			s.Forward.ServeHTTP(w, r)
		}))
		s.Env = append(s.Env, "PROXY_URL="+proxy, "http_proxy="+proxy, "https_proxy="+proxy, "all_proxy="+proxy, "no_proxy=", "NO_PROXY=")
		s.T.Cleanup(func() {
			if reads.Load() != wantReads || tunnels.Load() != wantTunnels {
				s.T.Errorf("the proxy has read %d requests and carried %d tunnels, want %d and %d", reads.Load(), tunnels.Load(), wantReads, wantTunnels)
			}
		})
	}
}
