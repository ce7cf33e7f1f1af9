package e2e

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// tab is a waiting page with a connection of its own.
type tab struct {
	conn   net.Conn
	cookie string
}

func (s *sale) connect(t *testing.T) tab {
	t.Helper()
	return s.connectTo(t, s.front)
}

func (s *sale) connectTo(t *testing.T, address string) tab {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	return tab{conn, s.waiting.Cookie}
}

// poll reports whether the proxy keeps the connection.
func (b tab) poll(t *testing.T) (kept bool) {
	t.Helper()
	check(t, b.conn.SetDeadline(time.Now().Add(patience)))
	fmt.Fprintf(b.conn, "POST /.gate/poll HTTP/1.1\r\nHost: shop.test\r\nContent-Length: 0\r\nCookie: %s\r\n\r\n", b.cookie)
	response, err := http.ReadResponse(bufio.NewReader(b.conn), nil)
	check(t, err)
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	check(t, err)
	gatetest.Equal(t, "a poll's status", response.StatusCode, http.StatusOK)
	return !response.Close
}

// limitedTo gives a proxy room for n connections, with the advice of deploy/gate/README.md for a crowd beyond that.
func limitedTo(t *testing.T, f front, n int) front {
	switch f.program {
	case "nginx":
		f.start = func(t *testing.T, program string, a addresses) *daemon.Process {
			limits := fmt.Sprintf("events { worker_connections %d; }", n)
			return runNginxWith(t, program, limits, shipped(t, "nginx.conf", a))
		}
		return f
	case "haproxy":
		return f.edited("maxconn 50000", fmt.Sprint("maxconn ", n), "fe_conn gt 30000", fmt.Sprint("fe_conn gt ", n/2))
	case "caddy":
		const site = "bind 127.0.0.1\n"
		f = f.edited(site, site+printed(t, proxyReference, "caddyfile", "close"))
	case "traefik":
		middleware := strings.ReplaceAll("\n"+printed(t, proxyReference, "yaml", "close"), "\n", "\n    ")
		f = f.edited("\n  middlewares:", "\n  middlewares:"+middleware, "middlewares: [", "middlewares: [close, ")
	}
	limited := f
	limited.start = func(t *testing.T, program string, a addresses) *daemon.Process {
		a.openFiles = n
		return f.start(t, program, a)
	}
	return limited
}

func TestACrowdBeyondTheProxysLimitShutsNobodyOut(t *testing.T) {
	const limit = 100 // connections
	for name, f := range reservedFronts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startSale(t, limitedTo(t, f, limit))
			for range 3 * limit {
				s.connect(t).poll(t)
			}
			s.checkPayingBuyers(t)
			s.checkStreams(t)
		})
	}
}

func TestCaddyKeepsBrowsersOffHTTP3(t *testing.T) {
	t.Parallel()
	s := startSale(t, reservedFronts["reserved caddy"])
	gatetest.Equal(t, "Alt-Svc", s.waiting.Visit("/").Header.Get("Alt-Svc"), "clear")
}

func TestAReloadOfHAProxyCutsNoKeptConnection(t *testing.T) {
	t.Parallel()
	var proxy *daemon.Process
	// The detour's frontend closes its idle connections. One thread turns to all of them at once.
	detour := freeAddress(t)
	f := reservedFronts["reserved haproxy"].edited("127.0.0.1:8079", detour, "\nglobal\n", "\nglobal\nnbthread 1\n")
	f.start = func(t *testing.T, program string, a addresses) *daemon.Process {
		proxy = startShippedHAProxy(t, program, a)
		return proxy
	}
	s := startSale(t, f)
	s.connect(t).poll(t) // keeps the old process alive until the test ends
	buyer := s.connect(t)
	buyer.poll(t)
	unkept := s.connectTo(t, detour)
	unkept.poll(t)
	check(t, syscall.Kill(proxy.PID, syscall.SIGUSR1)) // what a reload sends to the old process
	_, err := unkept.conn.Read(make([]byte, 1))
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("HAProxy has not turned to its idle connections: %v", err)
	}
	await(t, "a response announces the close", func() bool { return !buyer.poll(t) })
}
