package supervisor

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
)

func TestOnlyLoopbackAddressesMayLackTLS(t *testing.T) {
	transport := newTransport("", nil)
	transport.allowPlainOnLoopback("http://127.0.0.1:1/,localhost:2,https://127.0.0.1:3,localhost.example:4,127.0.0.1.example:5,10.0.0.1:6")
	if want := []string{"127.0.0.1:1", "localhost:2"}; !slices.Equal(transport.mayBePlain, want) {
		t.Errorf("got %q, want %q", transport.mayBePlain, want)
	}
}

// The admin token would be sent in clear text.
func TestOnlyTheExactAddressFallsBackToPlainHTTP(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	address := server.Listener.Addr().String()
	_, port, _ := net.SplitHostPort(address)
	for _, allowed := range []string{address, address[:len(address)-1], address + "0", address[1:], "127.0.0.2:" + port} {
		transport := newTransport("", new(atomic.Pointer[tls.Config]))
		transport.mayBePlain = []string{allowed}
		conn, err := transport.DialTLSContext(t.Context(), "tcp", address)
		if err == nil {
			_ = conn.Close()
		}
		if (err == nil) != (allowed == address) {
			t.Errorf("%s, if %s may be plain: %v", address, allowed, err)
		}
	}
}
