// A Multipath TCP socket takes no filter.
//go:debug multipathtcp=0

package e2e

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// The subtests mostly wait for the proxies' timeouts, so all run at once, whatever -parallel allows.
func TestProxiesTellABusyGateFromADeadOne(t *testing.T) {
	slow.Test(t)
	var running sync.WaitGroup
	for name, f := range advisedFronts() {
		running.Go(func() { // until its subtest ends
			t.Run(name, func(t *testing.T) {
				if f.program == "nginx" && f.balancesOnly {
					// A busy machine can use up the second that nginx has left after a connect timeout.
					f = f.edited("proxy_next_upstream_timeout 3s", "proxy_next_upstream_timeout 30s")
				}
				s := startStalledSale(t, f)
				if f.program != "nginx" { // it checks no health
					s.checkBusyGates(t)
				}
				s.checkSilentHost(t)
			})
		})
	}
	running.Wait()
}

// Without tcp-ut, Linux would send nine probes, which outlast the test's patience.
func TestHAProxyEndsTheRequestsOfASilentHost(t *testing.T) {
	t.Parallel()
	f := reservedFronts["reserved haproxy"].edited("tcp-ut 60s", "tcp-ut 5s", "idle 10s", "idle 1s", "intvl 10s", "intvl 15s")
	s := startStalledSale(t, f)
	s.hold(t, 1, heldPageLoad)
	s.hold(t, 1, s.heldOrder())
	for _, relay := range s.relays {
		relay.fallSilent(t)
	}
	for _, conn := range s.clients {
		gatetest.Equal(t, "the status", readResponse(t, conn).Status, http.StatusBadGateway)
	}
}

func TestNginxHasTimeForASecondGate(t *testing.T) {
	timeouts := regexp.MustCompile(`(?s)proxy_connect_timeout (\d)s;.*?proxy_next_upstream_timeout (\d)s;`)
	for _, path := range []string{"../reserved/nginx.conf", "../shop/ticketing-server.conf", "../include/ticketing-site.conf"} {
		text, err := os.ReadFile(path)
		check(t, err)
		found := timeouts.FindStringSubmatch(string(text))
		if found == nil || found[1] >= found[2] {
			t.Errorf("%s: a connect timeout leaves no time for a retry: %q", path, found)
		}
	}
}

// checkSilentHost waits for these timeouts however long they are.
func TestEveryPoolClosesIdleConnectionsSoon(t *testing.T) {
	wantInFile(t, "../reserved/haproxy.cfg", "pool-purge-delay 1s")
	timeouts := map[string]string{
		"keepalive 1024;":      "keepalive_timeout 2s;",
		"transport http {":     "keepalive 2s",
		"maxIdleConnsPerHost:": "idleConnTimeout: 2s",
	}
	for _, path := range []string{
		"../nginx.conf", "../Caddyfile", "../traefik-routes.yml",
		"../shop/Caddyfile", "../shop/ticketing-http.conf", "../include/ticketing-http.conf",
		"../reserved/nginx.conf", "../reserved/Caddyfile", "../reserved/traefik-routes.yml",
	} {
		text, err := os.ReadFile(path)
		check(t, err)
		for pool, timeout := range timeouts {
			if strings.Count(string(text), pool) != strings.Count(string(text), timeout) {
				t.Errorf("%s: each %q needs one %q", path, pool, timeout)
			}
		}
	}
}

func (s *stalledSale) checkBusyGates(t *testing.T) {
	const delay = 6 * time.Second // above each proxy's default timeout
	var answered, abandoned atomic.Int64
	recovered := make(chan struct{})
	defer close(recovered)
	respondLate := func(r *http.Request) {
		select {
		case <-time.After(delay):
			answered.Add(1)
		case <-r.Context().Done():
			abandoned.Add(1)
		case <-recovered:
		}
	}
	for _, relay := range s.relays {
		relay.onHealth.Store(&respondLate)
	}
	await(t, "the end of a slow health check", func() bool { return answered.Load()+abandoned.Load() > 0 })
	s.checkPayingBuyers(t)
	if n := abandoned.Load(); n > 0 {
		t.Errorf("the proxy gave up on %d health checks within %v", n, delay)
	}
}

// checkSilentHost loses the last gate, which is the reserved one if there is one.
func (s *stalledSale) checkSilentHost(t *testing.T) {
	const orders = 20
	s.hold(t, orders, heldShortPoll)
	if s.proxy.balancesOnly {
		s.hold(t, orders, s.heldOrder())
	}
	s.release(t) // leaves idle connections
	lost := s.relays[len(s.relays)-1]
	lost.fallSilent(t)
	lost.awaitNoIdleConnection(t)

	got := countResults(orders, func() string {
		return s.exchange(t, orderRequest("/order", s.inside.Cookie, "later"), 50*time.Second)
	})
	if !maps.Equal(got, map[string]int{"HTTP/1.1 303": orders}) || s.ordersOf("later") != orders {
		t.Errorf("%d requests made %d orders, and got %v", orders, s.ordersOf("later"), got)
	}
	s.awaitPlace(t)
}

// awaitNoIdleConnection waits for the proxy's idle timeout. It ignores the connections of health
// checks, which have bytes that the silent relay has not acknowledged.
func (r *relay) awaitNoIdleConnection(t *testing.T) {
	// A row has the remote address, the state and the send queue. 01 is ESTABLISHED.
	idle := regexp.MustCompile(fmt.Sprintf(`:%04X 01 0{8}:`, netip.MustParseAddrPort(r.address()).Port()))
	await(t, "no idle connection to the silent host", func() bool {
		sockets, err := os.ReadFile("/proc/net/tcp")
		check(t, err)
		return !idle.Match(sockets)
	})
}

// fallSilent drops every packet for the relay's sockets, as if its host had lost power.
func (r *relay) fallSilent(t *testing.T) {
	dropPackets(t, r.Listener.(syscall.Conn))
	for conn := range r.conns.Range {
		dropPackets(t, conn.(syscall.Conn))
	}
	t.Cleanup(r.CloseClientConnections)
}

func dropPackets(t *testing.T, socket syscall.Conn) {
	raw, err := socket.SyscallConn()
	check(t, err)
	keepNothing := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	var refusal error
	err = raw.Control(func(fd uintptr) {
		refusal = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &keepNothing)
	})
	if errors.Is(refusal, unix.EPERM) {
		t.Skip("this kernel lets only root filter a socket")
	}
	check(t, refusal)
	if !errors.Is(err, net.ErrClosed) {
		check(t, err)
	}
}
