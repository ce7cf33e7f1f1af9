package e2e

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func TestEarlyHintsHangNoPageBehindNginx(t *testing.T) {
	standIn := gatetest.NewShop()
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		standIn.ServeHTTP(w, r)
	}))
	t.Cleanup(shop.Close)
	s := startSite(t, nginxInFront, 1, shop.Listener.Addr().String())

	// The hang needs a connection that stays open, as a browser's does.
	transport := &http.Transport{ExpectContinueTimeout: patience}
	t.Cleanup(transport.CloseIdleConnections)
	buyer := gatetest.Browser{T: t, URL: "http://" + s.front, Transport: transport}
	await(t, "the buyer in the shop", func() bool { return buyer.Visit("/").Status == http.StatusOK })
	for range 3 {
		gatetest.Equal(t, "the shop's page arrives", strings.Contains(buyer.Visit("/").Body, "<h1>Shop"), true)
	}
	gatetest.Equal(t, "bytes of an upload", buyer.Post("/upload", "hello", "Expect: 100-continue").Body, "5")
}
