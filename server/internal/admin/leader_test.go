package admin

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// follower is a member whose leader takes requests and answers none.
type follower struct{ pageSource }

func (*follower) Leads() bool { return false }

func (*follower) Leader(context.Context) (net.Conn, error) {
	here, there := net.Pipe()
	go func() { _, _ = io.Copy(io.Discard, there) }() // ends with the connection
	return here, nil
}

// A request that is passed on to a leader that stands still is answered while its client can still get it, and gives its place back.
func TestALeaderThatStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPages(t.Context(), &follower{}, Config{Log: slog.New(slog.DiscardHandler)})
		w, begin := httptest.NewRecorder(), time.Now()
		p.short(p.atLeader(p.keys)).ServeHTTP(w, httptest.NewRequest("GET", "/keys", nil))
		if took := time.Since(begin); w.Code != http.StatusServiceUnavailable || took >= writeTime || len(p.requests) > 0 {
			t.Errorf("%d after %v, with %d places taken; want 503 within %v", w.Code, took, len(p.requests), writeTime)
		}
	})
}
