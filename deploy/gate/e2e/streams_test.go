package e2e

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const seatEvent = "data: seat-12\n"

// startStreamingShop returns the address of a shop that responds with one event, and then stays silent.
func startStreamingShop(t *testing.T, asksForNoBuffering bool) string {
	t.Helper()
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		if asksForNoBuffering {
			w.Header().Set("X-Accel-Buffering", "no")
		}
		_, _ = io.WriteString(w, seatEvent+"\n")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}))
	t.Cleanup(shop.Close)
	return shop.Listener.Addr().String()
}

// wantEventThrough reads a shop's first event through f. It calls nginx over TLS, without which nginx holds nothing back.
func wantEventThrough(t *testing.T, f front, shop string) {
	t.Helper()
	issuer, secure := authority.New(), freeAddress(t)
	if f.program == "nginx" {
		dir := t.TempDir()
		certificate, key := issuer.Files("shop")
		const plain = "listen 127.0.0.1:8000;"
		f = f.edited(plain, fmt.Sprintf("%s listen %s ssl; ssl_certificate %s; ssl_certificate_key %s;",
			plain, secure, write(t, dir, "tls.crt", string(certificate)), write(t, dir, "tls.key", string(key))))
	}
	s := startSite(t, f, 1, shop, "--open", "/seats")
	url := "http://" + s.front
	if f.program == "nginx" {
		url = "https://" + secure
	}
	client := http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: issuer.Roots()}}}
	response, err := client.Get(url + "/seats")
	check(t, err)
	defer response.Body.Close()
	event, err := bufio.NewReader(response.Body).ReadString('\n')
	check(t, err)
	gatetest.Equal(t, "the first event", event, seatEvent)
}

func TestAnEventStreamIsNotHeldBack(t *testing.T) {
	for name, f := range advisedFronts() {
		if f.includes { // the site's own location calls the shop
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nginxCallsTheShop := f.program == "nginx" && !f.balancesOnly
			wantEventThrough(t, f, startStreamingShop(t, nginxCallsTheShop))
		})
	}
}

func TestTheManualsBalancerOfBackendsPassesAnEventStream(t *testing.T) {
	t.Parallel()
	backends := strings.NewReplacer("127.0.0.1:3001", freeAddress(t), "127.0.0.1:3002", startStreamingShop(t, false))
	f := nginxInFront
	f.start = func(t *testing.T, program string, a addresses) *daemon.Process {
		inner := backends.Replace(printed(t, proxyReference, "nginx", "shop_backends"))
		return runNginx(t, program, manualNginxSite(t, a, "")+readdress(t, inner, a))
	}
	wantEventThrough(t, f, freeAddress(t))
}
