package server

import (
	"log/slog"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/settings"
)

func TestSequenceChangesExactlyWhenTokensCanRepeat(t *testing.T) {
	sequence := func(env ...string) uint64 {
		t.Helper()
		cfg, _, err := settings.Load(nil, append(env, "BIND=127.0.0.1:0", "ADMIN_BIND=", "EVENT_LOOPS=1"))
		if err != nil {
			t.Fatal(err)
		}
		s, err := Start(cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Stop()
		h := s.hello()
		if !h.Leading || h.Addr != "" || h.Volatile != (len(env) == 0) || s.Numbers().Mode != "single" {
			t.Errorf("%v: hello %+v in mode %s", env, h, s.Numbers().Mode)
		}
		return h.Sequence
	}
	dir := "DATA_DIR=" + t.TempDir()
	first := sequence(dir)
	for _, mode := range []string{"tokens", "all", "all"} {
		if got := sequence(dir, "PERSIST="+mode); got != first {
			t.Errorf("PERSIST=%s: sequence %d after %d", mode, got, first)
		}
	}
	seen := map[uint64]bool{first: true}
	for _, env := range [][]string{nil, nil, {"DATA_DIR=" + t.TempDir()}, {"DATA_DIR=" + t.TempDir(), "PERSIST=all"}} {
		got := sequence(env...)
		if seen[got] {
			t.Errorf("%v: sequence %d repeats", env, got)
		}
		seen[got] = true
	}
}

func TestRecoveryGracePeriodCoversReservations(t *testing.T) {
	cfg, _, err := settings.Load(nil, []string{"HTTP_BIND=127.0.0.1:0", "MAX_RESERVATION_LEASE=900"})
	if got := (&Server{settings: cfg}).longestLease(); err != nil || got != 900*time.Second {
		t.Errorf("the longest lease is %v, %v; want 900 s", got, err)
	}
}
