//go:build idle

package e2e

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// longestPause is the longest hint, and the delay of a hidden tab's timer. These tests wait for it,
// so only scripts/nightly runs them.
const longestPause = 2 * time.Minute

func TestProxiesKeepAConnectionBetweenPolls(t *testing.T) {
	t.Parallel()
	tabs := map[string]tab{}
	for name, f := range advisedFronts() {
		tabs[name] = startSale(t, f).connect(t)
		tabs[name].poll(t)
	}
	for _, tab := range tabs {
		tab.poll(t)
	}
	<-time.After(longestPause)
	for name, tab := range tabs {
		t.Run(name, func(t *testing.T) {
			if !tab.poll(t) {
				t.Error("the proxy closes the connection")
			}
		})
	}
}

func TestNginxKeepsHTTP2BetweenPolls(t *testing.T) {
	t.Parallel()
	const listen = "listen 127.0.0.1:8000;"
	address := freeAddress(t)
	advice := printed(t, proxyReference, "nginx", "keepalive_time 24h")
	startSale(t, reservedFronts["reserved nginx"].edited(listen, listen+"listen "+address+" http2;"+advice))

	var dials atomic.Int32
	transport := &http.Transport{
		Protocols: new(http.Protocols),
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			dials.Add(1)
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport}
	for _, pause := range []time.Duration{0, longestPause} {
		<-time.After(pause)
		response, err := client.Get("http://" + address + "/.gate/health")
		check(t, err)
		check(t, response.Body.Close())
	}
	gatetest.Equal(t, "connections", dials.Load(), 1)
}
