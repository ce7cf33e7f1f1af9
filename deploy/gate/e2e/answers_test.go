package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const (
	// slowPayment is longer than the default timeout of nginx, and that of Debian's HAProxy.
	slowPayment = 70 * time.Second
	shopsAnswer = "the shop's own answer"
	// lostPageLoad reaches the shop of a stalledSale, whose relay then drops the response.
	lostPageLoad = "GET /static/shop.css HTTP/1.1\r\nHost: shop.test\r\nSec-Fetch-Mode: navigate\r\nTest-Relay: drop\r\n\r\n"
)

// troubledSale is a sale whose shop also has slow and failing pages. Those below /static/ are open.
type troubledSale struct {
	*sale
	payments atomic.Int64
}

func startTroubledSale(t *testing.T, f front) *troubledSale {
	s := &troubledSale{sale: &sale{standIn: gatetest.NewShop()}}
	shop := httptest.NewServer(http.HandlerFunc(s.serveShop))
	t.Cleanup(shop.Close)
	s.site = startSite(t, f, 1, shop.Listener.Addr().String(), "--open", gatetest.Open)
	s.inside, s.waiting = *s.stranger(t), *s.stranger(t)
	s.fillRoom(t)
	return s
}

func (s *troubledSale) serveShop(w http.ResponseWriter, r *http.Request) {
	switch path.Base(r.URL.Path) {
	case "pay":
		s.payments.Add(1)
		select {
		case <-time.After(slowPayment):
		case <-r.Context().Done():
		}
	case "fail":
		status, _ := strconv.Atoi(r.URL.RawQuery) // WriteHeader rejects 0
		w.WriteHeader(status)
	case "cookies": // more than nginx's buffer holds
		w.Header().Set("Set-Cookie", "cart="+strings.Repeat("x", 5000))
	case "crash":
		panic(http.ErrAbortHandler)
	default:
		s.standIn.ServeHTTP(w, r)
		return
	}
	fmt.Fprint(w, shopsAnswer)
}

// sendRaw sends a request on a new connection, for readResponse.
func (s *sale) sendRaw(t *testing.T, request string) net.Conn {
	t.Helper()
	conn := s.connect(t).conn
	_, err := io.WriteString(conn, request)
	check(t, err)
	return conn
}

func readResponse(t *testing.T, conn net.Conn) gatetest.Response {
	t.Helper()
	check(t, conn.SetReadDeadline(time.Now().Add(patience)))
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	check(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(t, err)
	return gatetest.Response{Status: response.StatusCode, Header: response.Header, Body: string(body)}
}

// echo returns what the shop gets of an admitted buyer's request.
func (s *sale) echo(t *testing.T, headers ...string) (seen gatetest.Request) {
	t.Helper()
	check(t, json.Unmarshal([]byte(s.inside.Send(http.MethodGet, "/echo", headers...).Body), &seen))
	return seen
}

// The payments start before t.Parallel, so that other tests run while they last.
func TestASlowPaymentGetsItsResponse(t *testing.T) {
	checks := map[string]func(*testing.T){}
	for name, f := range advisedFronts() {
		switch f.program {
		case "nginx":
			f = inNginxSite(f, "proxy_read_timeout 5m;", "")
		case "haproxy":
			f = afterHAProxySite(f, "defaults\ntimeout client 50s\ntimeout server 120s")
		}
		s := startTroubledSale(t, f)
		const headers = " HTTP/1.1\r\nHost: shop.test\r\nSec-Fetch-Mode: navigate\r\nContent-Length: 0\r\n"
		conns := []net.Conn{
			s.sendRaw(t, "POST /pay"+headers+"Cookie: "+s.inside.Cookie+"\r\n\r\n"),
			s.sendRaw(t, "GET /pay"+headers+"Cookie: "+s.inside.Cookie+"\r\n\r\n"),
			s.sendRaw(t, "GET /static/pay"+headers+"\r\n"),
		}
		checks[name] = func(t *testing.T) {
			for _, conn := range conns {
				gatetest.Equal(t, "the response", readResponse(t, conn).Body, shopsAnswer)
			}
			gatetest.Equal(t, "payments", int(s.payments.Load()), len(conns))
		}
	}
	t.Parallel()
	for name, checkResponses := range checks {
		t.Run(name, checkResponses)
	}
}

func TestProxiesLeaveTheShopsExchangesIntact(t *testing.T) {
	fronts := everyFront()
	fronts["nginx that intercepts"] = forwardAuthFronts["nginx"].edited("intercept_errors off", "intercept_errors on")
	for name, f := range fronts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startTroubledSale(t, f)
			s.checkForgedAddress(t)
			s.checkShopErrors(t, &s.inside, "/")
			s.checkShopErrors(t, &s.waiting, "/static/")
			if f.program == "nginx" {
				s.checkRequestWithoutHost(t)
			}
		})
	}
}

