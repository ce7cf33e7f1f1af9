package proxied

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
)

// Answer makes the proxy itself respond to a route, with a JSON body.
func (s *Shop) Answer(route, body string) {
	s.Routes.HandleFunc(route, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, body) // the program's output shows whether it arrived
	})
}

// HeldCart returns the body that describes the reservation "cart" while it holds one key.
func HeldCart(key string, token uint64) string {
	return fmt.Sprintf(`{"id":"cart","serial":"1","state":"held","keys":[%q],"token":"%d","expires_in_seconds":60}`, key, token)
}

// LargeTokens changes the cart behind its holder's back. The two tokens are the same as floating-point numbers.
func (s *Shop) LargeTokens() {
	s.Answer("GET /v1/reservations/cart", HeldCart("seat-1", 1<<53))
	s.Answer("POST /v1/reservations/cart/renew", HeldCart("seat-2", 1<<53+1))
}

// LoseChanges lets each change of the cart take effect, and loses its response.
func (s *Shop) LoseChanges() {
	s.Routes.HandleFunc("PATCH /v1/reservations/cart", func(w http.ResponseWriter, r *http.Request) {
		s.Forward.ServeHTTP(httptest.NewRecorder(), r)
		w.WriteHeader(http.StatusBadGateway)
	})
}

// Silent returns a handler that never responds. The test fails if it gets more requests than the limit.
func Silent(t *testing.T, limit int64) http.HandlerFunc {
	var requests atomic.Int64
	return func(_ http.ResponseWriter, r *http.Request) {
		if requests.Add(1) > limit {
			t.Errorf("the program waits for more than %d responses that never come", limit)
		}
		// The server notices a departure only after the body.
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}
}

// Tunnel answers a CONNECT request, and copies bytes to and from address until the client closes.
func Tunnel(t *testing.T, w http.ResponseWriter, address string) {
	server, err := new(net.Dialer).DialContext(t.Context(), "tcp", address)
	if err != nil {
		t.Error(err)
		return
	}
	client, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		t.Error(errors.Join(err, server.Close()))
		return
	}
	// Either side may close at any time, and the program's output shows whether that did harm.
	_, _ = io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	var copying sync.WaitGroup
	copying.Go(func() { _, _ = io.Copy(client, server) }) // ends when the server's connection closes
	_, _ = io.Copy(server, client)
	_ = server.Close()
	copying.Wait()
	_ = client.Close()
}
