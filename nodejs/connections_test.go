package nodejs

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/proxied"
)

func TestConnections(t *testing.T) {
	t.Parallel()
	runBothWays(t, "testdata/connections.mjs", []programCase{
		{name: "kept connections", prepare: countConnections, want: "done"},
		{name: "closed connections", prepare: closeConnections, singly: true, want: "done"},
		{name: "trusted certificates", prepare: serveTLS, want: "held held held held"},
		{name: "extra certificates", prepare: trustThroughNode, want: "held"},
		{name: "untrusted certificates", prepare: serveTLS, want: "untrusted_server true\nuntrusted_server untrusted_server untrusted_server untrusted_server\nheld"},
		{
			name: "check turned off in the environment", prepare: namedProxy, log: "NODE_TLS_REJECT_UNAUTHORIZED",
			want: "untrusted_server untrusted_server untrusted_server untrusted_server",
		},
		{name: "single attempt at an untrusted member", prepare: serveTLS, want: "true"},
		{name: "replaced CA file", prepare: serveTLS, want: "untrusted_server held"},
		{name: "wrong settings", prepare: serveTLS, want: "invalid invalid invalid invalid invalid invalid invalid invalid"},
		{name: "idle connections", prepare: namedProxy, want: "held held held\n[]"},
		{name: "proxy in the environment", prepare: ambientProxy, want: "held held"},
		{name: "named proxy", prepare: namedProxy, want: "held held untrusted_server untrusted_server"},
	})
}

// countConnections expects twenty holds to share a connection. A stall may outlast its idle time.
func countConnections(s *shop) {
	var connections atomic.Int64
	server := httptest.NewUnstartedServer(s.Routes)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.Start()
	s.Env = append(s.Env, "TICKETING_URL="+server.URL)
	s.T.Cleanup(func() {
		server.Close()
		if got := connections.Load(); got > 5 {
			s.T.Errorf("twenty holds have opened %d connections", got)
		}
	})
}

// closeConnections drops every third request with its connection, as a server does that closes an idle one too late.
func closeConnections(s *shop) {
	var requests atomic.Int64
	s.ServeAs("TICKETING_URL", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1)%3 == 0 {
			panic(http.ErrAbortHandler)
		}
		s.Forward.ServeHTTP(w, r)
	}))
}

// serveTLS serves the API at TLS_URL with a certificate from CA_FILE, and at EXPIRED_URL with one that has expired.
func serveTLS(s *shop) {
	ca := authority.New()
	cert, key := ca.FilesUntil("node", time.Now().Add(-time.Minute))
	expired, err := tls.X509KeyPair(cert, key)
	must(s.T, err)
	for variable, pair := range map[string]tls.Certificate{"TLS_URL": ca.Pair("node"), "EXPIRED_URL": expired} {
		server := httptest.NewUnstartedServer(s.Routes)
		server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.StartTLS()
		s.T.Cleanup(server.Close)
		s.Env = append(s.Env, variable+"="+server.URL)
	}
	s.saveFile("CA_FILE", ca.File())
	s.saveFile("OTHER_CA_FILE", authority.New().File())
}

func (s *shop) saveFile(variable string, content []byte) {
	path := filepath.Join(s.T.TempDir(), "file")
	must(s.T, os.WriteFile(path, content, 0o600))
	s.Env = append(s.Env, variable+"="+path)
}

// variable returns the value that the program gets.
func (s *shop) variable(name string) string {
	var value string
	for _, entry := range s.Env {
		if rest, found := strings.CutPrefix(entry, name+"="); found {
			value = rest
		}
	}
	return value
}

func trustThroughNode(s *shop) {
	serveTLS(s)
	s.Env = append(s.Env, "NODE_EXTRA_CA_CERTS="+s.variable("CA_FILE"))
}

func ambientProxy(s *shop) {
	serveTLS(s)
	s.ServeAs("PROXY_URL", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.T.Errorf("the proxy gets %s %s", r.Method, r.URL)
		w.WriteHeader(http.StatusForbidden)
	}))
	for _, name := range []string{"http_proxy", "https_proxy", "all_proxy", "HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"} {
		s.Env = append(s.Env, name+"="+s.variable("PROXY_URL"))
	}
	s.Env = append(s.Env, "no_proxy=", "NO_PROXY=", "NODE_USE_ENV_PROXY=1", "NODE_NO_WARNINGS=1")
}

// namedProxy is the only way to the host ticketing.test, which no certificate names. It must also carry the TLS connections.
func namedProxy(s *shop) {
	serveTLS(s)
	secure := strings.TrimPrefix(s.variable("TLS_URL"), "https://")
	var tunnels atomic.Int64
	s.ServeAs("PROXY_URL", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Proxy-Authorization") != "Basic c2hvcDpwQHNz": // shop:p@ss
			w.WriteHeader(http.StatusProxyAuthRequired)
		case r.Method == http.MethodConnect && (r.Host == secure || r.Host == "ticketing.test:443") && r.Header.Get("Authorization") == "":
			tunnels.Add(1)
			proxied.Tunnel(s.T, w, secure)
		case r.URL.Host == "ticketing.test":
			r.Host = "localhost" // a server without a token accepts no other name
			s.Forward.ServeHTTP(w, r)
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	s.T.Cleanup(func() {
		if got := tunnels.Load(); got < 2 {
			s.T.Errorf("the proxy has opened %d tunnels for two TLS settings", got)
		}
	})
}
