package reservation

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func TestNoHTTP2(t *testing.T) {
	for _, config := range []*tls.Config{nil, {NextProtos: []string{"h2"}}} {
		transport := connect(t, "https://127.0.0.1:1", Options{TLS: config}).http.Transport.(*http.Transport)
		transport.CloseIdleConnections() // makes the transport settle its protocols
		if transport.TLSNextProto["h2"] != nil {
			t.Errorf("HTTP/2 is enabled with the TLS configuration %v", config)
		}
	}
}

func TestTimeoutDiscardsIdleConnections(t *testing.T) {
	const pooled = 5
	var arrived sync.WaitGroup
	arrived.Add(pooled)
	var used sync.Map
	var silenced atomic.Int32
	short, expire := context.WithCancel(t.Context())
	defer expire()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, again := used.LoadOrStore(r.RemoteAddr, true); again { // each connection goes silent after one request
			silenced.Add(1)
			time.AfterFunc(100*time.Millisecond, expire)
			<-r.Context().Done()
			return
		}
		if r.URL.Path == "/v1/reservations/warm" {
			arrived.Done()
			arrived.Wait()
		}
		io.WriteString(w, heldFor9s)
	}))
	defer server.Close()
	c := connect(t, server.URL, Options{Transport: newTransport(nil)})
	var callers sync.WaitGroup
	for range pooled {
		callers.Go(func() { c.Get(t.Context(), "warm") }) // ends when all have arrived
	}
	callers.Wait()

	is(t, context.DeadlineExceeded, failure(c.Get(expiring{short}, "a")))
	long, cancel := context.WithTimeout(t.Context(), realtime.Limit(attemptTimeout))
	defer cancel()
	must(t, failure(c.Get(long, "a")))
	if n := silenced.Load(); n != 1 {
		t.Errorf("%d requests went to silent connections, want 1", n)
	}
}

// expiring is a context whose deadline passes when the test cancels it.
type expiring struct{ context.Context }

func (c expiring) Err() error {
	if c.Context.Err() != nil {
		return context.DeadlineExceeded
	}
	return nil
}

// Value hides the embedded context, from which derived contexts would otherwise take their error.
func (expiring) Value(any) any { return nil }
