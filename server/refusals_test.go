package server

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/eventloop"
)

// A reason that goes on has a line after 1, 2, 4 … seconds, a minute at most, and none is lost from the count.
func TestRefusalsAreCounted(t *testing.T) {
	var out bytes.Buffer
	r := refusals{log: slog.New(slog.NewTextHandler(&out, nil)), told: make(map[string]*refusal)}
	busy := []busyCount{{"keys", 0}, {"grace", 0}}
	lines := func() int { return strings.Count(out.String(), "reason=keys") }
	r.look(0, eventloop.Stats{}, busy)
	if out.Len() > 0 {
		t.Fatalf("a word about nothing: %s", out.String())
	}
	told := 0
	for at := time.Second; at <= 10*time.Minute; at += time.Second {
		busy[0].count += 3
		r.look(at, eventloop.Stats{OverCap: 1}, busy)
		if at == 8*time.Second {
			told = lines()
		}
	}
	if told != 4 || lines() < 13 || lines() > 17 {
		t.Errorf("%d lines in 8 s and %d in 10 min, want 4 and about 15", told, lines())
	}
	for _, want := range []string{"reason=keys count=3 setting=MAX_KEYS\n", "reason=over_limit count=1 setting=MAX_CONNECTIONS\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the log lacks %q: %s", want, out.String())
		}
	}
	out.Reset()
	busy[0].count++
	r.look(15*time.Minute, eventloop.Stats{OverCap: 1}, busy)
	busy[0].count++
	r.look(15*time.Minute+time.Second, eventloop.Stats{OverCap: 1}, busy)
	if lines() != 2 {
		t.Errorf("%d lines after a quiet time, want one a second again: %s", lines(), out.String())
	}
}
