package reservation

import (
	"context"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The releases fail until Close waits for them. A lost creation adds those of the sweep, which have no serial.
func TestBackgroundReleasesKeepTheTokenThePrefixAndTheSerial(t *testing.T) {
	for _, ending := range []string{"return", "cancel", "loss", "lost creation"} {
		synctest.Test(t, func(t *testing.T) {
			var created atomic.Value
			var closing, released atomic.Bool
			server := script(func(r *http.Request) (int, string) {
				if r.Header.Get("Authorization") != "Bearer secret" || !strings.HasPrefix(r.URL.String(), "https://127.0.0.1:1/shop/v1/") {
					t.Errorf("%s: %s %s has the header %v", ending, r.Method, r.URL, r.Header)
				}
				if r.Method == http.MethodPut {
					created.Store(r.URL.Path)
				}
				if r.Method == http.MethodPut && ending != "lost creation" {
					return heldFor(r, 9*time.Second)
				}
				if r.Method != http.MethodDelete {
					return http.StatusBadGateway, ""
				}
				hasSerial := r.URL.RawQuery == "serial=7"
				if r.URL.Path != created.Load() || hasSerial == (ending == "lost creation") {
					t.Errorf("%s: deleted %s, created %s", ending, r.URL, created.Load())
				}
				if !closing.Load() {
					return http.StatusBadGateway, ""
				}
				released.Store(true)
				return http.StatusNoContent, ""
			})
			c := connect(t, "https://127.0.0.1:1/shop/", Options{Transport: server, Token: "secret"})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			err := c.Hold(ctx, Request{Keys: []string{"a"}}, func(working context.Context, _ *Reservation) error {
				if ending == "cancel" {
					cancel()
				}
				if ending != "return" {
					<-working.Done()
				}
				return nil
			})
			closing.Store(true)
			c.Close()
			if err == nil || !released.Load() {
				t.Errorf("%s: Hold returned %v, and Close released: %t", ending, err, released.Load())
			}
		})
	}
}

// Create completes only the pending releases of its own ID.
func TestPendingReleaseDelaysNoSimilarID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := scripted(t, func(r *http.Request) (int, string) {
			if r.Method == http.MethodDelete {
				return http.StatusBadGateway, ""
			}
			return heldFor(r, time.Hour)
		})
		request := Request{Keys: []string{"a"}}
		err := create(t, c, "cart-12", request).Hold(t.Context(), func(context.Context, *Reservation) error { return nil })
		if err == nil {
			t.Fatal("the release was confirmed")
		}
		for _, id := range []string{"cart-1", "cart-123", "Cart-12", "art-12"} {
			create(t, c, id, request)
		}
		if _, err := c.Create(t.Context(), "cart-12", request); err == nil {
			t.Error("the ID was used again before its release was confirmed")
		}
	})
}
