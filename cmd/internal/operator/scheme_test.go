package operator

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
)

// witness is a server that notes whether it has read a token.
type witness struct {
	*httptest.Server
	sawToken atomic.Bool
}

func startWitness(t *testing.T, start func(*httptest.Server), respond http.HandlerFunc) *witness {
	w := new(witness)
	w.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			w.sawToken.Store(true)
		}
		respond(out, r)
	}))
	w.Config.ErrorLog = log.New(io.Discard, "", 0)
	start(w.Server)
	t.Cleanup(w.Close)
	return w
}

// remote returns an address that reaches the server, but does not count as loopback.
func (w *witness) remote() string {
	return strings.Replace(w.Listener.Addr().String(), "127.0.0.1", "0.0.0.0", 1)
}

func emptyObject(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") }

func forbid(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }

// forbidInTunnel accepts CONNECT, and then answers the handshake in plain HTTP, as filtering proxies do.
func forbidInTunnel(w http.ResponseWriter, _ *http.Request) {
	conn, in, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
	_, _ = in.ReadByte()
	_, _ = io.WriteString(conn, "HTTP/1.1 403 Forbidden\r\n\r\n")
}

// readWithTLS reads a page with TICKETING_TLS. The proxy, if any, serves the named schemes.
func readWithTLS(t *testing.T, node string, proxy *witness, schemes string) error {
	w := console{"TICKETING_TLS": "insecure-skip-verify", "ADMIN_TOKEN": "an-admin-token-for-tests"}.world("")
	w.Errs = io.Discard
	w.Trust = func() (*tls.Config, error) { return &tls.Config{InsecureSkipVerify: true}, nil }
	p := w.pages("", false)
	p.nodes = []string{node}
	p.transport.Proxy = func(r *http.Request) (*url.URL, error) {
		if !strings.Contains(schemes, r.URL.Scheme+":") {
			return nil, nil
		}
		return url.Parse(proxy.URL)
	}
	return p.get(t.Context(), "/status", new(struct{}))
}

func TestWithTLSNoProxyOrRemotePlainListenerReadsTheAdminToken(t *testing.T) {
	secure := startWitness(t, (*httptest.Server).StartTLS, emptyObject)
	plain := startWitness(t, (*httptest.Server).Start, emptyObject)
	for _, respond := range []http.HandlerFunc{forbid, forbidInTunnel} {
		proxy := startWitness(t, (*httptest.Server).Start, respond)
		for _, c := range []struct {
			node, proxied   string
			works, withheld bool
		}{
			{secure.remote(), "http:", true, false},
			{secure.remote(), "http: https:", false, false},
			{plain.remote(), "", false, true},
			{plain.remote(), "http:", false, true},
			{plain.remote(), "http: https:", false, true},
			{plain.Listener.Addr().String(), "", true, false},
			{plain.URL, "", true, false},
			{"http://" + plain.remote(), "", false, true},
			{"HTTP://" + plain.remote(), "http:", false, true},
			{"https://" + plain.remote(), "", false, false},
		} {
			plain.sawToken.Store(false)
			err := readWithTLS(t, c.node, proxy, c.proxied)
			withheld := err != nil && strings.Contains(err.Error(), "not sent in plain text")
			if proxy.sawToken.Load() || c.works != (err == nil) || c.withheld != withheld {
				t.Errorf("%+v: error %v, the proxy has the token: %v", c, err, proxy.sawToken.Load())
			}
			if !c.works && plain.sawToken.Load() {
				t.Errorf("%+v: the plain listener has the token", c)
			}
		}
	}
}

func TestWithoutTLSTheProxyOfTheEnvironmentIsNotUsed(t *testing.T) {
	node := startWitness(t, (*httptest.Server).Start, emptyObject)
	proxy := startWitness(t, (*httptest.Server).Start, forbid)
	// net/http reads the environment only once in a process.
	defaults := http.DefaultTransport.(*http.Transport)
	before := defaults.Proxy
	defaults.Proxy = func(*http.Request) (*url.URL, error) { return url.Parse(proxy.URL) }
	p := console{"ADMIN_TOKEN": "an-admin-token-for-tests"}.world("").pages("http://"+node.remote(), false)
	defaults.Proxy = before
	err := p.get(t.Context(), "/status", new(struct{}))
	if err != nil || proxy.sawToken.Load() || !node.sawToken.Load() {
		t.Errorf("error %v, the proxy has the token: %v, the node has it: %v", err, proxy.sawToken.Load(), node.sawToken.Load())
	}
}

func TestRedirectsNeverLeaveTLS(t *testing.T) {
	for _, start := range []func(*httptest.Server){(*httptest.Server).Start, (*httptest.Server).StartTLS} {
		target := startWitness(t, start, emptyObject)
		front := startWitness(t, (*httptest.Server).StartTLS, http.RedirectHandler(target.URL, http.StatusFound).ServeHTTP)
		for _, node := range []string{front.URL, front.Listener.Addr().String()} {
			err := readWithTLS(t, node, nil, "")
			if want := target.TLS != nil; want != (err == nil) || want != target.sawToken.Load() {
				t.Errorf("from %s to %s: error %v, the target has the token: %v", node, target.URL, err, target.sawToken.Load())
			}
		}
	}
}

func TestFailedHandshakeSuggestsPlainHTTP(t *testing.T) {
	front := httptest.NewUnstartedServer(nil)
	front.Config.ConnState = func(conn net.Conn, _ http.ConnState) { _ = conn.Close() }
	front.Start()
	defer front.Close()
	node := front.Listener.Addr().String()
	if err := readWithTLS(t, node, nil, ""); err == nil || !strings.Contains(err.Error(), "use --admin http://"+node) {
		t.Errorf("got %v", err)
	}
	untrusted := new(tls.CertificateVerificationError)
	if err := suggestPlain(node, untrusted); strings.Contains(err.Error(), "http://") {
		t.Errorf("for a listener with TLS: %v", err)
	}
}