func (s *troubledSale) checkShopErrors(t *testing.T, buyer *gatetest.Browser, dir string) {
	for _, status := range []int{500, 502, 503, 504} {
		got := buyer.Visit(fmt.Sprint(dir, "fail?", status))
		if got.Status != status || got.Body != shopsAnswer || reloadsItself(got) {
			t.Errorf("the shop's %d in %s: %+v", status, dir, got)
		}
	}
	if got := buyer.Visit(dir + "cookies"); reloadsItself(got) {
		t.Errorf("large cookies in %s: %+v", dir, got)
	}
	got := buyer.Visit(dir + "crash")
	gateSeesCrash := s.proxy.balancesOnly && !s.proxy.includes
	if got.Status != http.StatusBadGateway || reloadsItself(got) || got.FromGate() != gateSeesCrash {
		t.Errorf("a crash in %s: %+v", dir, got)
	}
}

func (s *sale) checkForgedAddress(t *testing.T) {
	const claimed = "192.0.2.1"
	forged := []string{"Forwarded: for=" + claimed, "X-Forwarded-For: " + claimed, "X-Real-Ip: " + claimed}
	gatetest.Equal(t, "X-Real-Ip", s.echo(t, forged...).Header.Get("X-Real-Ip"), "127.0.0.1")
	gatetest.Equal(t, "an asset", s.waiting.Send(http.MethodGet, "/static/shop.css", forged...).Status, http.StatusOK)
	gatetest.Equal(t, "a page", s.waiting.Navigate(http.MethodGet, "/static/shop.css", forged...).Status, http.StatusOK)
	for _, seen := range s.standIn.Requests() {
		if strings.Contains(fmt.Sprint(seen.Header), claimed) {
			t.Errorf("the shop got %+v", seen)
		}
	}
}

// checkRequestWithoutHost names the host only in the target, as HTTP/3 does. Debian's nginx lacks HTTP/3.
func (s *sale) checkRequestWithoutHost(t *testing.T) {
	got := readResponse(t, s.sendRaw(t, "GET http://shop.test/echo HTTP/1.0\r\nCookie: "+s.inside.Cookie+"\r\n\r\n"))
	var seen gatetest.Request
	check(t, json.Unmarshal([]byte(got.Body), &seen))
	gatetest.Equal(t, "Host", seen.Host, "shop.test")
	gatetest.Equal(t, "X-Forwarded-Host", seen.Header.Get("X-Forwarded-Host"), "shop.test")
}

func TestAPageWhoseResponseIsLostDoesNotRetry(t *testing.T) {
	for name, f := range everyFront() {
		if !f.balancesOnly {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startStalledSale(t, f)
			got := readResponse(t, s.sendRaw(t, lostPageLoad))
			if got.Status != http.StatusBadGateway || reloadsItself(got) {
				t.Errorf("got %+v", got)
			}
		})
	}
}

func TestAPageThatOutlastsNginxsTimeoutDoesNotRetry(t *testing.T) {
	for name, f := range nginxFronts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startTroubledSale(t, inNginxSite(f, "proxy_read_timeout 4s;", ""))
			got := s.inside.Visit("/pay")
			if got.Status != http.StatusGatewayTimeout || reloadsItself(got) || s.payments.Load() > 1 {
				t.Errorf("after %d payments: %+v", s.payments.Load(), got)
			}
		})
	}
}
