package clientsuite

import (
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// Many runtimes exempt 127.0.0.1 from their proxy, but not 0.0.0.0, which also leads to this machine.
func ambientProxy(s *stage) {
	spy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.Host, "0.0.0.0:") { // another test's client may still call the former owner of this port
			s.t.Errorf("the proxy got %s %s", r.Method, r.RequestURI)
		}
		w.WriteHeader(http.StatusForbidden)
	}))
	defer spy.Close()
	address, err := url.Parse(spy.URL)
	must(s.t, err)
	s.url = strings.Replace(s.url, "127.0.0.1", "0.0.0.0", 1)
	s.env = []string{
		"http_proxy=" + spy.URL, "HTTP_PROXY=" + spy.URL, "all_proxy=" + spy.URL, "ALL_PROXY=" + spy.URL,
		"no_proxy=", "NO_PROXY=", "NODE_USE_ENV_PROXY=1",
		"JAVA_TOOL_OPTIONS=-Dhttp.nonProxyHosts= -Dhttp.proxyHost=" + address.Hostname() + " -Dhttp.proxyPort=" + address.Port(),
	}
	s.run(holdSeat).finish("ok")
}

func untrustedCertificate(s *stage) {
	// A recipe may try its DELETE, and the JDK repeats a failed handshake once. A client that retries makes dozens.
	const mostConnections = 4
	var connections atomic.Int64
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		s.t.Errorf("the untrusted server got %s %s", r.Method, r.RequestURI)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	server.StartTLS()
	defer server.Close()
	s.url = server.URL
	s.env = []string{"NODE_TLS_REJECT_UNAUTHORIZED=0", "NODE_NO_WARNINGS=1", "PYTHONHTTPSVERIFY=0"}

	d := s.start()
	s.started()
	if !d.recipe {
		d.do("open "+s.url, "ok")
	}
	began := time.Now()
	d.send(holdSeat)
	printed := strings.Join(d.expect("done"), " ")
	if !strings.HasPrefix(printed, "error") {
		s.t.Errorf("the driver printed %q, want an error", printed)
	}
	if !d.recipe && !strings.Contains(printed, "certificate") {
		s.t.Errorf("%q does not name the certificate", printed)
	}
	s.expectDoubt(printed, false)
	most := mostConnections + int64(time.Since(began)/time.Second) // a slow handshake adds dials and a probe
	if n := connections.Load(); n == 0 || n > most {
		s.t.Errorf("%d connections, want 1 to %d", n, most)
	}
}
