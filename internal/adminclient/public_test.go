package adminclient

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
)

func TestWhichAddressesArePublic(t *testing.T) {
	for host, isPublic := range map[string]bool{
		"127.0.0.1": false, "[::1]": false, "0.0.0.0": false, "10.0.0.1": false, "172.31.255.255": false, "192.168.0.1": false,
		"100.64.0.1": false, "100.127.255.255": false, "169.254.1.1": false, "[fd00::1]": false, "[fe80::1]": false, "[::ffff:10.0.0.1]": false,
		"203.0.113.7": true, "172.32.0.1": true, "100.128.0.1": true, "[2001:db8::1]": true, "[::ffff:203.0.113.7]": true,
	} {
		for _, node := range []string{host + ":5280", "http://" + host + ":5280/"} {
			if err := ForeseePublic(t.Context(), node); errors.Is(err, ErrPublic) != isPublic {
				t.Errorf("%s: got %v", node, err)
			}
		}
		if err := ForeseePublic(t.Context(), "https://"+host); err != nil {
			t.Errorf("%s with TLS: got %v", host, err)
		}
	}
}

func TestOnlyOffAcceptsPlainText(t *testing.T) {
	for trust, want := range map[string]bool{"": false, " ": false, "ca.crt": false, "system-roots": false, "off": true, `"Off" `: true} {
		if got := AcceptsPlain(trust); got != want {
			t.Errorf("%q: got %v", trust, got)
		}
	}
}

// seemsPublic is a connection on loopback that names a public peer.
type seemsPublic struct{ net.Conn }

func (seemsPublic) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort("203.0.113.7:5280"))
}

// The first request leaves an idle connection, which the second must not take.
func TestProtectJudgesTheConnectionAndNotTheName(t *testing.T) {
	for _, start := range []func(http.Handler) *httptest.Server{httptest.NewServer, httptest.NewTLSServer} {
		server := start(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.TLS == nil && r.Header.Get("Authorization") != "" {
				t.Error("the token has arrived in plain text")
			}
		}))
		t.Cleanup(server.Close)
		transport := server.Client().Transport.(*http.Transport)
		transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return seemsPublic{conn}, err
		}
		client := http.Client{Transport: Protect(transport)}
		for _, authorization := range []string{"", "Bearer token"} {
			request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, server.URL, http.NoBody)
			request.Header.Set("Authorization", authorization)
			response, err := client.Do(request)
			if err == nil {
				response.Body.Close()
			}
			var want error
			if authorization != "" && server.TLS == nil {
				want = ErrPublic
			}
			if !errors.Is(err, want) {
				t.Errorf("%s with %q: got %v, want %v", server.URL, authorization, err, want)
			}
		}
	}
}
