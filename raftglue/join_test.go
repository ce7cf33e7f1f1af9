package raftglue

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// reasonWatch is a log handler that keeps the last reason with a text in it.
type reasonWatch struct {
	slog.Handler
	text string
	last atomic.Pointer[string]
}

func (h *reasonWatch) Enabled(context.Context, slog.Level) bool { return true }

func (h *reasonWatch) Handle(_ context.Context, r slog.Record) error {
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "reason" && strings.Contains(a.Value.String(), h.text) {
			s := a.Value.String()
			h.last.Store(&s)
		}
		return true
	})
	return nil
}

// A leader that starts anew at once is still the leader to the others. It must not take itself for a node that nobody has
// formed a cluster with.
func TestALeaderThatStartsAnew(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		watch := &reasonWatch{Handler: slog.DiscardHandler, text: "ticketing init` once"}
		defer w.stopAll()
		w.serve()
		slot := w.led().slotNow()
		w.edit = func(_ int, c *Config) { c.Log = slog.New(watch) }
		w.kill(slot)
		w.start(slot)
		w.within(10*time.Second, "all ready again", w.allReady)
		if said := watch.last.Load(); said != nil {
			t.Errorf("it said: %s", *said)
		}
	})
}
