package php

import (
	"crypto/tls"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/client/clienttest"
)

const plainRefusal = "TLS is on, but the address of 0.0.0.0 is plain HTTP; begin it with https://, or set tls or TICKETING_TLS to off"

var connectionCases = []programCase{
	{name: "two clusters", prepare: secondCluster, want: "held free\nfree held\nheld\nfree"},
	{name: "wrong settings", want: "invalid invalid invalid invalid invalid invalid invalid invalid invalid\n" + plainRefusal},
	{name: "secrets", want: "false false false\na stored cart has no settings; store its ID, and call findCart"},
	{name: "private CA", prepare: withTLS, want: "sold\nsold\nsold\nsold"},
	{name: "untrusted", prepare: withTLS, want: "untrusted_server true\nuntrusted_server true\nuntrusted_server true\nuntrusted_server true"},
	{name: "wrong host on an old curl", prepare: withTLS, want: "untrusted_server"},
	{name: "stalled handshake", prepare: stallFirstHandshake, want: "untrusted_server"},
	{name: "one untrusted member", prepare: withTLS, want: "sold\nfree"},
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
	s.t.Cleanup(server.Close)
	caFile = filepath.Join(s.t.TempDir(), "ca.crt")
	must(s.t, os.WriteFile(caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	return server.URL, caFile
}

func withTLS(s *shop) {
	address, caFile := s.serveTLS(s.routes)
	var requests atomic.Int64
	restarting := s.serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) <= 2 {
			panic(http.ErrAbortHandler)
		}
		s.forward.ServeHTTP(w, r)
	}))
	s.env = append(s.env, "TLS_URL="+address, "CA_FILE="+caFile, "RESTARTING_URL="+restarting, "no_proxy=*")
}

// stallFirstHandshake serves TLS, but lets the first caller give up before its handshake.
func stallFirstHandshake(s *shop) {
	var stalled atomic.Bool
	server := httptest.NewUnstartedServer(s.routes)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if stalled.Swap(true) {
			return server.TLS, nil
		}
		_, _ = io.Copy(io.Discard, hello.Conn)
		return nil, io.EOF
	}}
	server.StartTLS()
	s.t.Cleanup(server.Close)
	s.env = append(s.env, "TLS_URL="+server.URL)
}

// secondCluster also checks that each cluster sees only its own token.
func secondCluster(s *shop) {
	require := func(token string, next http.Handler) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if got := r.Header.Get("Authorization"); got != "Bearer "+token {
				s.t.Errorf("the cluster of the token %q got %q", token, got)
			}
			r.Header.Del("Authorization")
			next.ServeHTTP(w, r)
		}
	}
	second := s.serve(require("second", proxyTo(s.t, clienttest.NewServer(s.t))))
	s.env = append(s.env, "TICKETING_URL="+s.serve(require("first", s.routes)), "TICKETING_CLIENT_TOKEN=first", "SECOND_URL="+second)
}

// withProxy names a forward proxy in the environment. It must read and tunnel as often as given.
func withProxy(wantReads, wantTunnels int64) func(*shop) {
	return func(s *shop) {
		withTLS(s)
		var reads, tunnels atomic.Int64
		proxy := s.serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodConnect {
				tunnels.Add(1)
				tunnel(s.t, w, r)
				return
			}
			reads.Add(1)
			s.forward.ServeHTTP(w, r)
		}))
		s.env = append(s.env, "PROXY_URL="+proxy, "http_proxy="+proxy, "https_proxy="+proxy, "all_proxy="+proxy, "no_proxy=", "NO_PROXY=")
		s.t.Cleanup(func() {
			if reads.Load() != wantReads || tunnels.Load() != wantTunnels {
				s.t.Errorf("the proxy has read %d requests and carried %d tunnels, want %d and %d", reads.Load(), tunnels.Load(), wantReads, wantTunnels)
			}
		})
	}
}

func tunnel(t *testing.T, w http.ResponseWriter, r *http.Request) {
	server, err := new(net.Dialer).DialContext(r.Context(), "tcp", r.Host)
	if err != nil {
		t.Error(err)
		return
	}
	defer server.Close()
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		t.Error(err)
		return
	}
	defer client.Close()
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	go func() { _, _ = io.Copy(client, server) }() // ends when this function closes both connections
	_, _ = io.Copy(server, client)
}
