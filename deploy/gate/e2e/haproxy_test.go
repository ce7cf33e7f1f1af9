package e2e

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// haproxy has its default options, with which it does not tell a gate that a client has left.
var haproxy = front{program: "haproxy", balancesOnly: true, start: startHAProxy}

func startHAProxy(t *testing.T, program string, a addresses) *daemon.Process {
	t.Helper()
	config := write(t, t.TempDir(), "haproxy.cfg", readdress(t, `
global
	maxconn 100
listen room
	mode http
	bind 127.0.0.1:8000
	balance roundrobin
	option forwardfor
	timeout connect 1m
	timeout client 2m
	timeout server 2m
	server a 127.0.0.1:8080
	server b 127.0.0.1:8081
`, a))
	return start(t, daemon.Options{Bin: program, Args: []string{"-db", "-f", config}})
}

// startShippedHAProxy scales the limits down, because HAProxy does not start without descriptors for them.
func startShippedHAProxy(t *testing.T, program string, a addresses) *daemon.Process {
	t.Helper()
	text := shipped(t, "haproxy.cfg", a, "127.0.0.1:8079", freeAddress(t), "maxconn 50000", "maxconn 4000", "fe_conn gt 30000", "fe_conn gt 3000")
	config := write(t, t.TempDir(), "haproxy.cfg", text)
	return start(t, daemon.Options{Bin: program, Args: []string{"-db", "-f", config}})
}

// afterHAProxySite appends the shipped file to a site's configuration.
func afterHAProxySite(f front, site string) front {
	const firstLine = "# HAProxy before three gates"
	return f.edited(firstLine, site+"\n"+firstLine)
}

// The site's log and its error page must apply. Each of its other defaults would break the room.
func TestHAProxyKeepsTheRoomInASitesConfiguration(t *testing.T) {
	t.Parallel()
	f := afterHAProxySite(reservedFronts["reserved haproxy"], `
defaults
	mode http
	log stderr format raw local0
	log-format "site: %HM %HP %ST"
	http-error status 502 content-type text/plain string sorry
	http-error status 503 content-type text/plain string sorry
	maxconn 1
	option forwardfor
	option httpclose
	retry-on all-retryable-errors
	default-server send-proxy`)
	var proxy *daemon.Process
	f.start = func(t *testing.T, program string, a addresses) *daemon.Process {
		proxy = startShippedHAProxy(t, program, a)
		return proxy
	}
	s := startStalledSale(t, f)
	gatetest.Equal(t, "the connection is kept", s.connect(t).poll(t), true)
	forwarded := s.echo(t).Header.Values("X-Forwarded-For")
	gatetest.Equal(t, "the buyer and the proxy", fmt.Sprint(forwarded), "[127.0.0.1, 127.0.0.1]")
	gatetest.Equal(t, "the error page", readResponse(t, s.sendRaw(t, lostPageLoad)).Body, "sorry")

	s.inside.Send(http.MethodPost, "/order", "Test-Relay: drop")
	gatetest.Equal(t, "orders after a lost response", len(s.standIn.Orders()), 1)
	await(t, "the order in the log", func() bool { return strings.Contains(proxy.Log(), "site: POST /order 502") })

	for _, relay := range s.relays {
		relay.Close()
		awaitDisconnected(t, relay.address())
	}
	s.checkOutage(t)
}

func TestHAProxyEndsAHungPollInEveryBackend(t *testing.T) {
	t.Parallel()
	s := startStalledSale(t, reservedFronts["reserved haproxy"].edited("server 60s", "server 10s"))
	conns := map[string]net.Conn{
		"a short poll":             s.sendRaw(t, heldShortPoll+"\r\n"),
		"a long poll":              s.sendRaw(t, heldLongPoll+"\r\n"),
		"an admitted buyer's poll": s.sendRaw(t, heldShortPoll+"Cookie: "+s.inside.Cookie+"\r\n\r\n"),
	}
	for name, conn := range conns {
		gatetest.Equal(t, name, readResponse(t, conn).Status, http.StatusGatewayTimeout)
	}
}

// debianHAProxy is Debian's haproxy.cfg with a section for the gates.
var debianHAProxy = front{program: "haproxy", balancesOnly: true, start: func(t *testing.T, program string, a addresses) *daemon.Process {
	needsInstallation := regexp.MustCompile(`(?m)^\s*(log|chroot|stats|user|group|daemon|errorfile)\b.*`)
	stock := needsInstallation.ReplaceAllString(debianFile(t, program, "haproxy", "etc/haproxy/haproxy.cfg"), "")
	config := write(t, t.TempDir(), "haproxy.cfg", stock+readdress(t, `
listen room
	bind 127.0.0.1:8000
	option forwardfor
	option abortonclose
	server a 127.0.0.1:8080
	server b 127.0.0.1:8081
`, a))
	return start(t, daemon.Options{Bin: program, Args: []string{"-db", "-f", config}})
}}

// TestASecondClickBehindHAProxyIsOneOrder has a buyer who is next in line give up on an order after 2 s, and send it again.
func TestASecondClickBehindHAProxyIsOneOrder(t *testing.T) {
	t.Parallel()
	s := &sale{standIn: gatetest.NewShop()}
	shop := httptest.NewServer(s.standIn)
	t.Cleanup(shop.Close)
	s.site = startSite(t, haproxy, 1, shop.Listener.Addr().String())
	first, second := gateCookie(s.call(t, http.MethodGet, "/")), gateCookie(s.call(t, http.MethodGet, "/"))
	s.control(`{"capacity": 2}`)
	await(t, "the first buyer's admission", func() bool { return shows(s.call(t, http.MethodGet, "/", "Cookie: "+first), "Shop") })
	s.control(`{"rate": "6/m"}`)

	order := orderRequest("/order", second, "clicked twice")
	if s.exchange(t, order, 2*time.Second) == "HTTP/1.1 303" {
		return // the machine is so slow that the buyer's turn has come
	}
	s.wantRoom(1, 1)
	s.control(`{"rate": "100/s"}`)
	await(t, "the second order", func() bool { return s.exchange(t, order, patience) == "HTTP/1.1 303" })
	for i := range s.gates { // a gate that stops finishes its requests first
		check(t, s.processes[i].Stop())
	}
	if got := s.ordersOf("clicked twice"); got != 1 {
		t.Errorf("%d orders, want 1", got)
	}
}

// HAProxy opens a connection for each client. It resets those that it does not keep, which leaves no port in TIME_WAIT.
func TestHAProxyFreesItsPorts(t *testing.T) {
	t.Parallel()
	const rounds = 6
	s := startStalledSale(t, reservedFronts["reserved haproxy"])
	for range rounds {
		s.hold(t, batch, heldShortPoll)
		s.hold(t, batch, s.heldOrder())
		s.release(t)
	}
	sockets, err := os.ReadFile("/proc/net/tcp")
	check(t, err)
	used := 0
	for _, relay := range s.relays {
		// A row has the remote address in hexadecimal, followed by the state.
		toRelay := regexp.MustCompile(fmt.Sprintf(`:%04X [0-9A-F]{2} `, netip.MustParseAddrPort(relay.address()).Port()))
		used += len(toRelay.FindAll(sockets, -1))
	}
	if used > rounds*batch/2 {
		t.Errorf("%d ports are in use after %d requests", used, 2*rounds*batch)
	}
}
