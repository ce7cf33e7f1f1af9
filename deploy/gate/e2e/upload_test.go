package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// Caddy streams a body to the gate, and resets the browser's connection if the response comes first.
func TestARefusedUploadGetsItsNoticeBehindCaddy(t *testing.T) {
	const size = 16 << 20 // more than the sockets absorb
	shop := httptest.NewServer(gatetest.NewShop())
	t.Cleanup(shop.Close)
	s := &sale{site: startSite(t, balancer, 1, shop.Listener.Addr().String())}
	head := fmt.Sprintf("POST /upload HTTP/1.1\r\nHost: shop.test\r\nSec-Fetch-Mode: navigate\r\nContent-Length: %d\r\n\r\n", size)
	s.control(`{"capacity": 0}`)
	response := readResponse(t, s.sendRaw(t, head+strings.Repeat("x", size)))
	gatetest.Equal(t, "status", response.Status, http.StatusSeeOther)
	gatetest.Equal(t, "location", response.Header.Get("Location"), "/.gate/unsent?to=%2F")
}
