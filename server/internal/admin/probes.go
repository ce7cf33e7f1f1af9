package admin

import (
	"bufio"
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
)

// tlsHandshakeRecord is the first byte of every TLS connection.
const tlsHandshakeRecord = 0x16

// requireTLS makes server require TLS on the returned listener for everything but health probes. Those carry no secrets, and
// enabling TLS must not make an orchestrator restart healthy nodes.
func requireTLS(server *http.Server, ln net.Listener, config *tls.Config) net.Listener {
	next := server.Handler
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, ok := r.Context().Value(connKey{}).(*dualConn)
		encrypted := ok && c.secure.Load() != nil
		if encrypted || isProbe(r) {
			next.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Connection", "close")
		http.Error(w, "this listener requires TLS; use https://", http.StatusBadRequest)
	})
	return dualListener{ln, config}
}

func isProbe(r *http.Request) bool {
	// The ticketing CLI, in every release, detects TLS by a 400 for this request. After a 200 it would send the admin token in
	// clear text.
	if r.URL.Path == "/healthz" && strings.HasPrefix(r.UserAgent(), "Go-http-client/") {
		return false
	}
	return (r.Method == http.MethodGet || r.Method == http.MethodHead) && slices.Contains(public, r.URL.Path)
}

type dualListener struct {
	net.Listener
	config *tls.Config
}

// Accept implements net.Listener.
func (l dualListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &dualConn{bufferedConn: bufferedConn{c, bufio.NewReader(c)}, config: l.config}, nil
}

type bufferedConn struct {
	net.Conn
	in *bufio.Reader
}

// Read implements net.Conn.
func (c bufferedConn) Read(p []byte) (int, error) { return c.in.Read(p) }

// dualConn selects TLS or plain text at its first Read, so that a silent client cannot block the accept loop.
type dualConn struct {
	bufferedConn
	config   *tls.Config
	detected bool                     // accessed by Read only
	secure   atomic.Pointer[tls.Conn] // nil for plain text
}

func (c *dualConn) active() net.Conn {
	if secure := c.secure.Load(); secure != nil {
		return secure
	}
	return &c.bufferedConn
}

// Read implements net.Conn.
func (c *dualConn) Read(p []byte) (int, error) {
	if !c.detected {
		first, err := c.in.Peek(1)
		if err != nil {
			return 0, err
		}
		c.detected = true
		if first[0] == tlsHandshakeRecord {
			c.secure.Store(tls.Server(c.bufferedConn, c.config))
		}
	}
	return c.active().Read(p)
}

// Write implements net.Conn.
func (c *dualConn) Write(p []byte) (int, error) { return c.active().Write(p) }

// Close implements net.Conn.
func (c *dualConn) Close() error { return c.active().Close() }

// NetConn returns the accepted connection, as tls.Conn does.
func (c *dualConn) NetConn() net.Conn { return c.Conn }
